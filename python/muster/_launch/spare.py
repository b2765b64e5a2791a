"""Keeps a spare that runs the prelude ahead from disturbing the ranks that are training."""

from __future__ import annotations

import os
import stat
import sys
from collections.abc import Callable
from typing import Any, NoReturn

import torch

from .patches import Patches

STREAMS = (1, 2)
SCRATCH = (".lock", ".pyc", "/__pycache__/", "/.cache/", "/dev/")  # parts of paths whose loss harms no rank


class Silence:
    """Drops what this process prints, which the ranks have printed already."""

    def __init__(self) -> None:
        self._streams = [os.dup(stream) for stream in STREAMS]
        with open(os.devnull, "wb") as nowhere:
            for stream in STREAMS:
                os.dup2(nowhere.fileno(), stream)

    def end(self) -> None:
        """From now on it prints."""
        sys.stdout.flush()
        sys.stderr.flush()
        for stream, kept in zip(STREAMS, self._streams):
            os.dup2(kept, stream)
            os.close(kept)


class FileGuard:
    """Gives up before the script deletes or overwrites a file that this process has not made. A script may clear its output
    folder at its start, which is harmless only then."""

    def __init__(self, give_up: Callable[[str], NoReturn]) -> None:
        self._give_up = give_up
        self._made: set[str] = set()
        self._watched = {"open", "os.mkdir", "os.remove", "os.rename", "shutil.rmtree"}
        watched, check = self._watched, self._check
        sys.addaudithook(lambda event, arguments: check(event, arguments) if event in watched else None)

    def end(self) -> None:
        """Python cannot remove the hook."""
        self._watched.clear()

    def _check(self, event: str, arguments: tuple[Any, ...]) -> None:
        if event == "open":
            if arguments[2] & (os.O_CREAT | os.O_TRUNC):
                self._changes(arguments[0], bool(arguments[2] & os.O_TRUNC) and not arguments[2] & os.O_EXCL)
        elif event != "os.remove" or arguments[1] in (None, -1):  # else a part of a tree, which has been checked
            for path in arguments[: 2 if event == "os.rename" else 1]:
                self._changes(path, event != "os.mkdir")

    def _changes(self, name: Any, destroys: bool) -> None:
        if isinstance(name, int):
            return
        path = os.path.abspath(os.fsdecode(name))
        try:
            found = os.stat(path)
        except OSError:
            self._made.add(path)
            return
        has_content = stat.S_ISDIR(found.st_mode) or (stat.S_ISREG(found.st_mode) and found.st_size > 0)
        if destroys and has_content and not any(part in path for part in SCRATCH) and not self._has_made(path):
            self.end()
            self._give_up(f"the script would delete or overwrite {path} while the ranks train")

    def _has_made(self, path: str) -> bool:
        while path not in self._made and path != os.sep:
            path = os.path.dirname(path)
        return path in self._made


class GpuGuard:
    """Keeps the process off the GPUs, which all belong to ranks. Modules stay on the CPU until `move`, and it gives up before
    anything else creates a CUDA context.

    index: the GPU that the script takes for its own"""

    def __init__(self, index: int, give_up: Callable[[str], NoReturn]) -> None:
        self._give_up = give_up
        self._modules: list[torch.nn.Module] = []
        self._patches = patches = Patches()
        self._asks = False  # for a GPU's properties, which takes no memory there
        patches.wrap(torch.cuda, "set_device", lambda plain, device: None)
        patches.wrap(torch.cuda, "current_device", lambda plain: index % max(1, torch.cuda.device_count()))
        patches.wrap(torch.cuda, "get_device_properties", self._properties)
        patches.wrap(torch.cuda, "_lazy_init", self._initialize)
        patches.wrap(torch.nn.Module, "to", self._to)
        patches.wrap(torch.nn.Module, "cuda", lambda plain, module, device=None: self._later(module))

    def end(self) -> None:
        """The prelude has ended."""
        self._patches.undo()

    def move(self, device: torch.device) -> None:
        """The process has a rank, and this is its device."""
        while self._modules:
            self._modules.pop(0).to(device)

    def _properties(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._asks = True
        try:
            return plain(*arguments, **named)
        finally:
            self._asks = False

    def _initialize(self, plain: Callable[[], None]) -> None:
        if not self._asks and torch.cuda.is_available():
            self._give_up("the script uses its GPU before training, and a spare has none")
        plain()

    def _to(self, plain: Callable[..., Any], module: torch.nn.Module, *arguments: Any, **named: Any) -> Any:
        device, dtype, _, memory_format = torch._C._nn._parse_to(*arguments, **named)
        if device is None or device.type != "cuda":
            if device is not None and module in self._modules:
                self._modules.remove(module)
            return plain(module, *arguments, **named)
        return self._later(plain(module, dtype=dtype, **({"memory_format": memory_format} if memory_format else {})))

    def _later(self, module: torch.nn.Module) -> torch.nn.Module:
        if module not in self._modules:
            self._modules.append(module)
        return module
