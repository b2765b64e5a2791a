"""Scripts print the same in a forked rank as in a started one, whatever they and their libraries do around imports."""

from __future__ import annotations

import os
import subprocess
import sys
import textwrap
from collections.abc import Iterator
from importlib.util import find_spec
from pathlib import Path

import pytest
from test_preload import FOLDER, Agent

pytestmark = pytest.mark.slow

HUB = "import os\nvalue = os.environ.get('HUB')"
needs_torch = pytest.mark.skipif(not find_spec("torch") or not find_spec("numpy"), reason="PyTorch or NumPy is not installed")


class Job:
    """Observes one start, then makes parents until one is ready, as the agent does."""

    def __init__(self, folder: Path) -> None:
        self.own, self.libraries = folder / "own", folder / "site-packages"
        self.agent = Agent(folder, self.own)
        self.command = [sys.executable, "-u", str(self.own / "train.py")]
        self.reasons: dict[str, str] = {}

    def prepare(self, script: str, files: dict[str, str]) -> None:
        for name, text in {"../own/train.py": script, **files}.items():
            file = Path(os.path.normpath(self.libraries / name))
            file.parent.mkdir(parents=True, exist_ok=True)
            file.write_text(textwrap.dedent(text))
        notes = self.agent.folder / "notes"
        notes.touch()
        self.first = self.started("0", MUSTER_PRELOAD=f"learn:{notes}", PYTHONPATH=f"{FOLDER}:{self.libraries}")
        lines = notes.read_text().splitlines()
        names = " ".join(line.split()[1] for line in lines if line.startswith("import "))
        self.agent.changes = [line for line in lines if line.startswith(("variable ", "path ", "nested "))]
        for _ in range(12):
            kind, *reasons = self.agent.parent(self.command, names, " ".join(self.reasons), PYTHONPATH=f"{FOLDER}:{self.libraries}")
            self.reasons.update(reason.split(" ", 1) for reason in reasons)
            if kind == "ready":
                return
            self.agent.end()
        raise AssertionError(self.reasons)

    def started(self, rank: str, **variables: str) -> tuple[int, str, str]:
        environment = {**os.environ, "PYTHONPATH": str(self.libraries), "RANK": rank, **variables}
        ended = subprocess.run(self.command, env=environment, capture_output=True, text=True, check=False)
        assert ended.returncode == 0, ended.stderr
        return ended.returncode, ended.stdout, ended.stderr


@pytest.fixture
def job(tmp_path_factory: pytest.TempPathFactory, monkeypatch: pytest.MonkeyPatch) -> Iterator[Job]:
    monkeypatch.setenv("INHERITED", "yes")
    monkeypatch.setenv("OMP_NUM_THREADS", "1")
    monkeypatch.delenv("MKL_NUM_THREADS", raising=False)
    job = Job(tmp_path_factory.mktemp("job"))
    yield job
    job.agent.end()
    job.agent.socket.close()


