"""Lets a save of ModelCheckpoint that is repeated write the same file, instead of one with the suffix `-v1`."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ..._patching import Patches
from ..._recovery import own_saves
from ...run import Run
from .own_checkpoints import count_in
from .package import Package


class CheckpointFiles:
    """Rank 0 knows which files there were at each step. Any other file is from a step that is being redone.

    A saved state may be old, and another run may have used the folder since. Then only the files that this host has
    written are overwritten; other files keep their content, and the new checkpoint gets a suffix.
    """

    def __init__(self, package: Package, trainer: Any, run: Run, patches: Patches) -> None:
        self._trainer, self._run, self._lists = trainer, run, run.rank == 0
        self._callbacks = [each for each in trainer.callbacks if isinstance(each, package.root.callbacks.ModelCheckpoint)]
        self._notes = Path(os.environ["MUSTER_SOCKET"]).with_name("lightning-saved")
        self._from_saved_state = bool(run.form.get("restoreFrom"))
        self._stale: set[str] = set()
        self._text: str | None = None
        patches.wrap(trainer.strategy, "save_checkpoint", self._save)
        for callback in self._callbacks:
            patches.wrap(callback, "file_exists", self._exists)
            patches.wrap(callback, "_link_checkpoint", self._link)

    def _listed(self) -> set[str]:
        return {path for each in self._callbacks if self._lists and each.dirpath for path in _files_in(each.dirpath)}

    def _exists(self, plain: Callable[..., bool], path: str, trainer: Any) -> bool:
        exists = plain(path, trainer)
        return bool(exists and not trainer.strategy.broadcast(path in self._stale))

    def _save(self, plain: Callable[..., None], checkpoint: Any, filepath: Any, **named: Any) -> None:
        self._note(str(filepath))
        plain(checkpoint, filepath, **named)
        self._written(str(filepath))
        self._run.script_saves()
        if "lr_schedulers" in checkpoint:  # a checkpoint of the weights alone has none
            own_saves.saved(filepath, count_in(checkpoint, not self._trainer.lightning_module.automatic_optimization))

    def _link(self, plain: Callable[..., None], trainer: Any, filepath: str, linkpath: str) -> None:
        self._note(linkpath)
        plain(trainer, filepath, linkpath)
        self._written(linkpath)

    def _note(self, path: str) -> None:
        if self._lists:
            with contextlib.suppress(OSError), self._notes.open("ab") as notes:
                notes.write(os.fsencode(path) + b"\0")

    def _noted(self) -> set[str]:
        try:
            return set(map(os.fsdecode, self._notes.read_bytes().split(b"\0")))
        except OSError:
            return set()

    def _written(self, path: str) -> None:
        self._stale.discard(path)
        self._text = None

    def state(self) -> str | None:
        if self._text is None and self._lists:
            self._text = "\n".join(sorted(self._listed() - self._stale))
        return self._text

    def load(self, state: str | None) -> None:
        self._stale, self._text = set() if state is None else self._listed() - set(state.split("\n")), None
        if self._from_saved_state:
            self._stale &= self._noted()


def _files_in(folder: str) -> list[str]:
    from fsspec.core import url_to_fs  # it comes with Lightning

    storage = url_to_fs(str(folder))[0]
    return [os.path.join(folder, os.path.basename(path)) for path in storage.ls(folder, detail=False)] if storage.isdir(folder) else []
