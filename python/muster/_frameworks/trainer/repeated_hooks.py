"""Undoes what a callback does to the restored state when a recovery repeats `on_epoch_begin`.

A new process needs that event for what it sets up, but the restored weights already have its changes, such as a new head.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch

from ..._checks.digests import checksum
from ..._state.plain import deep_copy
from ..._state.rollback import as_integers
from ..._state.updates import parameters_of
from ..._tensors.memory import size_of
from ..._tensors.parts import stored

HOST_BYTES_MAX = 1 << 30  # of each rank, for the copies of tensors that are not trained


@contextlib.contextmanager
def undone(restored: Mapping[str, Any], cannot_undo: Callable[[], None]) -> Iterator[None]:
    """restored: as from `objects.with_tensors`
    cannot_undo: called if a tensor without a copy has changed"""
    optimizer, scheduler = restored["optimizer"], restored["scheduler"]
    layers = [layer for each in restored.values() if isinstance(each, torch.nn.Module) for layer in each.modules()]
    state, groups, schedule = optimizer.state, list(optimizer.param_groups), deep_copy(scheduler.state_dict())
    tables = [*groups, state, *(each for each in state.values() if isinstance(each, dict))]
    entries, buffers = [dict(table) for table in tables], [_saved_buffers(layer) for layer in layers]
    values = [each for layer in layers for each in layer.parameters(recurse=False)]
    values += [each for table in (*buffers, *entries) for each in table.values()]
    tensors = list({id(each): each for each in values if torch.is_tensor(each)}.values())
    sums, copies = _checksums(tensors), _copies(tensors, optimizer)
    try:
        yield
    finally:
        scheduler.load_state_dict(schedule)
        optimizer.state, optimizer.param_groups[:] = state, groups
        for table, before in zip(tables, entries):
            table.clear()
            table.update(before)
        for layer, before in zip(layers, buffers):
            layer._buffers.update(before)
        changed = [at for at, now in enumerate(_checksums(tensors)) if now != sums[at]]
        lost = [at for at in changed if not _put_back(tensors[at], copies.get(at))]
        if lost:
            cannot_undo()


def _saved_buffers(layer: torch.nn.Module) -> dict[str, Any]:
    """Any other buffer may be part of what the hook sets up."""
    return {name: each for name, each in layer.named_buffers(recurse=False) if name not in layer._non_persistent_buffers_set}


def _copies(tensors: list[torch.Tensor], optimizer: torch.optim.Optimizer) -> dict[int, torch.Tensor]:
    """By position. A trained parameter is copied on its device, where its gradient takes no room yet."""
    trained = {id(each) for each in parameters_of(optimizer) if each.requires_grad}
    copies, room = {}, HOST_BYTES_MAX
    for at, tensor in enumerate(tensors):
        bits = as_integers(stored(tensor))
        if bits is not None and id(tensor) in trained:
            copies[at] = bits.clone()
        elif bits is not None and size_of(bits) <= room:
            copies[at], room = bits.to("cpu", copy=True), room - size_of(bits)
    return copies


def _put_back(tensor: torch.Tensor, copy: torch.Tensor | None) -> bool:
    bits = as_integers(stored(tensor))
    if bits is None or copy is None or (bits.shape, bits.dtype) != (copy.shape, copy.dtype):
        return False
    bits.copy_(copy)
    return True


def _checksums(tensors: list[torch.Tensor]) -> list[int | None]:
    """No version counter shows a write through `.data`."""
    sums = [checksum(stored(each)) for each in tensors]
    return [None if each is None else int(each) for each in sums]
