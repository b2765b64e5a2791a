"""Undoes what an interrupted step changed before its update: running means, a teacher's weights, a buffer assigned in
`forward`, clamped parameters, a learning rate.

Small buffers are copied in every step. Parameters and large buffers are copied only once they have been seen to change
before an update. Version counters show that: each step notes all counters and compares a few, and an interruption compares all.
Writes through `.data` bypass the counters, so checksums of trained parameters are compared too: in the first steps, and then as
often as the budget allows.
"""

from __future__ import annotations

import contextlib
import copy
import itertools
import time
from operator import attrgetter, ne
from typing import Any, NamedTuple

import torch

from .._overhead.budget import CHECKS, budget, charged
from .._tensors.layouts import is_dense, overwrite, resolved
from .._tensors.memory import has_size
from .._tensors.parts import DTensor, stored
from . import extra_states
from .added_groups import truncate
from .buffer_copies import BufferCopies, BufferGroups
from .layers import LayerCache

CHECKED_STEPS = 2
CHECKSUM_SHARE = 0.3  # of the budget for checks
SAMPLED = 16  # version counters that an ordinary step compares

_INTEGERS = {1: torch.uint8, 2: torch.int16, 4: torch.int32, 8: torch.int64}


class _Point:
    """Copies of the state that is cheap to copy. Parameter groups are found by position, since loading an optimizer replaces them."""

    def __init__(self, layers: LayerCache, optimizers: list[torch.optim.Optimizer]) -> None:
        self._layers, self._optimizers = layers.layers, optimizers
        self._modes = layers.modes()
        self._settings = [
            [{k: v.clone() if isinstance(v, torch.Tensor) else v for k, v in group.items() if k != "params"} for group in each.param_groups]
            for each in optimizers
        ]
        self.buffers: list[tuple[dict[str, Any], dict[str, Any]]] = []
        self.small_buffers = BufferCopies([], [])
        self.copies: list[tuple[torch.Tensor, torch.Tensor]] = []
        self.extra_states: list[tuple[torch.nn.Module, Any]] = []

    def put_back(self) -> None:
        self.put_back_tensors()
        self.put_back_settings()

    @torch.no_grad()
    def put_back_tensors(self) -> None:
        for buffers, before in self.buffers:
            for name, buffer in before.items():
                buffers[name] = buffer
        for tensor, before in (*self.small_buffers.pairs(), *self.copies):
            if tensor.shape == before.shape:
                overwrite(tensor, before)
            else:
                tensor.data = before
        with extra_states.trusted():
            for layer, state in self.extra_states:
                layer.set_extra_state(state)

    @torch.no_grad()
    def put_back_settings(self) -> None:
        """Training modes and hyperparameters."""
        for layer, mode in zip(self._layers, self._modes):
            if layer.training != mode:
                layer.training = bool(mode)
        for optimizer, groups in zip(self._optimizers, self._settings):
            truncate(optimizer, len(groups))
            for group, settings in zip(optimizer.param_groups, groups):
                for key, value in settings.items():
                    group[key] = group[key].copy_(value) if torch.is_tensor(group.get(key)) and torch.is_tensor(value) else value

    def drop_tensors(self) -> None:
        self.buffers, self.small_buffers, self.copies, self.extra_states = [], BufferCopies([], []), [], []