# What the script does before `import lib`, the library, and whether the library is preloaded
SETUPS = {
    "nothing": ("import logging\nlog = logging.getLogger('x')\ndef f(): os.chdir('/')", HUB, True),
    "constant": ("os.environ['HUB'] = 'disk'", HUB, True),
    "constants in a loop": ("n = 2\nfor name in ['A', 'HUB']: os.environ[name] = str(n)", HUB, True),
    "default": ("print_ = os.getenv('HUB')\nos.environ.setdefault('HUB', 'disk')", HUB, True),
    "deleted": ("del os.environ['INHERITED']", "import os\nvalue = os.getenv('INHERITED')", True),
    "set in an own module": ("import settings", HUB, True),
    "from the rank": ("os.environ['HUB'] = 'disk' + os.environ['RANK']", HUB, False),
    "from the rank, unread": ("os.environ['OTHER'] = os.environ['RANK']", HUB, True),
    "by another rank only": ("if os.environ['RANK'] != '0': os.environ['HUB'] = 'quiet'", HUB, False),
    "in a function": ("def setup(): os.environ.update(HUB=os.getenv('RANK'))\nsetup()", HUB, False),
    "by a library": ("import dotenv\ndotenv.load()", HUB, False),
    "overwritten": ("os.environ['HUB'] = 'a'", "import os\nos.environ['HUB'] = 'b'\nvalue = 1", False),
    "shadowed": ("sys.path.insert(0, os.path.dirname(__file__) + '/vendor')", "value = 'installed'", None),
    "logging": ("import logging\nlogging.basicConfig(level='INFO')", "import logging\nvalue = logging.getLogger('l').info('hi')", False),
    "root logger": ("import logging\nlogging.basicConfig(format='%(msg)s!')", "import logging\nvalue = logging.warning('hi')", False),
    "warnings": ("import warnings\nwarnings.simplefilter('ignore')", "import warnings\nvalue = warnings.warn('old')", False),
    "warnings of some ranks": ("import warnings\nif os.environ['RANK'] != '0': warnings.simplefilter('ignore')", HUB, True),
    "warnings of some ranks, warning": (
        "import warnings\nif os.environ['RANK'] != '0': warnings.simplefilter('ignore')",
        "import warnings\nvalue = warnings.warn('old')",
        False,
    ),
    "folder": ("os.chdir('/')", "import os\nvalue = os.getcwd()", False),
    "patch": ("import json\njson.dumps = str", "from json import dumps\nvalue = dumps(None)", False),
    "blocked module": ("sys.modules['csv'] = None", "try: import csv as value\nexcept ImportError: value = 0", False),
    "seed": ("import random\nrandom.seed(3)", "import random\nvalue = random.random()", False),
    "output": ("print('first')", "value = print('second')", False),
    "seeded generator": ("", "import random\nvalue = random.Random(7).random()", True),
    "output to a file": ("print('first', file=open(os.devnull, 'w'))", "value = print('second')", True),
    "routine": ("import logging\nlogging.basicConfig()\nprint('lib' in [len(sys.modules)])", HUB, True),
    "next to the script": ("os.environ['HUB'] = os.path.join(os.path.dirname(__file__), os.path.expanduser('~')[1:])", HUB, True),
    "filtered": ("", "import os\nvalue = {k: v for k, v in os.environ.items() if k.lower().startswith('inherited')}", True),
    "filtered for the rank": ("", "import os\nvalue = {k: v for k, v in os.environ.items() if k.endswith('RANK')}", False),
    "all but some": ("", "import os\nkept = {k: v for k, v in os.environ.items() if not k.startswith('A')}\nvalue = kept['RANK']", False),
    "formatted": ("", "import os\nvalue = 'RANK=1' in [f'{k}={v}' for k, v in os.environ.items() if not k.startswith('A')]", False),
    "temporary folder": ("", "import tempfile\nvalue = tempfile.gettempdir()", True),
}


@pytest.mark.parametrize("case", SETUPS)
def test_given_setup_before_an_import_when_forked_then_the_output_is_that_of_a_started_rank(job: Job, case: str) -> None:
    setup, library, preloaded = SETUPS[case]
    files = {
        "lib.py": library + "\nimport os\nloader = os.readlink('/proc/self')",
        "dotenv.py": "import os\ndef load(): os.environ['HUB'] = 'from a file'",
        "../own/settings.py": "from os import environ\nenviron['HUB'] = 'settings'",
        "../own/vendor/lib.py": "value, loader = 'vendored', None",
    }
    marker = job.agent.folder / "loader"
    report = f"open({str(marker)!r}, 'w').write(str(lib.loader != os.readlink('/proc/self')))"
    job.prepare(f"import os, sys\nbefore = os.getenv('A')\n{setup}\nimport lib\nprint(before, lib.value, os.getenv('HUB'))\n{report}", files)
    assert job.started("1") == job.agent.rank(RANK="1")
    if preloaded is not None:
        assert (marker.read_text(), "lib" in job.reasons) == (str(preloaded), not preloaded), job.reasons


def test_given_a_library_that_puts_its_folder_on_the_path_when_forked_then_earlier_imports_are_preloaded(job: Job) -> None:
    """OpenCV does that while it loads its extension, and its folder has a package `typing`."""
    files = {
        "lib.py": "import colorsys, os\nloader = os.readlink('/proc/self')",
        "vision/__init__.py": "import sys\nsys.path.insert(0, __path__[0])\nimport native\ndel sys.path[0]",
        "vision/native.py": "",
        "vision/colorsys.py": "",
    }
    job.prepare("import lib, vision, os\nprint(lib.loader != os.readlink('/proc/self'))", files)
    assert job.agent.rank(RANK="1")[1] == "True\n", job.reasons


DRAWS = {
    "random.Random()": "draws random numbers",
    "random.random()": "uses a global random generator",
    "uuid.uuid4()": "draws random numbers",
    "secrets.token_hex()": "draws random numbers",
    "os.urandom(8)": "draws random numbers",
    "open('/dev/urandom', 'rb').read(8)": "draws random numbers",
    "os.getpid()": "reads the process id",
    "time.time_ns()": "reads the clock",
    "tempfile.mktemp()": "draws random numbers",
}


@pytest.mark.parametrize("draw", DRAWS)
def test_given_a_library_that_draws_at_import_when_forked_then_ranks_differ(job: Job, draw: str) -> None:
    files = {
        "lib.py": "from inner import value",
        "inner.py": f"import os, random, secrets, tempfile, time, uuid\ndef make(): return {draw}\nvalue = make()",
    }
    job.prepare("from lib import value\nprint(value.random() if hasattr(value, 'random') else value)", files)
    assert job.agent.rank(RANK="0")[1] != job.agent.rank(RANK="1")[1]
    assert job.reasons == {"inner": DRAWS[draw], "lib": DRAWS[draw]}


