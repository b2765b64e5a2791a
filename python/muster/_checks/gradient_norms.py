"""Measures the gradients of a step twice: this rank's own before DDP reduces them, and the reduced ones before the script
unscales or clips them. The norms stay on the device until they are asked for.

If the budget does not pay for a large model's gradients in each step, the steps in between measure only the first parameter's.
It depends on most others, so an error that spreads through the backward pass reaches it."""

from __future__ import annotations

import functools
import itertools
import math
import weakref
from collections.abc import Iterable
from operator import attrgetter
from typing import Any, NamedTuple

import torch
from torch.autograd import Variable
from torch.utils.hooks import unserializable_hook

from .._overhead.budget import CHECKS, budget, charged
from .._patching.compiler import uncompiled
from .._tensors import readback
from .._tensors.memory import size_of
from . import ddp

# On a CPU, reading all gradients twice can take several percent of a step. A larger model is measured in slices, one per step.
CPU_ELEMENTS_MAX = 1 << 22
CPU_TENSORS_MAX = 32  # of one wrapper; a CPU has no kernel for many tensors at once
WHOLE_ELEMENTS_MAX = 1 << 12  # Slicing a smaller tensor costs more than it saves.
NORMS_SHARE = 0.2  # of the budget for checks
PASS_STEPS_MAX = 1024  # The recent maximum of the norm must outlast a pass over all elements.

# This hook runs after all hooks of the script that can change a gradient. PyTorch 1.13 lacks it.
AFTER_ACCUMULATION = hasattr(torch.Tensor, "register_post_accumulate_grad_hook")
IS_FOREACH_PUBLIC = hasattr(getattr(torch, "foreach", None), "norm")
HALVES = (torch.float16, torch.bfloat16)


class LocalNorms(NamedTuple):
    """This rank's norms in one attempt at a step, each with the position of its parameter."""

    norms: list[tuple[int, torch.Tensor]]

    def read(self) -> list[float]:
        """In the order of the parameters. It waits for the device."""
        norms = [norm for _, norm in sorted(self.norms, key=lambda each: each[0])]
        return _stacked(norms).tolist() if norms else []


class _Module:
    """The trained parameters of one wrapper, or those of a script without DDP.

    first: the position of its first parameter among those of all modules
    is_overwritten: DDP may change a gradient before the backward pass ends, so each is measured by its own hook
    is_partial: a backward pass may leave out parameters
    computed: the number of gradients since the last measurement
    is_due: the reduced gradients are measured before the update
    shares: of the parameters, one of which is measured in a step. Each has the first, whose gradient depends on most others
    hooks: by position. Once a backward pass has shown which gradient comes `last`, only that one keeps its hook
    is_dynamic: all keep theirs, because a step has passed without that gradient
    """

    def __init__(self, wrapper: Any, parameters: list[torch.Tensor], first: int) -> None:
        self.wrapper: Any = weakref.ref(wrapper) if wrapper is not None else lambda: None
        self.parameters, self.first = parameters, first
        self.is_overwritten = wrapper is not None and bool(wrapper.gradient_as_bucket_view or wrapper.static_graph)
        self.is_partial = wrapper is not None and bool(wrapper.find_unused_parameters or wrapper.static_graph)
        self.computed = 0
        self.awaits_end = self.is_due = False
        self.reduced: torch.Tensor | None = None
        count = max(1, math.ceil(sum(p.device.type == "cpu" for p in parameters) / CPU_TENSORS_MAX))
        self.shares = [parameters[:1] + parameters[1 + index :: count] for index in range(count)]
        self.hooks: dict[int, Any] = {}
        self.last: int | None = None
        self.is_dynamic = False

    def has_one_hook(self) -> bool:
        return len(self.hooks) == 1 < len(self.parameters)