class Rollback:
    """The state of the models and optimizers when the step began."""

    def __init__(self, modules: list[torch.nn.Module], optimizers: list[torch.optim.Optimizer]) -> None:
        self._layers = list({layer: None for module in modules for layer in module.modules()})
        self._cache, self._buffers = LayerCache(self._layers), BufferGroups()
        self._extras = [layer for layer in self._layers if type(layer).get_extra_state is not torch.nn.Module.get_extra_state]
        self._optimizers = optimizers
        trained = {p: None for optimizer in optimizers for group in optimizer.param_groups for p in group["params"]}
        self._parameters = list({**{p: None for module in modules for p in module.parameters()}, **trained})
        self._has_shards = any(isinstance(p, DTensor) for p in self._parameters)
        # Positions in `_watched`:
        self.moving: set[int] = set()  # of tensors that change before the update
        self._untrained = {i for i, p in enumerate(self._parameters) if p not in trained}  # no optimizer has them
        self._constant = set(self._untrained)  # have never changed, so an old checksum is up to date
        self._watched: list[torch.Tensor] = []
        self._versions = _Versions([], [])
        self._sums: list[torch.Tensor | None] = []
        self._point = _Point(LayerCache([]), [])
        self._before_tail: _Point | None = None
        self._forgotten = False  # `_point` is not put back when training is left
        self._checked = False  # `_sums` are of this step
        self._steps = self._turn = 0
        self._due_ns = 0.0

    @torch.no_grad()
    def take(self) -> None:
        """A step begins."""
        self._before_tail = None
        self.take_settings()  # frees the former copies first
        self._take_buffers()
        large = self._buffers.large
        parameters = _stored(self._parameters) if self._has_shards else self._parameters
        self._watched = [*parameters, *map(stored, large)] if large else parameters
        before, self._versions = self._versions, _versions(self._watched)
        if len(before.counters) != len(self._watched):
            self._steps, self._sums = 0, []
            count = len(self._parameters)
            self._untrained = {i for i in self._untrained if i < count} | {*range(count, len(self._watched))}
            self._constant = set(self._untrained)
        elif self._constant:
            self._constant -= self._versions.differing(before)
        self._steps += 1
        self._checked = self._steps <= CHECKED_STEPS or budget.trained_ns >= self._due_ns
        if self._checked:
            self._take_sums()
        else:
            for i in self._untrained - self._constant - self.moving:  # such as an average, which may move at any time
                self._sums[i] = checksum(self._watched[i])
        self._take_copies()

    def take_settings(self) -> None:
        """Only training modes and hyperparameters are put back until the next `take`."""
        self._point, self._forgotten = _Point(self._cache, self._optimizers), False

    def _take_buffers(self) -> None:
        by_layer = self._cache.buffers()
        self._buffers.update(by_layer)
        self._point.buffers, self._point.small_buffers = list(zip(by_layer, map(dict, by_layer))), self._buffers.copies()

    def _take_copies(self) -> None:
        point = self._point
        point.copies = [(self._watched[i], self._watched[i].clone()) for i in self.moving if i < len(self._watched)]
        point.extra_states = [(layer, copy.deepcopy(layer.get_extra_state())) for layer in self._extras]

    @torch.no_grad()
    def take_after_tail(self) -> bool:
        """The tail of a step has ended. Returns whether `undo_tail` can put back all changes of the tail."""
        summed = range(len(self._watched)) if self._checked else self._untrained - self._constant
        if summed or self._has_sample_changed():
            self.moving |= self._changed(summed)
            versions = _versions(self._watched)
        else:
            versions = self._versions  # so that `put_back` finds the changes that the sample has missed
        if not self._has_copies():
            self.take()
            return False
        self._versions, self._before_tail = versions, self._point
        self.take_settings()
        self._take_buffers()
        self._take_copies()
        return True

    def undo_tail(self) -> None:
        """After `put_back`: rolls back further, to the commit."""
        if self._before_tail:
            self._point, self._before_tail = self._before_tail, None
            self._point.put_back()
            self._point.drop_tensors()

    def put_back_tensors(self) -> None:
        """The step ends without an update, so the writes of its forward pass, such as running means, do not count either."""
        self._point.put_back_tensors()

    def put_back_settings(self) -> None:
        """Once more after `put_back`: a new scheduler overwrites the learning rate of an optimizer that is used again."""
        self._point.put_back_settings()

    @torch.no_grad()
    def guard(self) -> None:
        """From now on until the next `take`, writes through `.data` are noticed too."""
        if self._watched and not self._checked:
            self.moving |= self._changed(self._untrained - self._constant)
            self._take_sums()
            self._checked = True

    def is_untouched(self) -> bool:
        """Whether the version counters show no change since `take` to a tensor that has no copy."""
        return not self._changed(()) and self._has_copies()

    def _has_copies(self) -> bool:
        copied = {id(tensor) for tensor, _ in self._point.copies} if self.moving else set()
        return all(id(self._watched[i]) in copied for i in self.moving if i < len(self._watched))

    @charged(CHECKS)
    def _take_sums(self) -> None:
        began = time.monotonic_ns()
        before, self._sums = self._sums, [checksum(tensor) for tensor in self._watched]
        if before:
            self._constant -= _differing({i: (before[i], self._sums[i]) for i in self._constant})
        if torch.cuda.is_initialized():
            torch.cuda.current_stream().synchronize()
        self._due_ns = budget.due_ns(3 * (time.monotonic_ns() - began), CHECKSUM_SHARE)  # the tail and the update compare them

    def learn(self, may_undo: bool = False) -> None:
        """The update is about to begin: tensors that have changed by now are copied in later steps.

        may_undo: `update_undone` may follow"""
        if self._checked:
            self.moving |= self._changed(range(len(self._watched)))
            # Adds the tensors that were written with the same values, which later steps could not tell from a change.
            self.moving |= _positions(_versions(self._watched).counters, self._versions.counters)
        elif may_undo or self._has_sample_changed():
            self.moving |= self._changed(())

    def _has_sample_changed(self) -> bool:
        """Each call compares other tensors, from all over the model. An odd stride gives every tensor to both of a step's calls."""
        self._turn, stride = self._turn + 1, len(self._watched) // SAMPLED | 1
        part = slice(self._turn % stride, None, stride)
        return _versions(self._watched[part]) != (self._versions.counters[part], self._versions.addresses[part])

    def steady(self) -> list[torch.Tensor]:
        """The parameters that have not been seen to change before an update."""
        return [parameter for i, parameter in enumerate(self._parameters) if i not in self.moving]

    def update_undone(self) -> None:
        """All tensors have the values again that `learn` saw."""
        self._versions = _versions(self._watched)

    def _changed(self, summed: Any) -> set[int]:
        """The positions of the changed tensors, among those that have no copy.

        summed: positions whose checksums are up to date"""
        with_sums = {i for i in summed if i < len(self._watched) and i not in self.moving and self._sums[i] is not None}
        written = _versions(self._watched).differing(self._versions) - self.moving - with_sums
        return written | self._compare_sums(with_sums) if with_sums else written

    @charged(CHECKS)
    def _compare_sums(self, positions: set[int]) -> set[int]:
        return _differing({i: (self._sums[i], checksum(self._watched[i])) for i in positions})

    @torch.no_grad()
    def put_back(self) -> bool:
        """Returns whether the state is as it was when the step began, which it is not if a tensor without a copy has changed."""
        self.moving |= self._changed(range(len(self._watched)) if self._checked else self._untrained)
        clean = self._has_copies()
        if not self._forgotten:
            self._point.put_back()
        self.forget()
        return clean

    def forget(self) -> None:
        """Nothing is put back until the next `take`."""
        self._watched, self._buffers, self._forgotten = [], BufferGroups(), True
        self._point.drop_tensors()