def test_given_a_library_that_seeds_the_global_generator_when_forked_then_it_stays_seeded(job: Job) -> None:
    job.prepare("import lib, random\nprint(random.random())", {"lib.py": "import random\nrandom.seed(5)"})
    assert job.agent.rank(RANK="1") == job.first


def test_given_an_edit_of_a_constant_when_a_rank_is_ordered_then_the_parent_is_outdated(job: Job) -> None:
    job.prepare("import os\nos.environ['HUB'] = 'a'\nimport lib", {"lib.py": HUB})
    (job.own / "train.py").write_text("import os\nos.environ['HUB'] = 'other'\nimport lib")
    job.agent.say(job.agent.link, "0", "look", "1", "", "", "", "0")
    assert job.agent.hear(job.agent.link) == ["outdated", str(job.own / "train.py")]


def test_given_tqdm_when_it_looks_for_its_variables_then_it_is_preloaded_unless_one_varies(job: Job) -> None:
    files = {
        "tqdm/__init__.py": "from .utils import found",
        "tqdm/utils.py": "import os\ndef f(prefix): return {k: v for k, v in os.environ.items() if k.startswith(prefix)}\nfound = f('TQDM_')",
        "fsspec/__init__.py": "from .config import found",
        "fsspec/config.py": "import os\nfound = [os.environ[k] for k in os.environ if k.startswith('FSSPEC_')]",
    }
    script = "import os\nos.environ['TQDM_A'] = '1'\nos.environ['FSSPEC_A'] = os.environ['RANK']\nimport tqdm, fsspec\n"
    job.prepare(script + "print(tqdm.found, fsspec.found)", files)
    assert job.agent.rank(RANK="1")[1] == "{'TQDM_A': '1'} ['1']\n"
    assert job.reasons == dict.fromkeys(("fsspec", "fsspec.config"), "reads FSSPEC_A, which train.py:3 sets")


# What the script does before `import peft`, that framework, and why it is not preloaded
FRAMEWORKS = {
    "setup": ("os.chdir('/')", "import time\nvalue = time.strftime('%Y')", ""),
    "after an unshared library": ("import reader", "value = 1", ""),
    "asks for an unshared library": ("import reader", "import importlib.util\nvalue = bool(importlib.util.find_spec('reader'))", ""),
    "prepared": ("import preparer", "import sys\nvalue = sys.prepared", "it is imported by preparer, which is not preloaded"),
    "after a call": ("import reader\nreader.f()", "value = 1", "train.py:3 runs before the import"),
    "own generator": ("", "import random\nvalue = random.Random().random() < 1", "draws random numbers"),
    "random bytes": ("", "import uuid\nsession = uuid.uuid4().hex\nvalue = 1", "draws random numbers"),
    "forgotten bytes": ("", "import uuid\nvalue = len(uuid.uuid4().hex)", ""),
    "kept by a dependency": ("", "import session\nvalue = 1", "draws random numbers"),
    "temporary folder": ("", "import tempfile\nfolder, value = tempfile.TemporaryDirectory(), 1", "creates a temporary folder"),
    "unused patch": ("import torch\ntorch.load = len", "import torch\nvalue = torch.save", ""),
    "used patch": ("import torch\ntorch.load = len", "from torch import load as value", "uses torch.load, which train.py:3 replaces"),
    "draw after PyTorch's seed": ("import torch\ntorch.manual_seed(0)", "import rich.style\nvalue = 1", ""),
    "draw after Python's seed": ("import random\nrandom.seed(0)", "import random, rich.style\nvalue = random.random()", "uses a global random generator"),
    "log handler": ("import logging\nlogging.basicConfig()", "import logging\nvalue = logging.root.hasHandlers()", ""),
}
STAND_INS = {
    "torch.py": "load = save = 0\nmanual_seed = int\nclass default_generator:\n  initial_seed = int\n  def get_state(): return memoryview(b'')",
    "rich/__init__.py": "",
    "rich/style.py": "import itertools, random\n_id_generator = itertools.count(random.getrandbits(24))",
    "reader.py": "import os\nrank = os.environ['RANK']\ndef f(): pass",
    "session.py": "import uuid\nclass Session: name = uuid.uuid4()",
    "preparer.py": "import reader, sys\nsys.prepared = True\nimport peft",
}