class GradientNorms:
    """The hooks of one group.

    is_averaged: DDP gives all ranks the same gradients
    slices: the number of measurements in which each element is read once
    local: of the current step, or else of the last one
    """

    def __init__(self, trained: list[torch.Tensor], wrappers: list[Any]) -> None:
        plain = {p: None for p in trained if type(p) is torch.nn.Parameter and p.requires_grad}
        self._modules: list[_Module] = []
        for wrapper in reversed(wrappers):  # A former wrapper of the same module may not have been collected yet.
            own = [p for name, p in wrapper.module.named_parameters() if p in plain and name not in wrapper.parameters_to_ignore]
            for parameter in own:
                del plain[parameter]
            self._modules += [_Module(wrapper, own, sum(len(each.parameters) for each in self._modules))] if own else []
        self.is_averaged = bool(self._modules)
        self._modules = self._modules or [_Module(None, list(plain), 0)]
        self._shares = max(len(module.shares) for module in self._modules)
        elements = sum(max(sum(p.numel() for p in share if p.device.type == "cpu") for share in each.shares) for each in self._modules)
        self._cuts = max(1, math.ceil(elements / CPU_ELEMENTS_MAX))  # of each tensor
        self.slices = self._shares * self._cuts
        self.local = LocalNorms([])
        self._share = self._cut = 0
        self._parts, self._is_between = self._cuts, False  # of each tensor in this step, which lies between two measurements
        measured = [p for module in self._modules for p in module.parameters]
        self._is_small = len(measured) <= CPU_TENSORS_MAX and sum(p.numel() for p in measured) <= CPU_ELEMENTS_MAX
        self._measurements = self._measured_ns = 0
        self._is_open = False
        self._before_reduction, self._after_reduction = uncompiled(self._measure_local), uncompiled(self._measure_reduced)
        self._on_gradient = uncompiled(self._gradient_is_computed)
        for module in self._modules:
            self._hook_all(module)

    def _hook_all(self, module: _Module) -> None:
        for position, parameter in enumerate(module.parameters):
            if position not in module.hooks and parameter.requires_grad:
                register = parameter.register_post_accumulate_grad_hook if AFTER_ACCUMULATION else parameter.register_hook
                module.hooks[position] = register(unserializable_hook(functools.partial(self._on_gradient, module, position)))

    def affordable_stride(self) -> int:
        """For `begin`."""
        if self._is_small or not self._measurements:
            return 1
        return max(1, min(budget.stride(self._measured_ns / self._measurements, NORMS_SHARE), PASS_STEPS_MAX // self.slices))

    def begin(self, step: int, stride: int = 1) -> None:
        """Measures from now until `end`.

        stride: the steps from one measurement to the next; the same on all ranks"""
        self._is_between = step % stride != 0
        if self._is_between:
            self._parts = self._cuts * stride if self._cuts > 1 else 1
            self._cut = step % self._parts
        else:
            self._parts, self._measurements = self._cuts, self._measurements + 1
            self._cut, self._share = divmod(step // stride % self.slices, self._shares)
        self.local, self._is_open = LocalNorms([]), True
        for module in self._modules:
            module.computed, module.awaits_end, module.is_due, module.reduced = 0, False, False, None

    def queued(self) -> list[torch.Tensor]:
        """Ends the step's measurements. Returns the norms of the reduced gradients, which a GPU may have yet to compute."""
        self._is_open = False
        for module in self._modules:
            module.is_partial = module.is_partial or (module.computed > 0 and module.wrapper() is None)
            if module.computed or module.is_due:
                self._measure_reduced(module)
                module.is_due = False
        return [module.reduced for module in self._modules if module.reduced is not None]

    def end(self) -> float | None:
        """Returns the norm of the reduced gradients, infinity for NaN too, or None if there were none."""
        norms = [norm for each in self.queued() for norm in readback.read(each).tolist()]
        for module in self._modules:
            self._adjust_hooks(module)
        return total(norms) if norms else None

    def _adjust_hooks(self, module: _Module) -> None:
        if module.has_one_hook():
            if module.reduced is None:
                module.is_dynamic = True
                self._hook_all(module)
        elif module.reduced is not None and module.wrapper() is not None and not (module.is_overwritten or module.is_dynamic):
            for position in module.hooks.keys() - {module.last}:
                module.hooks.pop(position).remove()

    def pause(self) -> None:
        """Measures nothing until the next `begin`."""
        self._is_open = False

    def has_finite_parameters(self) -> bool:
        """It reads all of them."""
        return all(bool(torch.isfinite(p.detach()).all()) for module in self._modules for p in module.parameters if not p.is_sparse)

    def close(self) -> None:
        """The parameters may outlive the group."""
        for hook in (hook for module in self._modules for hook in module.hooks.values()):
            hook.remove()
        self._modules, self._is_open = [], False

    def _gradient_is_computed(self, module: _Module, position: int, given: torch.Tensor) -> None:
        if not self._is_open:
            return
        wrapper = module.wrapper()
        accumulates = wrapper is not None and ddp.accumulates(wrapper)
        if module.is_overwritten and not (accumulates and AFTER_ACCUMULATION):
            gradient = given.grad if AFTER_ACCUMULATION else given
            is_in_share = not self._is_between and (position - 1 - self._share) % len(module.shares) == 0
            if gradient is not None and (not position or is_in_share):
                self.local.norms.append((module.first + position, self._norms_of([gradient])[0]))
        if accumulates:
            return
        module.computed, module.last = module.computed + 1, position
        # Reentrant activation checkpointing runs a backward pass for each segment, and only the last one reduces.
        if not module.awaits_end and (module.is_partial or module.has_one_hook() or module.computed >= len(module.parameters)):
            module.awaits_end = True
            _queue(functools.partial(self._before_reduction, module))

    def _measure_local(self, module: _Module) -> None:
        """DDP's callback, which waits for the reduction and writes its result, runs after this one and before one that is queued now."""
        if not module.is_overwritten:
            self.local.norms.extend(enumerate(self._measure(module), module.first))
        if module.wrapper() is None:  # The script may reduce them itself before the update.
            module.computed, module.awaits_end, module.is_due = 0, False, True
        else:
            _queue(functools.partial(self._after_reduction, module))

    def _measure_reduced(self, module: _Module) -> None:
        norms = self._measure(module)
        module.computed, module.awaits_end, module.reduced = 0, False, readback.begin(_stacked(norms)) if norms else None

    def _measure(self, module: _Module) -> list[torch.Tensor]:
        share = module.shares[self._share % len(module.shares)]
        gradients = (gradient for gradient in map(attrgetter("grad"), share) if gradient is not None)
        return self._norms_of(itertools.islice(gradients, 1) if self._is_between else gradients)

    @charged(CHECKS)
    def _norms_of(self, gradients: Iterable[torch.Tensor]) -> list[torch.Tensor]:
        began_ns, parts = budget.checks_ns(), list(map(self._part, gradients))
        if parts and parts[0].is_cuda:
            budget.read_on_device(sum(map(size_of, parts)))
        norms = _norms(parts)
        self._measured_ns += 0 if self._is_between else budget.checks_ns() - began_ns
        return norms

    def _part(self, gradient: torch.Tensor) -> torch.Tensor:
        if gradient.requires_grad:
            gradient = gradient.detach()
        if gradient.is_sparse:
            return gradient._values()
        if self._parts == 1 or gradient.is_cuda or gradient.numel() <= WHOLE_ELEMENTS_MAX:
            return gradient
        rows = gradient.view(-1) if gradient.is_contiguous() else gradient
        return rows[len(rows) * self._cut // self._parts : len(rows) * (self._cut + 1) // self._parts]


def total(norms: list[float]) -> float:
    """The norm of all tensors together; infinity for NaN too."""
    norm = math.hypot(*norms)
    return math.inf if math.isnan(norm) else norm


def _queue(callback: Any) -> None:
    Variable._execution_engine.queue_callback(callback)


def _norms(gradients: list[torch.Tensor]) -> list[torch.Tensor]:
    """A GPU's replay is compared within a tolerance, which is finer than a result in half precision."""
    if len(gradients) == 1 and not gradients[0].is_cuda:  # the kernel that `foreach` would reach, in half the time
        return [torch.linalg.vector_norm(gradients[0])]
    norms = torch.foreach.norm if IS_FOREACH_PUBLIC else torch._foreach_norm
    if gradients and gradients[0].is_cuda and all(each.dtype in HALVES for each in gradients):
        try:
            return list(norms(gradients, dtype=torch.float32))
        except TypeError:  # it cannot widen in older releases
            return [torch.linalg.vector_norm(each, dtype=torch.float32) for each in gradients]
    return list(norms(gradients)) if gradients else []


def _stacked(norms: list[torch.Tensor]) -> torch.Tensor:
    if len(norms) == 1:
        return norms[0].unsqueeze(0)
    if len(set(map(attrgetter("device"), norms))) > 1:
        norms = [norm.to(norms[0].device) for norm in norms]
    return torch.stack(norms)
