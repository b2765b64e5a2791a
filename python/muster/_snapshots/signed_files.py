"""Files of `torch.save` for a script that Muster has not started, and that therefore has no run's key.

A file is loaded as `torch.load` does by default. If `torch.load` refuses an object, the file needs the user's signature."""

from __future__ import annotations

import argparse
import contextlib
import hashlib
import hmac
import importlib
import io
import os
import pickle
import secrets
import sys
from pathlib import Path
from typing import Any, BinaryIO

import torch

from .._groups.spread import gather
from .._state.validation import StateError

SUFFIX = ".signature"
REFUSES_CODE = hasattr(torch.serialization, "get_unsafe_globals_in_checkpoint")  # by default, from PyTorch 2.6 on


class _Hashing:
    """Hashes the bytes as they are written, since the file may be changed before it could be read back."""

    def __init__(self, file: BinaryIO) -> None:
        self._file, self.sha256, self.flush = file, hashlib.sha256(), file.flush

    def write(self, data: Any) -> int:
        self.sha256.update(data)
        return self._file.write(data)


def save(state: Any, draft: str, path: str) -> None:
    """The file appears at once, after its signature."""
    with open(draft, "wb") as file:
        out = _Hashing(file)
        torch.save(state, out)  # type: ignore[arg-type]
    key = _key(creates=True)
    if key:
        Path(path + SUFFIX).write_bytes(_signature(key, out.sha256.digest()))
    os.replace(draft, path)


def load(path: str) -> Any:
    """Called by all ranks, of which one needs the key. Raises StateError if the file could run a stranger's code."""
    if not REFUSES_CODE:
        return torch.load(path, map_location="cpu", weights_only=False)
    try:
        with torch.serialization.safe_globals(_plain_data()):
            state, content = torch.load(path, map_location="cpu"), None
    except pickle.UnpicklingError:
        state, content = None, Path(path).read_bytes()  # the same bytes must be verified and loaded
    digest = hashlib.sha256(content or b"").digest()
    signed = gather(digest if content is not None and _is_signed(path, digest) else None)
    if content is None:
        return state
    if digest not in signed:
        raise StateError(
            f"{path} has objects that could run code, and your key has not signed it, so it was not loaded and is kept. If you trust it,"
            " start the script once with TORCH_FORCE_NO_WEIGHTS_ONLY_LOAD=1. Hosts without a common home folder need the same MUSTER_TOKEN"
        )
    return torch.load(io.BytesIO(content), map_location="cpu", weights_only=False)


def _plain_data() -> list[Any]:
    """The classes and functions that scripts commonly save in addition to tensors, as for NumPy's generator. Such files need no key."""
    allowed: list[Any] = [argparse.Namespace]
    if "numpy" in sys.modules:
        numpy = importlib.import_module("numpy")
        allowed += numpy.ndarray, numpy.dtype, numpy.zeros(0).__reduce__()[0], numpy.float64().__reduce__()[0]
        allowed += {type(numpy.dtype(code)) for code in "?bBhHiIlLefd"}
    registered = torch.serialization.get_safe_globals()  # the context would remove the script's own entries
    return [each for each in allowed if each not in registered]


def _is_signed(path: str, digest: bytes) -> bool:
    key = _key(creates=False)
    try:
        return bool(key) and hmac.compare_digest(Path(path + SUFFIX).read_bytes(), _signature(key, digest))
    except FileNotFoundError:
        return False


def _signature(key: bytes, digest: bytes) -> bytes:
    return hmac.new(key, b"checkpoint file\0" + digest, "sha256").hexdigest().encode()


def _key(creates: bool) -> bytes:
    """MUSTER_TOKEN, or else a file in the user's home folder. Empty if there is none."""
    token = os.environ.get("MUSTER_TOKEN")
    if token:
        return (Path(token).read_bytes() if os.path.isfile(token) else os.fsencode(token)).strip()
    path = Path(os.environ.get("XDG_STATE_HOME") or os.path.expanduser("~/.local/state"), "muster", "checkpoints.key")
    if creates and not os.path.exists(path):
        with contextlib.suppress(OSError):  # the home folder is read-only, or another script was faster
            path.parent.mkdir(mode=0o700, parents=True, exist_ok=True)
            with open(os.open(path, os.O_WRONLY | os.O_CREAT | os.O_EXCL, 0o600), "w", encoding="ascii") as file:
                file.write(secrets.token_hex(32))
    try:
        return path.read_bytes()
    except OSError:
        return b""
