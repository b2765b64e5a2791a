"""The libraries whose imports are known well enough to share them after a script has begun to run."""

from __future__ import annotations

import os
import sys

INSTALLED = ("/site-packages/", "/dist-packages/", sys.base_prefix + "/lib/")
ENDINGS = (".py", ".so", ".pyc")

# Each rank reseeds the generators that they create at import (muster_newborn).
CORE = frozenset(("torch", "torchgen", "functorch", "numpy", "sympy", "mpmath", "muster"))
# Their imports were inspected: none depends on a script's usual setup, and a rank repairs what they keep (muster_repairs). They are
# still watched for variables, threads, files and random numbers, so a version that does more is left to the ranks.
FRAMEWORKS = frozenset(
    (  # noqa: SIM905
        "accelerate aiohttp datasets dateutil deepspeed filelock fsspec huggingface_hub joblib lightning lightning_fabric "
        "lightning_utilities multiprocess pandas peft pyarrow pytorch_lightning safetensors scipy sklearn tensorboard tokenizers "
        "torchdata torchmetrics tqdm transformers trl"
    ).split()
)
# PyTorch imports them where they are installed. They keep the process id only to detect a fork.
FORK_AWARE = frozenset(("fsspec", "psutil", "filelock"))

_standard: set[str] = set()


def package(module: str) -> str:
    return module.partition(".")[0]


def modules_in(folder: str) -> set[str]:
    """Names that Python would import from there."""
    found = set()
    try:
        with os.scandir(folder or ".") as entries:
            for entry in entries:
                is_package = "." not in entry.name and os.path.exists(os.path.join(entry.path, "__init__.py"))
                if is_package or entry.name.endswith(ENDINGS):
                    found.add(package(entry.name))
    except OSError:
        pass  # a folder that is not there has none
    return found


def standard(module: str) -> bool:
    """Whether it belongs to the standard library."""
    if not _standard:
        folder = os.path.dirname(os.__file__)
        _standard.update(sys.builtin_module_names, modules_in(folder), modules_in(os.path.join(folder, "lib-dynload")))
    return package(module) in _standard


def framework(module: str) -> bool:
    return package(module) in FRAMEWORKS


def known(module: str) -> bool:
    return package(module) in CORE or standard(module)
