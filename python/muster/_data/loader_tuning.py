"""Starts DataLoader workers for a rank that waits for its data. `muster run --auto` makes this change while the
script trains. The batches and their order stay, and so do all random numbers."""

from __future__ import annotations

import math
import os
import random
import sys
import time
import warnings
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple

import torch
from torch.utils.data import DataLoader

from .._patching import LASTING
from .dataset import Samples
from .micro_batch_search import ms
from .run_view import RunView

VARIABLE = "MUSTER_AUTO"
WAITED_SHARE_MIN = 0.1  # of a step; for a shorter wait no loader worker is started
GAIN = 0.98  # a change stays only if a step then takes at most this share of its former time
WORKERS_MAX = 8
SETTLES = 5  # steps after a change that are not measured
STEPS = 30  # a measurement covers at least this many steps, and at least SECONDS
SECONDS = 2.0


class Seen(NamedTuple):
    """The mean times of a step, in seconds."""

    whole: float
    waited: float  # for data
    worked: float  # CPU time within that wait


class Judge:
    """Chooses the number of loader workers from the step times."""

    def __init__(self, cores: int = 0) -> None:
        """cores: the cores of this host that no rank needs"""
        self.cores = cores
        self._before: Seen | None = None  # while a change is judged
        self.done = False

    def count(self, seen: Seen) -> tuple[int, str] | None:
        """Returns the new number of loader workers and the reason; None if the number stays."""
        before, self._before = self._before, None
        if before:
            self.done = True
            if seen.whole <= GAIN * before.whole:
                return None
            return 0, f"returning to DataLoader num_workers=0: a step took {ms(seen.whole)} ms, and {ms(before.whole)} ms before"
        if seen.waited < WAITED_SHARE_MIN * seen.whole:
            return None
        needed = math.ceil(seen.waited / max(seen.whole - seen.waited, seen.whole / WORKERS_MAX))
        computes = seen.worked > seen.waited / 2  # then each loader worker takes a core
        count = min(needed, WORKERS_MAX, self.cores if computes else WORKERS_MAX)
        if count < 1:
            return None
        self._before = seen
        reason = f"a step waited for data for {ms(seen.waited)} of its {ms(seen.whole)} ms"
        return count, f"raising DataLoader num_workers from 0 to {count}: {reason}"


def generator_states() -> list[Any]:
    """The states of this process's random number generators."""
    numpy = sys.modules.get("numpy")
    states: list[Any] = [torch.get_rng_state().tolist(), random.getstate()]
    return states + ([str(numpy.random.get_state())] if numpy else [])


class Feeding:
    """Runs the data loader workers of one process, through all its groups."""

    def __init__(self, plain: Callable[[Any], Iterator[Any]], judge: Judge) -> None:
        """plain: makes an iterator of a loader, as PyTorch does"""
        self._plain = plain
        self.judge = judge
        self.count = 0

    def batches(self, loader: DataLoader[Any]) -> Iterator[Any]:
        """Returns an iterator with the current number of loader workers."""
        was = loader.multiprocessing_context, loader.num_workers, loader.prefetch_factor
        if self.count:
            loader.num_workers, loader.prefetch_factor = self.count, 2
            loader.multiprocessing_context = "fork"  # another start method would run the script, which does not expect workers
        try:
            with warnings.catch_warnings():
                warnings.simplefilter("ignore")  # more processes than cores: they wait for a disk
                return self._plain(loader)
        finally:
            loader.multiprocessing_context, loader.num_workers, loader.prefetch_factor = was


class Feed:
    """The batches of one loader in the order of their steps, with any number of loader processes."""

    def __init__(self, feeding: Feeding, loader: DataLoader[Any], run: RunView) -> None:
        self._feeding = feeding
        self._loader = loader
        self._run = run
        self._batches = feeding.batches(loader)
        self._next: int | None = None  # step of the next batch; None: the run's step
        self._changed = False
        self._begin()

    def _begin(self) -> None:
        self._steps = -SETTLES
        self._since = self._waited = self._worked = 0.0

    def __iter__(self) -> Iterator[Any]:
        return self

    def __next__(self) -> Any:
        if self._next is None:
            self._next = self._run.step
        if self._changed:
            self._change()
        self._next += 1
        micro = self._run.micro
        if micro and micro.tries:  # step times vary while micro-batch sizes are tried
            self._begin()
            return next(self._batches)
        return next(self._batches) if self._feeding.judge.done else self._watched()

    def _change(self) -> None:
        state = torch.get_rng_state()  # PyTorch draws a seed for each iterator
        samples: Any = self._loader.batch_sampler
        samples.begins = self._next
        self._batches = self._feeding.batches(self._loader)
        samples.begins = None
        torch.set_rng_state(state)
        self._changed = False

    def _watched(self) -> Any:
        looks = self._feeding.count == 0 and self._steps < 0
        before = generator_states() if looks else None
        began, worked = time.perf_counter(), time.thread_time()
        batch = next(self._batches)
        now, worked = time.perf_counter(), time.thread_time() - worked
        if looks and generator_states() != before:
            self._feeding.judge.done = True  # other processes would draw other numbers
            return batch
        self._steps += 1
        if self._steps <= 0:
            self._since = now
        else:
            self._waited += now - began
            self._worked += worked
        if self._steps >= STEPS and now - self._since >= SECONDS:
            self._judge(now)
        return batch

    def _judge(self, now: float) -> None:
        seen = Seen(*(value / self._steps for value in (now - self._since, self._waited, self._worked)))
        decided = self._feeding.judge.count(seen)
        self._begin()
        if decided:
            self._feeding.count, why = decided
            self._changed = True
            self._run.tuned(why)


def begin() -> None:
    """From now on this process tunes its loaders, if the run has `--auto`."""
    plain = DataLoader.__iter__
    if not os.environ.get(VARIABLE) or getattr(plain, "feeds", False):
        return
    feeding = Feeding(plain, Judge())

    def feed(loader: DataLoader[Any]) -> Any:
        samples = loader.batch_sampler
        if loader.num_workers or not isinstance(samples, Samples):
            return plain(loader)  # the script's own setting applies
        feeding.judge.cores = len(os.sched_getaffinity(0)) - samples.run.world_size
        return Feed(feeding, loader, samples.run)

    feed.feeds = True  # type: ignore[attr-defined]
    LASTING.install(DataLoader, "__iter__", feed)
