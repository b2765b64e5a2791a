"""Counts how often code changes each parameter in place. Different counts on two ranks show the script's work, not a fault."""

from __future__ import annotations

import collections
import sys
from typing import Any

import torch

from .differences import Difference, flattened
from .digests import Tensors


class Writes:
    """The counts of one rank in one group.

    PyTorch counts all operations but those through `.data`. While steps are redone because of a difference, the differing elements are
    therefore watched too, from the end of each update to the beginning of the next.
    """

    def __init__(self) -> None:
        self._versions: dict[str, int] = {}
        self._first_step = 0
        self._seen: collections.Counter[str] = collections.Counter()
        self._watched: tuple[Tensors, Difference] | None = None
        self._bits: int | None = None  # of the watched elements; None during an update
        self._hook: Any = None

    def begin(self, tensors: Tensors, step: int) -> None:
        """Only the first call counts. That call follows a step, since a restore and DDP's constructor write only on some ranks."""
        if not self._versions:
            self._versions, self._first_step = tensors.versions(), step

    def counts(self, tensors: Tensors) -> dict[str, int]:
        return {name: count - self._versions.get(name, count) + self._seen[name] for name, count in tensors.versions().items()}

    def are_regular(self, tensors: Tensors, step: int) -> bool:
        """Whether only an optimizer seems to have written, which changes all trained parameters equally often in each step."""
        counts, steps = set(self.counts(tensors).values()) - {0}, step - self._first_step
        return len(counts) <= 1 and all(steps and count % steps == 0 for count in counts)

    def after_commit(self, tensors: Tensors, difference: Difference) -> None:
        self._watched = tensors, difference
        if self._bits is None:
            self._updated()
        optimizer = sys.modules[torch.optim.Optimizer.__module__]  # `torch.optim` hides the module
        if self._hook is None and hasattr(optimizer, "register_optimizer_step_post_hook"):  # from PyTorch 2.0 on
            self._hook = optimizer.register_optimizer_step_post_hook(self._updated)

    def _updated(self, *_: Any) -> None:
        self._bits = self._read()

    def before_update(self) -> None:
        """A change of a single bit does not count, since a stuck memory cell causes such changes."""
        bits, self._bits = self._bits, None
        if self._watched and bits is not None and bin(bits ^ self._read()).count("1") > 1:
            self._seen[self._watched[1].split.name.parameter] += 1

    def _read(self) -> int:
        assert self._watched
        tensors, difference = self._watched
        flat = flattened(tensors, difference.split)
        return 0 if flat is None else int.from_bytes(bytes(flat[difference.indices].cpu().view(torch.uint8).tolist()), "big")

    def close(self) -> None:
        """Ends the watch."""
        if self._hook:
            self._hook.remove()
        self._watched = self._bits = self._hook = None