@pytest.mark.parametrize("case", FRAMEWORKS)
def test_given_a_framework_when_forked_then_it_is_preloaded_unless_it_would_differ(job: Job, case: str) -> None:
    setup, library, reason = FRAMEWORKS[case]
    files = {**STAND_INS, "peft.py": library + "\nimport os\nloader = os.readlink('/proc/self')"}
    marker = job.agent.folder / "loader"
    report = f"open({str(marker)!r}, 'w').write(str(peft.loader != os.readlink('/proc/self')))"
    job.prepare(f"import os\n{setup}\nimport peft\nprint(peft.value)\n{report}", files)
    assert job.started("1") == job.agent.rank(RANK="1")
    assert (marker.read_text(), job.reasons.get("peft", "")) == (str(not reason), reason)


def test_given_lightning_that_keeps_the_rank_in_an_unknown_way_then_it_is_not_preloaded(job: Job) -> None:
    files = {f"lightning_fabric/{name}__init__.py": "" for name in ("", "utilities/")}
    files["lightning_fabric/utilities/rank_zero.py"] = "import os\nrank = os.environ.get('RANK')"
    job.prepare("from lightning_fabric.utilities.rank_zero import rank\nprint(rank)", files)
    assert job.agent.rank(RANK="1")[1] == "1\n"
    assert job.reasons == {"lightning_fabric.utilities.rank_zero": "reads RANK"}


def test_given_a_ready_parent_when_told_of_more_then_it_imports_lazy_parts_but_no_import_that_it_has_passed(job: Job) -> None:
    files = {"peft/__init__.py": "", "peft/lazy.py": "", "lib.py": ""}
    job.prepare("import os, sys, peft\nprint('peft.lazy' in sys.modules)\nif os.environ['RANK'] == '9': import lib", files)
    assert job.agent.rank(RANK="1")[1] == "False\n"
    job.agent.say(job.agent.link, "more", "look", "peft peft.lazy")
    while job.agent.hear(job.agent.link)[0] == "lowered":
        pass
    assert job.agent.rank(RANK="1")[1] == "True\n"
    job.agent.say(job.agent.link, "more", "look", "peft peft.lazy lib")
    while (answer := job.agent.hear(job.agent.link))[0] == "lowered":
        pass
    assert answer[0] == "outdated"


@needs_torch
def test_given_usual_setup_when_forked_then_pytorch_is_preloaded_with_its_threads_and_own_random_numbers(job: Job) -> None:
    script = """
        import logging, os, sys, warnings
        os.environ["OMP_NUM_THREADS"] = "2"
        os.environ["MY_CACHE"] = "/cache/" + os.environ["RANK"]
        warnings.filterwarnings("ignore")
        logging.basicConfig(level=logging.INFO)
        print("torch" in globals()["sys"].modules)
        import numpy, torch, sympy.core.random, lib
        os.environ["TOKENIZERS_PARALLELISM"] = os.environ["RANK"]
        print(torch.get_num_threads(), lib.seeded.random())
        print(torch.rand(1).item(), numpy.random.rand(), sympy.core.random.random(), lib.unseeded.random(), lib.generator.initial_seed())
    """
    library = """
        import numpy, torch
        seeded, unseeded, generator = numpy.random.default_rng(1), numpy.random.default_rng(), torch.Generator()
        generator.seed()
    """
    job.prepare(script, {"lib.py": library})
    first = job.first[1].splitlines()
    forked = [job.agent.rank(RANK=rank)[1].splitlines() for rank in "01"]
    assert [lines[:2] for lines in forked] == [["True", first[1]]] * 2, job.reasons
    assert all(one != other for one, other in zip(forked[0][2].split(), forked[1][2].split()))


@needs_torch
@pytest.mark.parametrize(
    "draw", ["numpy.random.default_rng().random()", "numpy.random.RandomState().rand()", "numpy.random.rand()", "numpy.random.seed(1)"]
)
def test_given_a_library_that_uses_a_generator_of_numpy_then_only_numpy_is_preloaded(job: Job, draw: str) -> None:
    job.prepare("import lib", {"lib.py": f"import numpy\nvalue = {draw}"})
    assert list(job.reasons) == ["lib"]


@needs_torch
def test_given_libraries_that_use_generators_of_pytorch_then_those_are_not_preloaded(job: Job) -> None:
    files = {"seeded.py": "torch.Generator().manual_seed(1)", "unseeded.py": "torch.Generator().seed()", "drawn.py": "torch.rand(1)"}
    job.prepare("import seeded, unseeded, drawn", {name: "import torch\n" + text for name, text in files.items()})
    assert job.reasons == {"unseeded": "draws random numbers", "drawn": "uses a global random generator"}


@needs_torch
def test_given_a_thread_count_from_the_rank_then_native_code_is_not_preloaded(job: Job) -> None:
    job.prepare("import os\nos.environ['OMP_NUM_THREADS'] = str(1 + int(os.environ['RANK']))\nimport torch", {})
    assert job.reasons["torch"] == "reads OMP_NUM_THREADS, which train.py:2 sets"
