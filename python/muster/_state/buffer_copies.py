"""Copies a model's small buffers in each step. A ResNet has hundreds, so those of one kind are joined by one kernel."""

from __future__ import annotations

import functools
import itertools
from collections.abc import Iterator
from operator import attrgetter, is_not, methodcaller
from typing import Any, NamedTuple

import torch

from .._overhead.identities import are_same

SMALL_BYTES = 1 << 20
JOINED_DTYPES = (torch.float32, torch.int64)  # autocast on a CPU refuses to join a half type other than its own


class _Group(NamedTuple):
    """Vectors, or scalars, or one tensor of any kind."""

    tensors: list[torch.Tensor]
    sizes: list[int]
    has_scalars: bool = False

    def joined(self) -> torch.Tensor:
        if len(self.tensors) == 1:
            return self.tensors[0].clone()
        return torch.stack(self.tensors) if self.has_scalars else torch.cat(self.tensors)

    def split(self, joined: torch.Tensor) -> Any:
        if len(self.tensors) == 1:
            return [joined]
        return map(torch.clone, joined.unbind() if self.has_scalars else joined.split(self.sizes))


class BufferCopies(NamedTuple):
    """The values of the small buffers at one time."""

    groups: list[_Group]
    joined: list[torch.Tensor]

    def pairs(self) -> Iterator[tuple[torch.Tensor, torch.Tensor]]:
        """Each buffer with its former value."""
        for group, joined in zip(self.groups, self.joined):
            yield from zip(group.tensors, group.split(joined))


class BufferGroups:
    """large: the buffers that are not copied"""

    def __init__(self) -> None:
        self.large: list[torch.Tensor] = []
        self._buffers: list[torch.Tensor] = []
        self._layouts: Any = None
        self._groups: list[_Group] = []

    def update(self, by_layer: list[dict[str, Any]]) -> None:
        """A script may replace a buffer, or give it another size, type or device."""
        buffers = list(filter(functools.partial(is_not, None), itertools.chain.from_iterable(map(methodcaller("values"), by_layer))))
        layouts = list(map(attrgetter("ndim", "dtype", "device"), buffers)), list(map(methodcaller("numel"), buffers))
        if layouts == self._layouts and are_same(buffers, self._buffers):
            return
        self._buffers, self._layouts, self._groups, self.large = buffers, layouts, [], []
        alike: dict[Any, _Group] = {}
        for buffer, kind, size in zip(buffers, *layouts):
            if size * buffer.element_size() > SMALL_BYTES:
                self.large.append(buffer)
            elif kind[0] < 2 and kind[1] in JOINED_DTYPES and type(buffer) is torch.Tensor and buffer.layout == torch.strided:
                group = alike.get(kind) or alike.setdefault(kind, _Group([], [], not kind[0]))
                group.tensors.append(buffer)
                group.sizes.append(size)
            else:
                self._groups.append(_Group([buffer], [size]))
        self._groups += alike.values()

    def copies(self) -> BufferCopies:
        """Returns copies of the buffers as the last `update` has found them."""
        return BufferCopies(self._groups, [group.joined() for group in self._groups])
