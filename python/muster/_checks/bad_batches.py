"""Exceptions of a dataset or a collator, after which training can continue without that batch."""

from __future__ import annotations

import copy
import traceback
from collections import deque
from collections.abc import Callable, Mapping
from typing import Any

from torch.utils.data import DataLoader, IterableDataset

from .._data.dataset import Samples
from .._private_names.torch import BAD_BATCHES
from .._state.validation import StateError, warn

FLAG = "--max-bad-batches"
HINT = f"the data loader failed to make a batch; muster run {FLAG} N lets all ranks skip up to N such batches"


def traceback_of(error: BaseException) -> str:
    return "".join(traceback.format_exception(type(error), error, error.__traceback__)).rstrip()


def headline(error: BaseException) -> str:
    """The exception in one line. The message of one from a loader's worker is a traceback that ends with the original."""
    lines = str(error).strip().splitlines() or [""]
    return (lines[-1] if "Original Traceback" in str(error) else f"{type(error).__name__}: {lines[0]}")[:300]


def is_from_data(error: BaseException) -> bool:
    """Whether a dataset or a collator raised it, in this process or in a worker. A worker's death or a timeout is not the data's
    fault, and the loader would not recover from it."""
    return BAD_BATCHES.works and not isinstance(error, MemoryError) and "_utils/fetch.py" in traceback_of(error)


def step_of(error: BaseException) -> int | None:
    """The step, counted from 1, whose batch a loader with `Samples` has failed to make; None for any other exception."""
    for frame, _ in traceback.walk_tb(error.__traceback__):
        batches: Any = frame.f_locals.get("self") if frame.f_code.co_name == "__next__" else None
        samples = getattr(batches, "__dict__", {}).get("_index_sampler")
        if isinstance(samples, Samples) and is_from_data(error):
            return int(samples.began + batches._num_yielded + 1)
    return None


def past_budget(error: BaseException, budget: int, where: str) -> StateError:
    return StateError(
        f"{where}: {headline(error)}. {FLAG} {budget} allows no further bad batch, so the run stops and its checkpoints are kept."
        " Repair the data and resume"
    )


class StandIns:
    """Reads a loader, and delivers a neighbor in the place of a bad batch. The rank can then take part in the step's collectives,
    and all ranks drop its update."""

    def __init__(self, loader: Any, budget: int) -> None:
        self._loader, self._budget = loader, budget
        self._last: list[Any] = []  # the newest sound batch
        self._ahead: deque[tuple[Any, Exception | None]] = deque()

    @property
    def is_ahead(self) -> bool:
        """Whether the loader has been read beyond the last batch that was delivered."""
        return bool(self._ahead)

    def read(self, read: Callable[[], Any]) -> tuple[Any, Exception | None]:
        """Returns the next batch, or a stand-in with the exception."""
        errors: list[Exception] = []
        while not self._ahead:
            try:
                batch = read()
            except StopIteration:
                if errors:  # no batch is left that could stand in
                    raise errors[0] from None
                raise
            except Exception as error:
                if not self._continues_after(error):
                    raise
                traceback.clear_frames(error.__traceback__)  # they would keep the loader's workers alive
                if self._last:
                    return _with_own_containers(self._last[0]), error
                errors.append(error)
                if len(errors) > self._budget:
                    raise past_budget(error, self._budget, f"cannot load {len(errors)} batches in a row") from error
            else:
                self._last = [_with_own_containers(batch)] if self._budget else []
                self._ahead.extend([*((_with_own_containers(batch), error) for error in errors), (batch, None)])
        return self._ahead.popleft()

    def _continues_after(self, error: Exception) -> bool:
        if not (isinstance(self._loader, DataLoader) and is_from_data(error)):
            return False
        if isinstance(self._loader.dataset, IterableDataset) and "self.collate_fn(" not in traceback_of(error):
            if self._budget:
                warn(f"{FLAG} cannot skip this exception, because it has ended the iterator of an IterableDataset; catch it in the dataset")
            return False
        if not self._budget:
            warn(HINT)
        return bool(self._budget)


def _with_own_containers(batch: Any) -> Any:
    """Scripts take the labels out of a batch, or replace its tensors. The tensors are shared, since a stand-in's values do not count."""
    if isinstance(batch, Mapping) or type(batch) is list:
        return copy.copy(batch)
    return batch
