"""The package works on the oldest Python that the wheel accepts.

MUSTER_OLDEST_PYTHON names a Python 3.8; default: `python3.8` on the PATH, or that of pyenv. If that Python has no PyTorch,
a fake takes PyTorch's place.
"""

from __future__ import annotations

import ast
import functools
import os
import re
import shutil
import subprocess
import unittest
from pathlib import Path

PYTHON = Path(__file__).resolve().parents[1]

# Adapters that import their framework, which needs a newer Python. They are only compiled.
NEED_A_FRAMEWORK = ("accelerate_state", "lightning", "megatron", "rewritten", "trainer")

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
        stands_in = name.split(".")[0] in ("torch", "tensorboard", "google")
        return importlib.util.spec_from_loader(name, self, is_package=True) if stands_in else None

    def exec_module(self, module):
        module.__getattr__ = lambda name: getattr(Anything("torch", (), {}), name)

if importlib.util.find_spec("torch") is None:
    sys.meta_path.append(StandIn())
sys.path += ["muster/_before_script", "muster/preload", "packaging"]
for name in sys.argv[1:]:
    importlib.import_module(name)
    print(name)
"""

NEWER = r"""
    \w*\.(removeprefix|removesuffix|bit_count|is_relative_to|with_stem|hardlink_to|add_note|randbytes)
    | os\.(waitstatus_to_exitcode|pidfd_open|eventfd|splice|unshare|setns|process_cpu_count) | signal\.pidfd_send_signal
    | sys\.(orig_argv|stdlib_module_names|exception) | flags\.safe_path | socket\.(send_fds|recv_fds) | ast\.unparse
    | functools\.cache | itertools\.(pairwise|batched) | math\.(lcm|nextafter|ulp|cbrt|exp2) | hashlib\.file_digest
    | contextlib\.(chdir|aclosing) | enum\.StrEnum | datetime\.UTC | types\.(NoneType|UnionType|GenericAlias)
    | typing\.(Annotated|ParamSpec|TypeAlias|TypeGuard|Self|Never) | (graphlib|zoneinfo|tomllib)(\.\w+)?
    | (metadata|importlib\.metadata)\.packages_distributions | (resources|importlib\.resources)\.files
    | zip\(strict | dataclass\((slots|kw_only) | shutdown\(cancel_futures | \w+\((root_dir|ignore_cleanup_errors)
"""


def names(node: ast.AST) -> list[str]:
    """The names that the node takes from a library: `owner.attribute`, `module.name` or `function(keyword`."""

    def last(value: ast.AST) -> str:
        return getattr(value, "id", None) or getattr(value, "attr", "")

    if isinstance(node, ast.Attribute):
        return [f"{last(node.value)}.{node.attr}"]
    if isinstance(node, ast.ImportFrom):
        return [f"{node.module}.{alias.name}" for alias in node.names]
    if isinstance(node, ast.Import):
        return [alias.name for alias in node.names]
    if isinstance(node, ast.Call):
        return [f"{last(node.func)}({keyword.arg}" for keyword in node.keywords]
    return []


@functools.lru_cache(maxsize=None)
def oldest() -> str | None:
    named = os.environ.get("MUSTER_OLDEST_PYTHON")
    if named:
        return named  # a wrong path fails the test rather than skips it
    pyenv = Path(os.environ.get("PYENV_ROOT", Path.home() / ".pyenv")).glob("versions/3.8.*/bin/python")
    for python in filter(None, [shutil.which("python3.8"), *map(str, sorted(pyenv))]):
        if subprocess.run([python, "-c", ""], capture_output=True, check=False).returncode == 0:  # pyenv's shims may refuse
            return python
    return None


def modules() -> list[str]:
    """The modules that run before the script are top-level modules; sitecustomize acts when it is imported, so it is only compiled."""
    names = [file.stem for file in (PYTHON / "packaging").glob("*.py")]
    for file in sorted((PYTHON / "muster").rglob("*.py")):
        parts = file.relative_to(PYTHON).with_suffix("").parts
        if parts[1] == "_frameworks" and parts[2] in NEED_A_FRAMEWORK and parts[3:] != ("__init__",):
            continue
        if parts[1] not in ("_before_script", "preload"):
            names.append(".".join(part for part in parts if part != "__init__"))
        elif file.stem not in ("sitecustomize", "__init__"):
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


class NewerLibraryTest(unittest.TestCase):
    """Importing does not reach the bodies of functions."""

    def test_nothing_that_came_after_3_8_is_used_without_hasattr(self) -> None:
        used = []
        for file in [*(PYTHON / "muster").rglob("*.py"), *(PYTHON / "packaging").glob("*.py")]:
            source = file.read_text(encoding="utf-8")
            for node in ast.walk(ast.parse(source)):
                for name in names(node):
                    if re.fullmatch(NEWER, name, re.VERBOSE) and f', "{name.rpartition(".")[2]}")' not in source:
                        used.append(f"{file.name}:{node.lineno}: {name}")
        self.assertEqual(used, [])


if __name__ == "__main__":
    unittest.main()
