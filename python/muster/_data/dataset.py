"""Which samples a step uses: a matter of seed, epoch and step alone, so that ranks may come and go
between any two steps and each sample is still used exactly once in an epoch."""

from __future__ import annotations

import os
from collections.abc import Iterator
from typing import Any

import torch

from .layout import VARIABLE, Share, share, share_of
from .nonfinite_loss import used_batch
from .run_view import RunView


class Samples:
    """A `batch_sampler` that uses each sample once per epoch, at any world size.

    Args:
        count: Samples per epoch.
        batch: Global batch size.
        mesh: The data-parallel dimensions of a `DeviceMesh`. Defaults to those of `--mesh`.

    Attributes:
        steps: Steps per epoch.

    Note:
        It yields this rank's indices for each step, starting at `run.step`::

            samples = muster.Samples(run, len(data), batch=64, seed=1)
            batches = DataLoader(data, batch_sampler=samples)
            for step, (x, y) in zip(run.steps(epochs * samples.steps), batches):
                loss = mean_loss(model(x), y) * samples.weight(step)

        Nothing is padded or dropped: the last step of an epoch is shorter, and the ranks' batches may differ by one
        sample. The ranks of one replica get the same samples; pass, for example, `mesh=mesh["replicate", "shard"]`.
    """

    def __init__(self, run: RunView, count: int, batch: int, seed: int = 0, mesh: Any = None) -> None:
        if count < 1 or batch < 1:
            raise ValueError(f"count and batch must be at least 1: count={count} batch={batch}")
        self.count = count
        self.batch = batch
        self.steps = -(-count // batch)
        self._seed = seed
        self.run = run
        self.begins: int | None = None  # step from which iterators go on; None: that of the run
        self.began = 0  # step of the newest iterator's first batch
        self._mesh = mesh
        self._epoch: int | None = None
        self._order: Any = None
        run.uses(self)

    def __iter__(self) -> Iterator[list[int]]:
        return self._since(self.begins)

    def _since(self, begins: int | None) -> Iterator[list[int]]:
        self.began = step = self.run.step if begins is None else begins
        while True:
            share = self.share(step)
            yield share or self.indices(step)[:1]  # a loader cannot load nothing: it weighs 0
            step += 1

    @property
    def part(self) -> Share:
        """Which share of each step this rank has."""
        if self._mesh is not None:
            return share_of(self._mesh, self.run.rank)
        return share(os.environ.get(VARIABLE), self.run.rank, self.run.world_size)

    def __len__(self) -> int:
        """Return the number of steps in an epoch, which some loaders ask for. The iterator continues beyond it."""
        return self.steps

    def share(self, step: int) -> list[int]:
        """Return this rank's sample indices, possibly none."""
        whole = self.indices(step)
        own, size, _ = self.part
        return whole[len(whole) * own // size : len(whole) * (own + 1) // size]

    def indices(self, step: int) -> list[int]:
        """Return the sample indices of all ranks."""
        epoch, first = divmod(self._used(step), self.steps)
        if epoch != self._epoch:
            order = torch.Generator().manual_seed(self._seed * 1_000_003 + epoch)
            self._epoch, self._order = epoch, torch.randperm(self.count, generator=order)
        return self._order[first * self.batch : (first + 1) * self.batch].tolist()

    def epoch(self, step: int) -> int:
        """Return the step's epoch."""
        return self._used(step) // self.steps

    def fullness(self, step: int) -> float:
        """Return how full the step's batch is: below 1 at the end of an epoch."""
        first = self._used(step) % self.steps * self.batch
        return min(self.batch, self.count - first) / min(self.batch, self.count)

    def _used(self, step: int) -> int:
        """A job that went back leaves out what led it astray."""
        return used_batch(step, self.skipped)

    @property
    def skipped(self) -> list[int] | None:
        return getattr(self.run, "form", {}).get("skipped")

    def weight(self, step: int) -> float:
        """Return the factor for this rank's mean loss that corrects for uneven batches."""
        whole = len(self.indices(step))
        own, size, _ = self.part
        share = whole * (own + 1) // size - whole * own // size
        return share * size / whole
