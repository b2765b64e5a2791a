"""Chooses a script's micro-batch size among those that `muster run --elastic-batch` allows: a smaller size when memory runs out,
and with `--auto` the size that makes the fastest steps."""

from __future__ import annotations

import math
import os

import torch
import torch.distributed as dist

from .batch_norms import is_batch_norm
from .layout import BATCH_VARIABLE, VARIABLE, Batch, evenly, fitting, share
from .micro_batch_search import SizeSearch
from .out_of_memory import KillMarkers, is_short
from .run_view import RunView

AUTO = "MUSTER_AUTO"
WATCHED_STEPS = 3  # steps in which a script has to ask for its batch
ERROR_CHARACTERS_MAX = 200  # quoted from PyTorch's out-of-memory error

# Why no other size is tried; the highest value among the ranks counts.
READ, READ_BEFORE, NORMS, UNREAD = range(4)
REASONS = {
    READ_BEFORE: "the script calls run.batch() only before its loop; call it in every step to have the size tuned",
    NORMS: "the model has BatchNorm, whose results depend on the micro-batch size",
}


class TooLargeError(RuntimeError):
    """The smallest micro-batch does not fit into memory: the next start would end in the same way."""


class MicroBatch:
    """Chooses the micro-batch size during one entry into the training function. All ranks of a group use the same size
    in the same step.

    crowded: the smallest size that did not fit into memory; infinite if all sizes did
    """

    def __init__(self, run: RunView, folder: str, former: MicroBatch | None) -> None:
        """folder: the agent's folder, which all workers of this host share
        former: the instance of this process's previous entry into the training function"""
        self._run = run
        self._text = os.environ[BATCH_VARIABLE]
        self._copies = share(os.environ.get(VARIABLE), run.rank, run.world_size).copies
        self._markers = KillMarkers(folder)
        self.crowded: float = former.crowded if former else math.inf
        self._why: str | None = former._why if former else None  # why memory ran out, until the user has been told
        self._settled: tuple[int, int] = former._settled if former else (0, 0)  # the fastest size, and for how many copies
        self._size = 0  # in use; 0 if no size fits
        self._marked = 0
        self._asked = self._asked_ever = False
        self._looked = 0  # steps in which the script has been watched
        self._unasked = False  # the script has not asked for its batch in one of those steps
        self._search: SizeSearch | None = None
        self._took: float | None = None  # the step time with the size that is tried
        self.shrunk = False  # this entry ran out of memory, and the next entry uses a smaller size
        self.tries = False  # sizes are being tried, so step times are useless for other tuning

    def _fitting(self) -> list[int]:
        return fitting(self._text, self._copies, self.crowded)

    def joined(self) -> None:
        """Called by all ranks of a group, before any other method. The ranks exchange their findings about sizes."""
        killed = self._markers.killed() if self._run.device.type == "cpu" else math.inf
        if killed < self.crowded:
            self.crowded, self._why = killed, "the kernel's OOM killer killed a rank"
        reporter = self._run.world_size - self._run.rank if self._why else 0
        crowded, first, *settled = self._greatest(-self.crowded, reporter, *self._settled)
        self.crowded = -crowded
        self._settled = int(settled[0]), int(settled[1])
        sizes = self._fitting()
        if math.isfinite(self.crowded) and not sizes:
            raise self._too_large()
        self._size = sizes[-1] if sizes else 0
        if first and first == reporter:
            self._tell(f"out of memory with micro-batch size {self.crowded:.0f}: continuing with {self._size} ({self._why})")
        self._why = None
        if self._settled[0] in sizes and self._settled[1] == self._copies:
            self._size = self._settled[0]
        else:
            self.tries = bool(os.environ.get(AUTO)) and len(sizes) > 1

    def _too_large(self) -> TooLargeError:
        size, _, allowed = self._text.partition(":")
        return TooLargeError(
            f"out of memory with micro-batch size {self.crowded:.0f}, and --elastic-batch {size}:{allowed} allows no smaller"
            f" size that divides the batch among {self._copies} replicas; list smaller sizes, or use a smaller model"
        )

    def batch(self) -> Batch:
        self._asked = self._asked_ever = True
        if self._size != self._marked:
            self._markers.make(self._size)
            self._marked = self._size
        return evenly(self._text, self._copies, self._size)

    def begins(self) -> None:
        """Called by all ranks when a step begins."""
        self._asked = False
        if self._took is not None and self._search:
            self._judge(self._search, self._took)
        elif self.tries and not self._search and self._looked == WATCHED_STEPS:
            self._decide()

    def after(self, seconds: float) -> None:
        """Takes the time of a finished step."""
        if not self.tries:
            return
        if self._search:
            self._took = self._search.after(seconds)
        else:
            self._looked += 1
            self._unasked = self._unasked or not self._asked

    def _judge(self, search: SizeSearch, took: float) -> None:
        search.judge(*self._greatest(took))
        self._took = None
        self._size = search.size
        if search.done:
            self.tries = False
            self._settled = search.size, self._copies
        if search.told and self._run.rank == 0:
            self._tell(search.told)
        search.told = None

    def _decide(self) -> None:
        """Decides whether other sizes are tried."""
        reason = READ
        if self._unasked:
            reason = READ_BEFORE if self._asked_ever else UNREAD
        elif any(map(is_batch_norm, self._run.state.layers())):
            reason = NORMS
        reason = int(*self._greatest(reason))
        sizes = self._fitting()
        if reason == READ:
            self._search = SizeSearch(sizes, {size: evenly(self._text, self._copies, size).accumulation for size in sizes})
            return
        self.tries = False
        self._settled = self._size, self._copies
        if reason in REASONS and self._run.rank == 0:
            self._tell(f"keeping micro-batch size {self._size}: {REASONS[reason]}")

    def shrinks(self, error: BaseException) -> bool:
        """Whether the next group continues with a smaller micro-batch, since this size did not fit. Raises TooLargeError if there is
        no smaller size."""
        if not self._asked_ever or not self._run.begun or not is_short(error):
            return False
        self.crowded = min(self.crowded, self._size)
        if not self._fitting():
            raise self._too_large() from error
        self._why = str(error).partition("\n")[0][:ERROR_CHARACTERS_MAX] or type(error).__name__
        self.shrunk = True
        return True

    def leaves(self) -> None:
        self._markers.remove()

    def _tell(self, text: str) -> None:
        self._run.tuned(text)

    def _greatest(self, *values: float) -> list[float]:
        """Returns the maximum of each value over all ranks."""
        if self._run.world_size == 1:
            return list(values)
        device = torch.device("cuda" if dist.get_backend() == "nccl" else "cpu")
        maxima = torch.tensor(values, dtype=torch.float64, device=device)
        dist.all_reduce(maxima, op=dist.ReduceOp.MAX)
        self._run.arrived()
        return maxima.tolist()
