"""Files such as `latest`, in which a script names its newest checkpoint. With `--background-saves` it does so before that is whole."""

from __future__ import annotations

import contextlib
import os
import re
from pathlib import Path
from typing import Dict, Tuple

NAME = re.compile(r"\.?latest[\w-]*(\.(txt|json|tmp|new))*")
BYTES_MAX = 4096
STEP_FOLDER = re.compile(r"((global_)?step|iter|checkpoint|ckpt|epoch)[-_=]?\d+")

Pointers = Dict[str, Tuple[bool, str]]  # by name: whether it is a symbolic link, and its text


def checkpoint_of(folder: Path) -> Path:
    """The folder that a script looks for, which is the one above in step-30/model."""
    return folder.parent if STEP_FOLDER.fullmatch(folder.parent.name) and not _numbers(folder.name) else folder


def is_pointer(path: Path) -> bool:
    """Also if it does not exist yet."""
    return bool(NAME.fullmatch(path.name)) and (path.is_symlink() or not path.exists() or (path.is_file() and path.stat().st_size <= BYTES_MAX))


def read(folder: Path) -> Pointers:
    """The pointers, such as `latest`, in the checkpoint's parent folder."""
    found = {}
    for path in checkpoint_of(folder).parent.glob("*latest*"):
        with contextlib.suppress(OSError):  # another node is restoring it, or it is another user's
            if is_pointer(path):
                found[path.name] = path.is_symlink(), os.readlink(path) if path.is_symlink() else os.fsdecode(path.read_bytes())
    return found


def restore(folder: Path, former: Pointers) -> list[Path]:
    """Takes back those that have come to name this checkpoint, and returns them."""
    checkpoint, restored = checkpoint_of(folder), []
    for name, (_, text) in read(folder).items():
        is_link, before = former.get(name, (False, None))
        if text == before or not (checkpoint.name in text or set(_numbers(checkpoint.name)[-1:]) & set(_numbers(text))):
            continue
        path, draft = checkpoint.with_name(name), checkpoint.with_name(f".{os.urandom(8).hex()}")
        if before is None:
            path.unlink(missing_ok=True)
        else:
            draft.symlink_to(before) if is_link else draft.write_bytes(os.fsencode(before))
            draft.replace(path)
        restored.append(path)
    return restored


def _numbers(text: str) -> list[int]:
    return [int(digits) for digits in re.findall(r"\d+", text)]
