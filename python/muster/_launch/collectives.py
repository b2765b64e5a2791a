"""The collectives of a prelude: recorded where all ranks run it together, and replayed in a stand-in group.

Only collectives whose result is the same on all ranks are recorded. PyTorch counts the collectives of a group, so any other
is noticed too, also one that was called from C++.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import pickle
from collections.abc import Callable, Iterator
from typing import Any, NoReturn

import torch
import torch.distributed as dist

from .._agent import nccl
from .._groups.groups import backends_of
from .._patching import Patches
from .._tensors.memory import size_of
from .record import Tie

# Each writes its result into its first argument.
RECORDED = (
    *("broadcast", "broadcast_object_list"),
    *("all_reduce", "all_gather", "all_gather_into_tensor", "all_gather_single", "all_gather_object"),
)
BARRIERS = ("barrier", "monitored_barrier")
RECORDED_BYTES_MAX = 2 << 20
CREATES_GROUPS = "the script creates process groups before training"


class Recorder:
    """In the true group.

    results: the name and the pickled result of each call
    """

    def __init__(self, patches: Patches) -> None:
        self.results: list[tuple[str, bytes]] = []
        self._ties: dict[Tie, str] = {}
        self._room = RECORDED_BYTES_MAX
        self._counted = 0
        self._within = False  # a call that is accounted for, such as the one that connects NCCL's ranks
        for name in RECORDED:
            patches.wrap(dist, name, functools.partial(self._record, name))
        for name in BARRIERS:
            patches.wrap(dist, name, self.uncounted)
        patches.wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self.uncounted)  # the restore replaces what it sends
        patches.wrap(dist, "new_group", self._new_group)

    def ties(self) -> dict[Tie, str]:
        """So far."""
        if _count() != self._counted:
            self._ties.setdefault(Tie.GROUP, "the script calls a collective before training that Muster cannot replay")
        if len(nccl.groups()) > 1:
            self._ties.setdefault(Tie.GROUP, CREATES_GROUPS)
        return self._ties

    def _new_group(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """Also one that is destroyed before training, since a process cannot make it alone."""
        if not self._within:
            self._ties.setdefault(Tie.GROUP, CREATES_GROUPS)
        return plain(*arguments, **named)

    def uncounted(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """Calls a function whose collectives are accounted for."""
        with self._accounted():
            return plain(*arguments, **named)

    @contextlib.contextmanager
    def _accounted(self) -> Iterator[None]:
        if not self._within:
            self.ties()
        former, self._within = self._within, True
        try:
            yield
        finally:
            self._counted, self._within = _count(), former

    def _record(self, name: str, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        output, is_plain = _output(plain, arguments, named)
        if self._within or not is_plain or Tie.GROUP in self._ties:
            return plain(*arguments, **named)
        result = self.uncounted(plain, *arguments, **named)
        if not name.startswith("broadcast"):
            self._ties.setdefault(Tie.SIZE, f"the script calls {name} before training")
        tensors = [] if "object" in name else _tensors(output)
        if sum(map(size_of, tensors)) <= self._room:
            pickled = pickle.dumps(output if "object" in name else [tensor.detach().to("cpu", copy=True) for tensor in tensors])
            self._room -= len(pickled)
            self.results.append((name, pickled))
        else:
            self._room = -1
        if self._room < 0:
            self.results.clear()
            self._ties[Tie.GROUP] = f"the script's collectives before training carry more than {RECORDED_BYTES_MAX >> 20} MiB"
        return result


class Replayer:
    """In a stand-in group.

    barrier: called for each barrier
    give_up: called with a reason if the calls are not those that were recorded
    """

    def __init__(
        self, patches: Patches, results: list[tuple[str, bytes]], barrier: Callable[[], None], give_up: Callable[[str], NoReturn]
    ) -> None:
        self._results = list(reversed(results))
        self._barrier = barrier
        self._give_up = give_up
        for name in RECORDED:
            patches.wrap(dist, name, functools.partial(self._replay, name))
        for name in BARRIERS:
            patches.wrap(dist, name, self._wait)

    def finish(self) -> None:
        """The prelude has ended."""
        if self._results:
            self._differs()

    def _differs(self) -> NoReturn:
        self._give_up("the script calls other collectives before training than it did at its start")

    def _wait(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._barrier()
        return plain(*arguments, **named) if named.get("async_op") else None

    def _replay(self, name: str, plain: Callable[..., Any], *arguments: Any, **named: Any) -> None:
        output, is_plain = _output(plain, arguments, named)
        if not is_plain or not self._results or self._results[-1][0] != name:
            self._differs()
        recorded = pickle.loads(self._results.pop()[1])
        if "object" in name:
            output[:] = recorded
        elif [(each.shape, each.dtype) for each in recorded] != [(each.shape, each.dtype) for each in _tensors(output)]:
            self._differs()
        else:
            for tensor, result in zip(_tensors(output), recorded):
                tensor.detach().copy_(result)
        self._barrier()  # scripts also wait for each other by collectives


def _output(plain: Callable[..., Any], arguments: tuple[Any, ...], named: dict[str, Any]) -> tuple[Any, bool]:
    """The first argument, and whether the call is synchronous and in the default group."""
    given = inspect.signature(plain).bind(*arguments, **named).arguments
    return next(iter(given.values())), given.get("group") in (None, dist.group.WORLD) and not given.get("async_op")


def _tensors(output: Any) -> list[torch.Tensor]:
    return [output] if isinstance(output, torch.Tensor) else list(output)


def _count() -> int:
    """The collectives of the default group so far."""
    backends = set(backends_of(dist.group.WORLD)) if dist.is_initialized() else ()
    return sum(backend._get_sequence_number_for_group() for backend in backends if hasattr(backend, "_get_sequence_number_for_group"))
