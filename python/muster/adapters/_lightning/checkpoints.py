"""Lets a save of ModelCheckpoint that is repeated write the same file, instead of one with the suffix `-v1`."""

from __future__ import annotations

import os
from collections.abc import Callable
from typing import Any

from ...run import Run
from .package import Package
from .patches import Patches


class CheckpointFiles:
    """Rank 0 knows which files there were at each step. Any other file is from a step that is being redone."""

    def __init__(self, package: Package, trainer: Any, run: Run, patches: Patches) -> None:
        self._trainer, self._lists = trainer, run.rank == 0
        self._callbacks = [each for each in trainer.callbacks if isinstance(each, package.root.callbacks.ModelCheckpoint)]
        self._stale: set[str] = set()
        self._text: str | None = None
        patches.wrap(trainer.strategy, "save_checkpoint", self._save)
        for callback in self._callbacks:
            patches.wrap(callback, "file_exists", self._exists)
            patches.wrap(callback, "_link_checkpoint", self._link)

    def _listed(self) -> set[str]:
        callbacks = [each for each in self._callbacks if self._lists and each.dirpath and each._fs.isdir(each.dirpath)]
        found = [(each.dirpath, path) for each in callbacks for path in each._fs.ls(each.dirpath, detail=False)]
        return {os.path.join(folder, os.path.basename(path)) for folder, path in found}

    def _exists(self, plain: Callable[..., bool], path: str, trainer: Any) -> bool:
        exists = plain(path, trainer)
        return bool(exists and not trainer.strategy.broadcast(path in self._stale))

    def _save(self, plain: Callable[..., None], checkpoint: Any, filepath: Any, **named: Any) -> None:
        plain(checkpoint, filepath, **named)
        self._written(str(filepath))

    def _link(self, plain: Callable[..., None], trainer: Any, filepath: str, linkpath: str) -> None:
        plain(trainer, filepath, linkpath)
        self._written(linkpath)

    def _written(self, path: str) -> None:
        self._stale.discard(path)
        self._text = None

    def state(self) -> str | None:
        if self._text is None and self._lists:
            self._text = "\n".join(sorted(self._listed() - self._stale))
        return self._text

    def load(self, state: str | None) -> None:
        self._stale, self._text = set() if state is None else self._listed() - set(state.split("\n")), None
