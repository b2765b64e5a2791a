"""The collectives of a prelude: recorded where all ranks run it together, and replayed in a fake group.

Any other is named with its line. PyTorch counts the collectives of a group, so one that was called from C++ is noticed too.
"""

from __future__ import annotations

import contextlib
import functools
import inspect
import pickle
from collections.abc import Callable, Iterator
from typing import Any, NamedTuple, NoReturn, Sequence, Tuple

import torch
import torch.distributed as dist

from .._agent import nccl
from .._groups.groups import backends_of
from .._patching import Patches
from .._tensors.memory import size_of
from .callers import script_line
from .record import Tie

# Each writes the same result on all ranks into its first argument.
SHARED = (
    *("broadcast", "broadcast_object_list"),
    *("all_reduce", "all_gather", "all_gather_into_tensor", "all_gather_single", "all_gather_object"),
)
# Each has a result for some ranks, or another for each. With the position of the argument that takes it.
OF_ROOT = {"reduce": 0, "gather": 1, "gather_object": 1}
OF_EACH = {
    **dict.fromkeys(("scatter", "scatter_object_list", "all_to_all", "all_to_all_single", "recv", "recv_object_list"), 0),
    **dict.fromkeys(("reduce_scatter", "reduce_scatter_tensor", "reduce_scatter_single"), 0),
}
SENDS = ("send", "send_object_list")
RECORDED = (*SHARED, *OF_ROOT, *OF_EACH, *SENDS)
# The methods of a group, at which all calls from Python arrive.
METHODS = (
    *("broadcast", "allreduce", "allreduce_coalesced", "reduce", "allgather", "allgather_coalesced", "gather", "scatter"),
    *("reduce_scatter", "alltoall", "alltoall_base", "send", "recv", "recv_anysource"),
)
BARRIERS = ("barrier", "monitored_barrier")
RECORDED_BYTES_MAX = 2 << 20
CREATES_GROUPS = "the script creates process groups before training"

Results = Sequence[Tuple[str, bytes]]


class _Call(NamedTuple):
    """A synchronous one in the default group.

    output: the argument that takes this rank's result, if it gets one
    """

    name: str
    output: Any
    root: int

    @staticmethod
    def of(name: str, plain: Callable[..., Any], arguments: tuple[Any, ...], named: dict[str, Any]) -> _Call | None:
        bound = inspect.signature(plain).bind(*arguments, **named)
        bound.apply_defaults()
        given = bound.arguments
        if given.get("group") not in (None, dist.group.WORLD) or given.get("async_op"):
            return None
        root = given.get("dst") or given.get("group_dst") or 0
        has_result = root == dist.get_rank() if name in OF_ROOT else name not in SENDS
        return _Call(name, list(given.values())[OF_ROOT.get(name, 0)] if has_result else None, root)

    def objects(self) -> Any:
        return self.output if "object" in self.name else None

    def tensors(self) -> list[torch.Tensor]:
        if self.output is None or "object" in self.name:
            return []
        return [self.output] if isinstance(self.output, torch.Tensor) else list(self.output)

    def ties(self) -> list[Tie]:
        if self.name in SHARED:
            return [] if self.name.startswith("broadcast") else [Tie.SIZE]
        return [Tie.MAIN, Tie.SIZE] if self.name in OF_ROOT and self.root == 0 else [Tie.RANK]


class Recorder:
    """In the true group.

    results: the name and the pickled result of each call
    own_results: likewise, of those that are not `SHARED`
    """

    def __init__(self, patches: Patches) -> None:
        self.results: list[tuple[str, bytes]] = []
        self.own_results: list[tuple[str, bytes]] = []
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
        for name in vars(dist.ProcessGroup).keys() & METHODS:
            patches.set(dist.ProcessGroup, name, self._naming(name, vars(dist.ProcessGroup)[name]))

    def ties(self) -> dict[Tie, str]:
        """So far."""
        if _count() != self._counted:
            self._ties.setdefault(Tie.GROUP, f"Muster cannot replay a collective that the script has called up to {script_line()}")
        if len(nccl.groups()) > 1:
            self._ties.setdefault(Tie.GROUP, CREATES_GROUPS)
        return self._ties

    def _naming(self, name: str, plain: Any) -> Callable[..., Any]:
        def call(group: Any, *arguments: Any, **named: Any) -> Any:
            if not self._within and group is dist.group.WORLD and Tie.GROUP not in self._ties:
                self._ties[Tie.GROUP] = f"Muster cannot replay the collective ({name}) that {script_line()} calls before training"
            return plain(group, *arguments, **named)

        return call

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
        call = None if self._within or Tie.GROUP in self._ties else _Call.of(name, plain, arguments, named)
        if call is None:
            return plain(*arguments, **named)
        result = self.uncounted(plain, *arguments, **named)
        for tie in call.ties():
            self._ties.setdefault(tie, f"the script calls {name} before training")
        copies = dist.get_world_size() if name in OF_EACH else 1  # the record has those of all ranks
        if copies * sum(map(size_of, call.tensors())) <= self._room:
            pickled = pickle.dumps((call.objects(), [tensor.detach().to("cpu", copy=True) for tensor in call.tensors()], result))
            self._room -= copies * len(pickled)
            (self.results if name in SHARED else self.own_results).append((name, pickled))
        else:
            self._room = -1
        if self._room < 0:
            self.results.clear()
            self.own_results.clear()
            self._ties[Tie.GROUP] = f"the script's collectives up to {script_line()} carry more than {RECORDED_BYTES_MAX >> 20} MiB"
        return result


class Replayer:
    """In a fake group.

    barrier: called for each barrier
    give_up: called with a reason if the calls are not those that were recorded
    """

    def __init__(
        self, patches: Patches, results: Results, own_results: Results, barrier: Callable[[], None], give_up: Callable[[str], NoReturn]
    ) -> None:
        self._results, self._own_results = list(reversed(results)), list(reversed(own_results))
        self._barrier = barrier
        self._give_up = give_up
        for name in RECORDED:
            patches.wrap(dist, name, functools.partial(self._replay, name))
        for name in BARRIERS:
            patches.wrap(dist, name, self._wait)

    def finish(self) -> None:
        """The prelude has ended."""
        if self._results or self._own_results:
            self._differs()

    def _differs(self) -> NoReturn:
        self._give_up("the script calls other collectives before training than it did at its start")

    def _wait(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._barrier()
        return plain(*arguments, **named) if named.get("async_op") else None

    def _replay(self, name: str, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        call, results = _Call.of(name, plain, arguments, named), self._results if name in SHARED else self._own_results
        if call is None or not results or results[-1][0] != name:
            self._differs()
        objects, tensors, returned = pickle.loads(results.pop()[1])
        kinds = [[(each.shape, each.dtype) for each in listed] for listed in (tensors, call.tensors())]
        if kinds[0] != kinds[1] or (objects is None) != (call.objects() is None):
            self._differs()
        if objects is not None:
            call.output[:] = objects
        for tensor, result in zip(call.tensors(), tensors):
            tensor.detach().copy_(result)
        if not name.startswith(("send", "recv")):
            self._barrier()  # scripts also wait for each other by collectives
        return returned


def _count() -> int:
    """The collectives of the default group so far."""
    backends = set(backends_of(dist.group.WORLD)) if dist.is_initialized() else ()
    return sum(backend._get_sequence_number_for_group() for backend in backends if hasattr(backend, "_get_sequence_number_for_group"))
