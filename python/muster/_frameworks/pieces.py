"""Saves each rank's pieces of sharded tensors as they are stored in memory, and fills the pieces of the same or of another sharding.

A save copies nothing, and only the first one runs a collective. Replicas divide their common pieces among them.
"""

from __future__ import annotations

import collections
import itertools
import math
from collections.abc import Collection, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, Tuple

import torch
import torch.distributed as dist

from .._groups.spread import fingerprint
from .._groups.transfer import there
from .._snapshots.capture import alone
from .._tensors.tensors import as_bytes

Box = Tuple[Any, Tuple[int, ...], Tuple[int, ...]]  # the name of a whole tensor, and the offset and shape of a piece within it


class Pieces:
    """All ranks call its methods together.

    groups: process groups whose ranks are replicas for each box that all of them have
    place: distinguishes the ranks that differ in more than their data, at any number of replicas
    """

    def __init__(self, groups: Sequence[Any], place: Any) -> None:
        self._groups, self._place = [each for each in groups if each is not None and each.size() > 1], place
        self._writers: dict[Box, tuple[int, int]] | None = None  # the number of a group, and a rank within it

    def save(self, tensors: Mapping[Box, torch.Tensor], rest: Any, folder: Path) -> None:
        """rest: this rank's other state"""
        if self._writers is None:
            self._writers = self._divide(tensors)
        writers = {box: self._writers[box] for box in tensors if box in self._writers}
        written = {box: alone(as_bytes(each)) for box, each in tensors.items() if box not in writers or self._is_here(writers[box])}
        types = {box: each.dtype for box, each in tensors.items()}
        saved = {"place": self._place, "types": types, "writers": writers, "bytes": written, "rest": rest}
        torch.save(saved, folder / _file_of(dist.get_rank()))

    def _is_here(self, writer: tuple[int, int]) -> bool:
        return bool(self._groups[writer[0]].rank() == writer[1])

    def _divide(self, tensors: Mapping[Box, torch.Tensor]) -> dict[Box, tuple[int, int]]:
        writers: dict[Box, tuple[int, int]] = {}
        for number, group in enumerate(self._groups):
            open_boxes = {fingerprint(box)[:8]: box for box in tensors if box not in writers}
            gathered: list[Any] = [None] * group.size()
            dist.all_gather_object(gathered, b"".join(open_boxes), group=group)
            common = set(open_boxes).intersection(*({each[at : at + 8] for at in range(0, len(each), 8)} for each in set(gathered)))
            burdens = [0] * group.size()
            for mark in sorted(common, key=lambda mark: (-tensors[open_boxes[mark]].nbytes, mark)):
                writer = burdens.index(min(burdens))
                writers[open_boxes[mark]] = number, writer
                burdens[writer] += tensors[open_boxes[mark]].nbytes
        return writers

    @torch.no_grad()
    def load(self, tensors: Mapping[Box, torch.Tensor], folder: Path, optional: Collection[Box] = ()) -> Any:
        """Fills the tensors, so the device needs no room for a second copy. Returns the `rest` of this rank, or of a former rank
        with the same `place`; the tensors in `rest` are mapped from the file.

        optional: frozen tensors, which the script may have added"""
        files = _files(folder)
        if len(files) != dist.get_world_size():
            return self._reshard(tensors, map(_read, files))
        saved = _read(files[dist.get_rank()])
        saved_names = {box[0] for box in saved["types"]}
        tensors = {box: each for box, each in tensors.items() if box[0] in saved_names or box not in optional}
        for box in {**saved["types"], **tensors}:
            if box not in tensors or saved["types"].get(box) != tensors[box].dtype:
                state = "is new or of another type" if box in tensors else "is gone"
                raise RuntimeError(f"the model or its sharding has changed: the shard {list(box[2])} of {box[0]} {state}")
        for box in saved["bytes"]:
            tensors[box].copy_(_tensor_of(saved, box).view(tensors[box].shape))
        for box, writer in sorted(saved["writers"].items(), key=lambda item: (item[1], repr(item[0]))):
            group, staged = self._groups[writer[0]], tensors[box].to(there()).contiguous()
            dist.broadcast(staged.view(-1).view(torch.uint8), dist.get_global_rank(group, writer[1]), group)
            tensors[box].copy_(staged)
        return saved["rest"]

    def _reshard(self, tensors: Mapping[Box, torch.Tensor], files: Iterator[Any]) -> Any:
        wanted: dict[Any, list[Box]] = collections.defaultdict(list)
        for box in tensors:
            wanted[box[0]].append(box)
        lacking = {box: math.prod(box[2]) for box in tensors}
        seen: set[Box] = set()
        rest_of_place: list[Any] = []
        for saved in files:
            rest_of_place += [saved["rest"]] if saved["place"] == self._place and not rest_of_place else []
            for former in saved["bytes"].keys() - seen:
                seen.add(former)
                for box in wanted.get(former[0], ()):
                    lacking[box] -= _copy_overlap(_tensor_of(saved, former), former, tensors[box], box)
        name = next((box[0] for box, count in lacking.items() if count), None if rest_of_place else "this rank's stage")
        if name is not None:
            raise RuntimeError(f"the model has changed: the snapshot does not have all of {name}")
        return rest_of_place[0]


def frozen_boxes(tensors: Mapping[Box, torch.Tensor]) -> set[Box]:
    return {box for box, each in tensors.items() if isinstance(each, torch.nn.Parameter) and not each.requires_grad}


def is_resized(folder: Path) -> bool:
    return len(_files(folder)) != dist.get_world_size()


def rests(folder: Path) -> Iterator[Any]:
    """What each former rank saved in addition to its pieces. Readable only after the world size has changed."""
    return (_read(each)["rest"] for each in _files(folder))


def _files(folder: Path) -> list[Path]:
    return list(itertools.takewhile(Path.exists, (folder / _file_of(each) for each in itertools.count())))


def _file_of(rank: int) -> str:
    return f"rank-{rank}.pt"


def _read(file: Path) -> Any:
    return torch.load(file, map_location="cpu", weights_only=False, mmap=True)


def _tensor_of(saved: Any, box: Box) -> torch.Tensor:
    content, dtype = saved["bytes"][box], saved["types"][box]
    return content.view(dtype).view(box[2]) if content.numel() else torch.empty(box[2], dtype=dtype)


def _copy_overlap(source: torch.Tensor, former: Box, target: torch.Tensor, box: Box) -> int:
    """Returns the number of elements."""
    starts = list(map(max, former[1], box[1]))
    ends = [min(at + size, other + extent) for at, size, other, extent in zip(*former[1:], *box[1:])]
    if any(end <= start for start, end in zip(starts, ends)):
        return 0

    def within(offset: tuple[int, ...]) -> tuple[slice, ...]:
        return tuple(slice(start - at, end - at) for start, end, at in zip(starts, ends, offset))

    target[(None,) * (len(box[2]) - target.dim())][within(box[1])].copy_(source[within(former[1])])
    return math.prod(end - start for start, end in zip(starts, ends))
