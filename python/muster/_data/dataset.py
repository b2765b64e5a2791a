"""Which samples a step uses: a matter of seed, epoch and step alone, so that ranks may come and go
between any two steps and each sample is still used exactly once in an epoch."""

from __future__ import annotations

import os
from typing import Any, Iterator, List, Optional

import torch

from .layout import VARIABLE, Share, share, share_of
from .nonfinite_loss import used_batch
from .run_view import RunView


class Samples:
    """A `batch_sampler` for `DataLoader`: this rank's share of each step, from `run.step` on.

        samples = muster.Samples(run, len(data), batch=64, seed=1)
        batches = DataLoader(data, batch_sampler=samples)
        for step, (x, y) in zip(run.steps(epochs * samples.steps), batches):
            loss = mean_loss(model(x), y) * samples.weight(step)

    Nothing is padded and nothing dropped: the last step of an epoch is shorter, and shares may
    differ by one. `weight` makes up for that where gradients are averaged over ranks, as DDP does.

    Ranks that hold parts of one copy of the model use the same samples: with `muster run --mesh` by
    themselves, else say along which axes of a device mesh the copies lie: `mesh=mesh["replicate", "shard"]`.

    count: samples in an epoch
    batch: samples of a step over all ranks, whatever their number
    steps: in an epoch
    """

    def __init__(self, run: RunView, count: int, batch: int, seed: int = 0, mesh: Any = None) -> None:
        if count < 1 or batch < 1:
            raise ValueError(f"no data: count={count} batch={batch}; both are at least 1")
        self.count = count
        self.batch = batch
        self.steps = -(-count // batch)
        self._seed = seed
        self.run = run
        self.begins: Optional[int] = None  # step from which iterators go on; None: that of the run
        self._mesh = mesh
        self._epoch, self._order = None, None
        run.uses(self)

    def __iter__(self) -> Iterator[List[int]]:
        return self._since(self.begins)

    def _since(self, begins: Optional[int]) -> Iterator[List[int]]:
        step = self.run.step if begins is None else begins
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
        """Of an epoch; some loaders ask. The iterator goes on behind it."""
        return self.steps

    def share(self, step: int) -> List[int]:
        """Indices of this rank, in order; may be none."""
        whole = self.indices(step)
        own, size, _ = self.part
        return whole[len(whole) * own // size : len(whole) * (own + 1) // size]

    def indices(self, step: int) -> List[int]:
        """Of all ranks."""
        epoch, first = divmod(self._used(step), self.steps)
        if epoch != self._epoch:
            order = torch.Generator().manual_seed(self._seed * 1_000_003 + epoch)
            self._epoch, self._order = epoch, torch.randperm(self.count, generator=order)
        return self._order[first * self.batch : (first + 1) * self.batch].tolist()

    def epoch(self, step: int) -> int:
        return self._used(step) // self.steps

    def _used(self, step):
        """A job that went back leaves out what led it astray."""
        return used_batch(step, self.skipped)

    @property
    def skipped(self):
        return getattr(self.run, "form", {}).get("skipped")

    def weight(self, step: int) -> float:
        whole = len(self.indices(step))
        own, size, _ = self.part
        share = whole * (own + 1) // size - whole * own // size
        return share * size / whole
