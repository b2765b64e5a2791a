"""Whether optimizers have begun to change the state within a step."""

from __future__ import annotations

import copy
import functools
import types
from collections.abc import Callable
from typing import Any

import torch

from .._overhead.budget import BOOKKEEPING, charged
from .._patching import Patches
from .._patching.compiler import compiler_probe, uncompiled
from .._tensors.memory import prefer_huge_pages
from .._tensors.parts import DTensor, Part, like, local, stored
from .fused_update import Condition, FusedUpdate
from .scalers import ScaleAttributes
from .sharded_optimizer import as_whole, is_elementwise, zeros
from .unseen_updates import UnseenUpdates
from .zero import is_zero


class Updates:
    """
    before: called ahead of each update, which an exception prevents. If the GPU can skip the update, it may return a condition
    undone: called when an update that had begun was undone

    dropped: the optimizers see no gradients in this step. Their `step` still runs, with its hooks, its closure and its collectives
    repeats: an optimizer evaluates its closure more than once, as LBFGS does, and moves the parameters in
        between. The parameters and the optimizers' state are then copied, so that the update can be undone
    """

    def __init__(self, optimizers: list[Any], before: Callable[[bool], Condition | None], undone: Callable[[], None]) -> None:
        self._undone = undone
        self._before: Any = before  # None once closed
        self._optimizers = optimizers
        self.begun = self.dropped = False
        self.unseen = UnseenUpdates(optimizers)
        self._hidden: dict[torch.Tensor, Any] = {}  # the gradients of a dropped update
        self.repeats = any(isinstance(optimizer, torch.optim.LBFGS) for optimizer in optimizers)
        self._patches = Patches()
        self._scales = [ScaleAttributes(optimizer) for optimizer in optimizers]
        for optimizer in optimizers:
            self._watch(optimizer)

    def close(self) -> None:
        """Optimizers may outlive the entry into the training function."""
        self._before = None
        self._undone, self._optimizers = lambda: None, []  # the wrappers of such an optimizer must not keep a model alive
        self.unseen = UnseenUpdates([])
        while self._scales:
            self._scales.pop().put_back()
        self._patches.close()

    def _watch(self, optimizer: Any) -> None:
        plain = optimizer.step
        fused = FusedUpdate(optimizer, plain)
        begin_queued, show_gradients = functools.partial(self._begin, fused), uncompiled(self._show_gradients)
        is_within_compiled = compiler_probe()

        @uncompiled
        def begin_compiled() -> None:
            self.unseen.seen(optimizer)
            self._begin(None)

        @functools.wraps(plain)
        def step(_: Any, *arguments: Any, **named: Any) -> Any:
            if self._before is None:
                return plain(*arguments, **named)
            return (compiled if is_within_compiled() else eager)(*arguments, **named)

        def compiled(*arguments: Any, **named: Any) -> Any:
            """The compiler gets the update as the script has written it."""
            try:
                return update(begin_compiled, plain, arguments, named)
            finally:
                show_gradients()

        def eager(*arguments: Any, **named: Any) -> Any:
            self.unseen.seen(optimizer)
            try:
                try:
                    result = update(begin_queued, plain if arguments or named else on_own_parts, arguments, named)
                finally:
                    condition = fused.lift()
                if condition and not self._holds(condition, fused):
                    plain()
                return result
            finally:
                self._show_gradients()

        def on_own_parts() -> Any:
            with as_whole(optimizer):
                return plain()

        def update(begin: Callable[[], None], call: Any, arguments: tuple[Any, ...], named: dict[str, Any]) -> Any:
            if arguments and callable(arguments[0]):
                return self._with_closure(lambda c: call(c, *arguments[1:], **named), arguments[0], begin)
            if callable(named.get("closure")):
                return self._with_closure(lambda c: call(*arguments, **{**named, "closure": c}), named["closure"], begin)
            begin()
            return call(*arguments, **named)

        self._patches.install(optimizer, "step", types.MethodType(step, optimizer))  # schedulers look for a method there

    def _begin(self, fused: FusedUpdate | None) -> None:
        is_skippable = fused is not None and fused.is_skippable()
        condition = self._before(is_skippable)
        self.begun = True
        self._hide_gradients()
        if fused and is_skippable and condition:
            fused.impose(condition)

    @charged(BOOKKEEPING)
    def _holds(self, condition: Condition, fused: FusedUpdate) -> bool:
        """Raises if the step must not update. False: the GPU has skipped the update on a mere doubt, which the host has dismissed."""
        has_skipped = condition.has_skipped()
        if has_skipped:
            fused.undo()
            self._undone()
            self.begun = False
        condition.conclude()
        self.begun = True
        return not has_skipped

    def _hide_gradients(self) -> None:
        for parameter in (p for optimizer in self._optimizers for p in parameters_of(optimizer)) if self.dropped else ():
            if parameter.grad is not None:
                self._hidden[parameter], parameter.grad = parameter.grad, None

    def _show_gradients(self) -> None:
        """The script may read the gradients after the update."""
        while self._hidden:
            parameter, gradient = self._hidden.popitem()
            parameter.grad = gradient

    def _with_closure(self, step: Callable[[Any], Any], closure: Callable[..., Any], begin: Callable[[], None]) -> Any:
        """The closure runs forward and backward: the update begins when it has returned."""
        calls, undo = 0, None

        @functools.wraps(closure)
        def evaluate(*arguments: Any, **named: Any) -> Any:
            nonlocal calls, undo
            calls += 1
            self.repeats = self.repeats or calls > 1
            loss = closure(*arguments, **named)
            if calls == 1:
                undo = _backup(self._optimizers) if self.repeats and not self.begun else None
                begin()
            else:
                self._hide_gradients()
            return loss

        try:
            result = step(evaluate)
        except BaseException:
            if undo:
                undo()
                self._undone()
                self.begun = False
            raise
        if not calls:
            begin()
        return result