class NoRollback(Rollback):
    """For a PyTorch that lacks the private names of `Rollback`. It keeps only the buffers, for a step whose update is dropped, so
    the state is sound only between two steps."""

    def __init__(self, modules: list[torch.nn.Module], optimizers: list[torch.optim.Optimizer]) -> None:
        super().__init__(modules, optimizers)
        self._named: list[tuple[torch.nn.Module, str, torch.Tensor]] = []
        self._is_open = False  # a step has computed, and is not committed

    @torch.no_grad()
    def take(self) -> None:
        self.take_settings()
        self._named = [(layer, name, buffer) for layer in self._layers for name, buffer in layer.named_buffers(recurse=False)]
        self._point.copies = [(buffer, buffer.clone()) for _, _, buffer in self._named if has_size(buffer)]
        self._point.extra_states = [(layer, copy.deepcopy(layer.get_extra_state())) for layer in self._extras]
        self._is_open = False

    def take_after_tail(self) -> bool:
        self.take()
        return False

    def put_back_tensors(self) -> None:
        for layer, name, buffer in self._named:
            setattr(layer, name, buffer)
        super().put_back_tensors()

    def learn(self, may_undo: bool = False) -> None:
        self._is_open = True

    def put_back(self) -> bool:
        return not self._is_open


def _is_plain(tensor: torch.Tensor) -> bool:
    return type(tensor) in (torch.Tensor, torch.nn.Parameter) and is_dense(tensor)


def _stored(parameters: list[Any]) -> list[Any]:
    """As `stored` of each, without a call for each."""
    try:
        return list(map(attrgetter("_local_tensor"), parameters))
    except AttributeError:
        return list(map(stored, parameters))


class _Versions(NamedTuple):
    """As `_version` of each tensor."""

    counters: list[int]
    addresses: list[int]

    def differing(self, other: _Versions) -> set[int]:
        return _positions(self.counters, other.counters) | _positions(self.addresses, other.addresses)


def _positions(ones: list[int], others: list[int]) -> set[int]:
    """The positions at which the lists differ."""
    return set() if ones == others else set(itertools.compress(itertools.count(), map(ne, ones, others)))


def _versions(tensors: list[torch.Tensor]) -> _Versions:
    try:
        return _Versions(list(map(attrgetter("_version"), tensors)), list(map(torch.Tensor.data_ptr, tensors)))
    except (RuntimeError, ValueError):
        return _Versions(*map(list, zip(*map(_version, tensors))))


def _version(tensor: torch.Tensor) -> tuple[int, int]:
    """Changes with each write in place, and when `.data` is assigned."""
    counter = address = 0
    with contextlib.suppress(RuntimeError, ValueError):  # made in inference mode, or not yet materialized
        counter = tensor._version
    with contextlib.suppress(RuntimeError, ValueError):  # sparse
        address = tensor.data_ptr()
    return counter, address


def checksum(tensor: torch.Tensor) -> torch.Tensor | None:
    integers = as_integers(tensor)
    return None if integers is None else integers.sum(dtype=integers.dtype)


def as_integers(tensor: torch.Tensor) -> torch.Tensor | None:
    """The tensor's bits, in the same memory unless the tensor is a conjugated or negated view; None if they cannot be read."""
    integers = _INTEGERS.get(tensor.element_size()) if _is_plain(tensor) else None
    if integers is None or (tensor.numel() and not tensor.data_ptr()):  # FSDP frees the storage of some tensors
        return None
    return resolved(tensor).detach().view(integers)


def _differing(pairs: dict[int, tuple[Any, Any]]) -> set[int]:
    """The keys of the checksums that differ. Waits once for each device and type."""
    complete = {key: pair for key, pair in pairs.items() if pair[0] is not None and pair[1] is not None}
    alike: dict[Any, list[int]] = {}
    for key, (one, other) in complete.items():
        alike.setdefault((one.dtype, other.dtype, one.device, other.device), []).append(key)
    differing_keys: set[int] = set()
    for (dtype, other_dtype, _, device), keys in alike.items():
        ones, others = (torch.stack([complete[key][side] for key in keys]) for side in (0, 1))
        differing_keys.update(keys if dtype != other_dtype else itertools.compress(keys, (ones.to(device) != others).tolist()))
    return differing_keys
