"""The package works on the oldest Python that the wheel accepts.

MUSTER_OLDEST_PYTHON names a Python 3.8; default: `python3.8` on the PATH, or that of pyenv. If it has no PyTorch, a
stand-in takes its place.
"""

from __future__ import annotations

import functools
import os
import shutil
import subprocess
import unittest
from pathlib import Path

PYTHON = Path(__file__).resolve().parents[1]

IMPORTS = """
import importlib, importlib.abc, importlib.util, sys, types

class Anything(type):
    def __getattr__(cls, name):
        if name.startswith("__"):
            raise AttributeError(name)
        return Anything(name, (), {"__init__": lambda *a, **k: None, "__call__": lambda self, function: function})

    def __getitem__(cls, item):
        return cls

class StandIn(importlib.abc.MetaPathFinder, importlib.abc.Loader):
    def find_spec(self, name, path, target=None):
        return importlib.util.spec_from_loader(name, self, is_package=True) if name.split(".")[0] == "torch" else None

    def exec_module(self, module):
        module.__getattr__ = lambda name: getattr(Anything("torch", (), {}), name)

if importlib.util.find_spec("torch") is None:
    sys.meta_path.append(StandIn())
sys.path += ["muster/preload", "packaging"]
for name in sys.argv[1:]:
    importlib.import_module(name)
    print(name)
"""


@functools.lru_cache(maxsize=None)
def oldest() -> str | None:
    named = os.environ.get("MUSTER_OLDEST_PYTHON")
    if named:
        return named  # a wrong one fails the test rather than skips it
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")).glob("versions/3.8.*/bin/python")
    for python in filter(None, [shutil.which("python3.8"), *map(str, sorted(pyenv))]):
        if subprocess.run([python, "-c", ""], capture_output=True, check=False).returncode == 0:  # pyenv's shims may refuse
            return python
    return None


def modules() -> list[str]:
    """Those of preload are top-level modules; its sitecustomize acts when it is imported, so it is only compiled."""
    names = ["muster_build"]
    for file in sorted((PYTHON / "muster").rglob("*.py")):
        parts = file.relative_to(PYTHON).with_suffix("").parts
        if "preload" not in parts:
            names.append(".".join(part for part in parts if part != "__init__"))
        elif file.stem != "sitecustomize":
            names.append(file.stem)
    return names


@unittest.skipIf(oldest() is None, "no Python 3.8: name one in MUSTER_OLDEST_PYTHON")
class OldestPythonTest(unittest.TestCase):
    def run_oldest(self, *arguments: str) -> list[str]:
        done = subprocess.run([str(oldest()), "-B", *arguments], cwd=PYTHON, capture_output=True, text=True, check=False)
        self.assertEqual(done.returncode, 0, done.stderr)
        return done.stdout.split()

    def test_it_is_the_version_that_the_wheel_requires(self) -> None:
        (version,) = self.run_oldest("-c", "import sys; print('%d.%d' % sys.version_info[:2])")
        self.assertIn(f"Requires-Python: >={version}\n", (PYTHON / "packaging" / "muster_build.py").read_text())

    def test_every_file_compiles(self) -> None:
        files = [str(file) for file in (PYTHON / "muster").rglob("*.py")]
        compiles = "import sys\nfor file in sys.argv[1:]: compile(open(file, 'rb').read(), file, 'exec')\nprint(len(sys.argv) - 1)"
        self.assertEqual(self.run_oldest("-c", compiles, *files), [str(len(files))])

    def test_every_module_is_imported(self) -> None:
        self.assertEqual(self.run_oldest("-c", IMPORTS, *modules()), modules())


if __name__ == "__main__":
    unittest.main()