def _backup(optimizers: list[Any]) -> Callable[[], None]:
    """A function that puts parameters and optimizer state back to their present values."""
    parameters = [p for optimizer in optimizers for group in optimizer.param_groups for p in group["params"]]
    values = [p.detach().clone() for p in parameters]
    states = [
        {p: {key: _copy(optimizer, value) for key, value in of.items()} for p, of in optimizer.state.items()}
        for optimizer in optimizers
    ]

    @torch.no_grad()
    def undo() -> None:
        for parameter, value in zip(parameters, values):
            parameter.copy_(value)
        for optimizer, state in zip(optimizers, states):
            optimizer.state.clear()
            optimizer.state.update(state)

    return undo


def _copy(optimizer: Any, value: Any) -> Any:
    if torch.is_tensor(value):
        return value.detach().clone()
    history = isinstance(optimizer, torch.optim.LBFGS)  # LBFGS never writes to the entries of its history
    return copy.copy(value) if history else copy.deepcopy(value)


def settle(optimizer: Any) -> None:
    """Creates the state that an optimizer has only after its first update: a rank that loads shards of that state has to know
    its tensors. No parameter changes: the gradients are 0, and so is the learning rate."""
    optimizer = optimizer.optim if is_zero(optimizer) else optimizer
    if optimizer.state:
        return
    rates = [group["lr"] for group in optimizer.param_groups]
    for group in optimizer.param_groups:
        group["lr"] = torch.zeros_like(group["lr"]) if torch.is_tensor(group["lr"]) else 0.0
    optimizer.zero_grad(set_to_none=True)
    try:
        kinds = _kinds(optimizer)
        for parameter, *_ in kinds:
            parameter.grad = zeros(parameter)
        optimizer.step()
        optimizer.zero_grad(set_to_none=True)
        for example, *others in (kind for kind in kinds if kind[0] in optimizer.state):
            for parameter in others:
                optimizer.state[parameter] = {key: _blank(value, parameter) for key, value in optimizer.state[example].items()}
        for parameter in filter(optimizer.state.__contains__, parameters_of(optimizer)):  # in the order that an update gives
            optimizer.state[parameter] = optimizer.state.pop(parameter)
    except BaseException:
        optimizer.state.clear()  # a partial state would pass for complete
        raise
    finally:
        for group, rate in zip(optimizer.param_groups, rates):
            group["lr"] = rate


def _kinds(optimizer: Any) -> list[list[torch.Tensor]]:
    """The trained parameters, in lists whose states differ only in their shapes. An update of each list's first and smallest
    parameter shows the state of the other parameters, and takes no time."""
    kinds: dict[Any, list[torch.Tensor]] = {}
    is_by_element = is_elementwise(optimizer)
    for number, group in enumerate(optimizer.param_groups):
        for p in (p for p in group["params"] if p.requires_grad):
            is_alike = is_by_element and p.dim() and type(p) in (torch.nn.Parameter, torch.Tensor, DTensor)
            kinds.setdefault((number, type(p), p.dtype, p.device) if is_alike else id(p), []).append(p)
    return [sorted(kind, key=lambda p: p.numel()) for kind in kinds.values()]


def _blank(example: Any, parameter: torch.Tensor) -> Any:
    """example: an entry in the state of another parameter"""
    if not torch.is_tensor(example) or not example.dim():
        return example.clone() if torch.is_tensor(example) else example
    blank = torch.empty_like(stored(parameter), dtype=example.dtype)
    prefer_huge_pages(blank)
    return like(parameter, blank.zero_())


def borrow_state(optimizer: Any, former: Any) -> bool:
    """Replaces `settle`: gives a new optimizer the state tensors of the former one, on the mesh of its own parameters.
    Returns whether the tensors match those that `settle` would make; if not, the optimizer stays without a state."""
    if not is_elementwise(optimizer) or type(former) is not type(optimizer) or optimizer.state:
        return False
    mine, theirs = parameters_of(optimizer), parameters_of(former)
    if len(mine) != len(theirs):
        return False
    state = {}
    for parameter, before in zip(mine, theirs):
        entry = former.state.get(before, {})
        spread = [value for value in entry.values() if isinstance(value, DTensor)]
        if bool(entry) != parameter.requires_grad or any(_layout(each) != _layout(parameter) for each in (before, *spread)):
            return False
        if entry:
            state[parameter] = {key: like(parameter, v.to_local()) if isinstance(v, DTensor) else v for key, v in entry.items()}
    optimizer.state.update(state)
    return True


def _layout(tensor: Any) -> tuple[Any, ...]:
    """Equal for tensors of which this rank has the same part."""
    own = local(tensor)
    place = (own.offset, own.tensor.shape) if isinstance(own, Part) else None
    return isinstance(tensor, DTensor), tensor.shape, tensor.dtype, tensor.device, place


def parameters_of(optimizer: Any) -> list[torch.Tensor]:
    return [parameter for group in optimizer.param_groups for parameter in group["params"]]
