"""Now and then all ranks compute the same micro-batch and compare their results. That finds a device that is wrong by a little,
and always in the same way, which neither a norm nor a replay shows."""

from __future__ import annotations

import random
from typing import Any, NamedTuple

import torch

from .._data.run_view import RunView
from .._groups.spread import gather, spread_object
from .._patching import Patches
from .._patching.compiler import uncompiled
from .._private_names.torch import RECOMPUTATION
from .._state.collective_state_dict import collectives
from .._state.rollback import checksum
from . import ddp, recompute_vote
from .recompute_vote import Vote
from .recorded_batch import RecordedBatch, device_of

REPETITIONS = 3  # on each rank; repetitions show how much its kernels vary, and outvote an error that comes and goes
FORWARD = "_run_ddp_forward"  # DDP's method that calls the module, and nothing else

# The differences that sound devices may show although each device repeats its results exactly.
FLOOR_ON_CPUS = 1e-6
FLOOR_ON_GPUS = 1e-4
FLOOR_ON_UNLIKE_DEVICES = 5e-2


class _Offer(NamedTuple):
    """A rank's report before a recomputation.

    parameters: a hash of the parameters' checksums; None if this rank has not called a wrapper
    kernels: the settings that decide which kernels the rank runs; None if timings decide
    """

    objection: str | None
    parameters: int | None
    kernels: tuple[Any, ...] | None


class Recomputation:
    """The recomputation check of one group. All ranks take the same branches, since the branches depend only on the step and on
    gathered values."""

    def __init__(self, run: RunView, every: int) -> None:
        self._run, self._every = run, every
        self.is_due = self._has_stopped = False
        self._patches = Patches()
        self._wrapper: Any = None  # the wrapper that was called first in this step
        self._batch: RecordedBatch | None = None
        self._objection: str | None = None

    def begins(self, step: int, is_forced: bool) -> None:
        """A step begins. If it is due, its first call of a wrapper is recorded."""
        self.is_due = not self._has_stopped and (is_forced or step % self._every == 0)
        if self.is_due:
            wrappers = ddp.wrappers() if RECOMPUTATION.works else []
            self._objection = None if wrappers else RECOMPUTATION.obstacle or "the model is not wrapped in DDP"
            for wrapper in wrappers:
                self._patches.set(wrapper, FORWARD, uncompiled(self._recorder(wrapper)))

    def close(self) -> None:
        """Lets go of the wrappers, which must not outlive their group."""
        self._patches.close()
        self._wrapper, self._batch, self.is_due = None, None, False

    def _recorder(self, wrapper: Any) -> Any:
        plain = getattr(wrapper, FORWARD)

        def record(*arguments: Any, **named: Any) -> Any:
            if not torch.is_grad_enabled():  # an evaluation
                return plain(*arguments, **named)
            self._patches.close()
            self._wrapper, module = wrapper, wrapper.module
            if any(each.__name__ == "LightningModule" for each in type(module).__mro__):
                self._objection = "Lightning runs the whole training step, with its logging, inside DDP"
                return plain(*arguments, **named)
            try:
                self._batch = RecordedBatch.of(module, arguments, named) if self._run.rank == 0 else None
            except Exception as problem:  # noqa: BLE001  # the script's objects may raise anything when they are pickled
                self._objection = f"the model's arguments cannot be copied: {problem!r:.200}"
            called, traces = collectives(), _traces(module)
            output = plain(*arguments, **named)
            if collectives() != called or any(isinstance(layer, torch.nn.SyncBatchNorm) for layer in module.modules()):
                self._objection = "the model calls a collective in its forward pass"
            changed = [name for name, trace in _traces(module).items() if traces.get(name, trace) != trace]
            self._objection = self._objection or (f"the forward pass changes `{changed[0]}`" if changed else None)
            return output

        return record

    def vote(self) -> Vote | None:
        """Called by all ranks before the update. None: nothing was compared."""
        if not self.is_due:
            return None
        try:
            self._patches.close()
            return self._compare()
        finally:
            self.close()

    def _compare(self) -> Vote | None:
        offers = [_Offer(*fields) for fields in gather(tuple(self._offer()))]
        if self._stops([offer.objection for offer in offers]):
            return None
        if offers[0].parameters is None or len({offer.parameters for offer in offers}) > 1:
            return None  # Replicas that differ are another check's concern, and may be intended.
        batch = RecordedBatch(*spread_object(self._batch and tuple(self._batch), 0))
        results = gather(self._computed(batch))
        if self._stops([result for result in results if isinstance(result, str)]):
            return None
        if self._stops([None if len({len(each) for own in results for each in own}) == 1 else "the model's outputs differ in number"]):
            return None
        fingerprints = [list(torch.tensor(own, dtype=torch.float64, device="cpu")) for own in results]
        are_alike = offers[0].kernels is not None and len({offer.kernels for offer in offers}) == 1
        floor = FLOOR_ON_CPUS if batch.device == "cpu" else FLOOR_ON_GPUS
        vote = recompute_vote.vote(fingerprints, floor if are_alike else FLOOR_ON_UNLIKE_DEVICES)
        if not vote.agrees and not vote.ranks:
            vote = recompute_vote.break_tie(vote, gather(self._error(batch)))
            self._has_stopped = not vote.ranks  # Every later recomputation would give the same result.
        return vote

    def _stops(self, objections: list[Any]) -> bool:
        objection = next(filter(None, objections), None)
        if objection:
            self._has_stopped = True
            self._run.say(f"{RECOMPUTATION.loss}, because {objection}")
        return self._has_stopped

    def _offer(self) -> _Offer:
        if self._wrapper is None or self._objection:
            return _Offer(self._objection, None, None)
        sums = [checksum(parameter) for parameter in self._wrapper.module.parameters()]
        parameters = hash(tuple(int(each) for each in sums if each is not None))
        return _Offer(None, parameters, _kernels(device_of(self._wrapper.module)))

    def _computed(self, batch: RecordedBatch) -> Any:
        """The fingerprints as lists, or the reason why there are none."""
        try:
            return [batch.compute(self._wrapper).tolist() for _ in range(REPETITIONS)]
        except Exception as problem:  # noqa: BLE001  # the script's model may raise anything
            return f"repeating the forward and backward pass raised {problem!r:.200}"

    def _error(self, batch: RecordedBatch) -> float | None:
        try:
            return recompute_vote.distance(*batch.compute_twice(self._wrapper.module))
        except Exception:  # noqa: BLE001  # many models do not run on the CPU, or in double precision
            return None


def _traces(module: torch.nn.Module) -> dict[str, Any]:
    """The state that a forward pass may change in place, so that a recomputation could not put it back."""
    traces: dict[str, Any] = {name: parameter._version for name, parameter in module.named_parameters()}
    for path, layer in module.named_modules():
        for name, value in vars(layer).items():
            key = f"{path}.{name}".lstrip(".")
            if isinstance(value, torch.Generator):
                traces[key] = value.get_state().tolist()
            elif isinstance(value, random.Random):
                traces[key] = value.getstate()
            elif isinstance(value, (list, dict, set)) and name != "_buffers":
                traces[key] = len(value)
    return traces


def _kernels(device: torch.device) -> tuple[Any, ...] | None:
    if device.type == "cuda":
        return None if torch.backends.cudnn.benchmark else (str(torch.__version__), torch.cuda.get_device_name(device))
    with open("/proc/cpuinfo", encoding="utf-8", errors="replace") as file:
        model = next((line for line in file if line.startswith(("model name", "CPU part"))), "")
    return str(torch.__version__), model, torch.get_num_threads()
