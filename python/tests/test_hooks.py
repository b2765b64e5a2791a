"""The hook by which Muster acts when a rank imports a framework. Fakes take the place of the frameworks and of the package."""

from __future__ import annotations

import os
import subprocess
import sys
from pathlib import Path

import pytest
from test_preload import FOLDER, Agent

FILES = {
    "torch.py": "class default_generator: initial_seed = int",
    "accelerate/__init__.py": "import torch",
    "accelerate/accelerator.py": "loaded = True",
    "accelerate/commands/launch.py": "import subprocess, sys\ndef main(): subprocess.run([sys.executable, '-c', 'import accelerate.accelerator'])",
    "muster/__init__.py": "",
    "muster/_frameworks/hooks.py": "import os\ndef imported(kind, module, *more): print(kind, module.loaded, *more[:2], 1 / int(os.getenv('BY', 1)))",
}
ACTED = "accelerate True 25.0 /run 1.0\n"
RANK = {"MUSTER_HOOKS": "25.0:/run", "TORCHELASTIC_ERROR_FILE": "/run/logs/n0-0/error.json"}


@pytest.fixture
def libraries(tmp_path: Path) -> Path:
    for name, text in FILES.items():
        (tmp_path / "site-packages" / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / "site-packages" / name).write_text(text)
    return tmp_path / "site-packages"


def run(libraries: Path, code: str, **variables: str) -> subprocess.CompletedProcess[str]:
    environment = {**os.environ, **RANK, "PYTHONPATH": f"{FOLDER}:{libraries}", **variables}
    return subprocess.run([sys.executable, "-uc", code], cwd=libraries.parent, env=environment, capture_output=True, text=True, check=True)


def test_a_script_without_a_framework_has_nothing_loaded_and_hands_nothing_on(libraries: Path) -> None:
    code = "import os, sys; print([m for m in sys.modules if m.startswith(('muster', 'torch'))], os.getenv('MUSTER_HOOKS'), os.environ['PYTHONPATH'])"
    assert run(libraries, code).stdout == f"[] None {libraries}\n"


def test_a_script_searches_none_of_musters_folders(libraries: Path) -> None:
    code = f"import sys; print([each for each in (*sys.path, *sys.path_importer_cache) if each.startswith({str(FOLDER.parent)!r})])"
    assert run(libraries, code).stdout == "[]\n"


def test_it_acts_once_after_the_module_has_run_and_not_in_a_fork(libraries: Path) -> None:
    code = "import os\nif not os.fork():\n import accelerate.accelerator; os._exit(0)\nos.wait(); print('then')\nimport accelerate.accelerator"
    assert run(libraries, code).stdout == "then\n" + ACTED


def test_a_hook_that_fails_costs_one_line(libraries: Path) -> None:
    ended = run(libraries, "import accelerate.accelerator; print('trains')", BY="0")
    assert ended.stdout == "trains\n"
    assert len(ended.stderr.splitlines()) == 1
    assert "the hook for accelerate.accelerator failed" in ended.stderr


def test_accelerate_launch_hands_it_on(libraries: Path) -> None:
    assert run(libraries, "from accelerate.commands.launch import main; main()").stdout == ACTED


def test_it_stays_out_of_the_ranks_of_an_inner_torchrun(libraries: Path) -> None:
    assert run(libraries, "import accelerate.accelerator", TORCHELASTIC_ERROR_FILE="/tmp/torchelastic/error.json").stdout == ""


def test_it_acts_in_a_forked_rank_whose_parent_has_the_module(libraries: Path, tmp_path: Path) -> None:
    own = tmp_path / "own"
    own.mkdir()
    (own / "train.py").write_text("import sys\nimport accelerate.accelerator\nprint('trains')")
    agent = Agent(tmp_path, own)
    try:
        command, path = [sys.executable, "-u", str(own / "train.py")], f"{FOLDER}:{FOLDER}:{libraries}"
        assert agent.parent(command, "accelerate torch accelerate.accelerator", PYTHONPATH=path, **RANK) == ["ready"]
        assert (tmp_path / "printed").read_text() == ""
        assert agent.rank(RANK="0") == (0, ACTED + "trains\n", "")
    finally:
        agent.end()
        agent.socket.close()
