"""Presents a snapshot as a folder on each host, from which the framework loads as from any checkpoint.

The files that only their own rank reads, which are most of the state, stay in that rank's memory, where `torch.load` finds them.
Any other reader finds only zeros there, which no format accepts.
"""

from __future__ import annotations

import collections
import ctypes
import importlib
import mmap
import os
import re
import shutil
from collections.abc import Callable
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .._groups.spread import gather
from .._groups.transfer import there
from .._patching import Patches
from .._tensors.memory import view_of
from . import memory_file

CHUNK_BYTES = 16 << 20

# Files that only their own rank reads whole. DeepSpeed insists that the other ranks' files exist.
OF_ONE_RANK = r"zero_pp_rank_\d+.*optim_states\.pt$|rng_state_\d+\.pth$|^muster/|\.distcp$|(^|/)rank-\d+($|[./])"
WITHOUT_MODEL_PARALLELISM = r"|zero_pp_rank_\d+_mp_rank_00_model_states\.pt$"
# The files among those that are read with `torch.load`.
LOADED = r"zero_pp_rank_\d+.*optim_states\.pt$|^muster/shards-\d+\.pt$|(^|/)rank-\d+\.pt$"


class Range(NamedTuple):
    name: str
    offset: int
    length: int


class Folder:
    """All ranks make and remove the folder together.

    files: this rank's files; the constructor empties the dict
    leads: this is the first of the ranks that share the folder
    """

    def __init__(self, path: Path, files: dict[str, torch.Tensor]) -> None:
        self.path, self._patches = path, Patches()
        self._rank = dist.get_rank() if dist.is_initialized() else 0
        place = os.environ.get("GROUP_RANK"), str(path)
        listed = gather((place, {name: len(content) for name, content in files.items()}))
        neighbors = [rank for rank, (other, _) in enumerate(listed) if other == place]
        self.leads = neighbors[0] == self._rank
        self._holders = {name: rank for rank, (_, sizes) in reversed(list(enumerate(listed))) for name in sizes}
        self._writers = {name: rank for rank in reversed(neighbors) for name in listed[rank][1]}
        sizes = {name: listed[rank][1][name] for name, rank in self._holders.items()}
        if self.leads:
            self._lay_out(sizes)
        gather(None)
        self._in_memory = {name: files.pop(name) for name in _one_of_each_rank([list(each) for _, each in listed]).intersection(files)}
        self._patches.wrap(torch, "load", self._load)
        while files:
            name, content = files.popitem()
            if self._writers[name] == self._rank:
                self._move(name, content)
        private = OF_ONE_RANK + ("" if any("mp_rank_01" in name for name in sizes) else WITHOUT_MODEL_PARALLELISM)
        self._fetch([Range(name, 0, size) for name, size in sizes.items() if self.leads and not re.search(private, name)])
        if len(neighbors) < len(listed) and any(name.endswith(".distcp") for name in sizes):
            self._patches.wrap(importlib.import_module("torch.distributed.checkpoint").FileSystemReader, "read_data", self._read_data)

    def is_in_memory(self, name: str) -> bool:
        return name in self._in_memory

    def _load(self, plain: Callable[..., Any], f: Any, *more: Any, **named: Any) -> Any:
        name = os.path.relpath(f, self.path) if isinstance(f, (str, os.PathLike)) else None
        return memory_file.load(self._in_memory[name], plain, *more, **named) if name in self._in_memory else plain(f, *more, **named)

    def _lay_out(self, sizes: dict[str, int]) -> None:
        shutil.rmtree(self.path, ignore_errors=True)
        for name, size in sizes.items():
            if os.path.isabs(name) or ".." in Path(name).parts:
                raise ValueError(f"the checkpoint names a file outside its folder: {name!r}")
            (self.path / name).parent.mkdir(parents=True, exist_ok=True)
            with open(self.path / name, "wb") as file:
                file.truncate(size)

    def _move(self, name: str, content: torch.Tensor) -> None:
        """Frees the pages of each chunk that it has written, so that the host needs room for only one copy."""
        advise = ctypes.CDLL(None).madvise
        for offset in range(0, len(content), CHUNK_BYTES):
            chunk = content[offset : offset + CHUNK_BYTES]
            self._write(name, offset, chunk)
            lead = -chunk.data_ptr() % mmap.PAGESIZE
            pages = max(0, len(chunk) - lead) // mmap.PAGESIZE
            for advice in (mmap.MADV_REMOVE, mmap.MADV_DONTNEED):  # for a mapped file, and for private memory
                advise(ctypes.c_void_p(chunk.data_ptr() + lead), ctypes.c_size_t(pages * mmap.PAGESIZE), advice)

    def _write(self, name: str, offset: int, content: torch.Tensor) -> None:
        with open(self.path / name, "r+b") as file:
            file.seek(offset)
            file.write(view_of(content))

    def fetch(self, names: list[str]) -> None:
        """Called by all ranks, each with the files of other ranks that it will read. Tensors that a rank has loaded from such
        a file of its own are invalid afterwards."""
        for name in set().union(*gather(names)).intersection(self._in_memory):
            self._move(name, self._in_memory.pop(name))
        self._fetch([Range(name, 0, (self.path / name).stat().st_size) for name in names])

    def _fetch(self, ranges: list[Range]) -> None:
        """Called by all ranks. Fills these ranges of the files that are on other hosts."""
        wanted = {each for each in ranges if each.name not in self._writers}
        for each in sorted(set().union(*gather(sorted(wanted)))):
            holder, end = self._holders[each.name], each.offset + each.length
            for offset in range(each.offset, end, CHUNK_BYTES):
                chunk = torch.empty(min(CHUNK_BYTES, end - offset), dtype=torch.uint8, device="cpu")
                if holder == self._rank:
                    with open(self.path / each.name, "rb") as file:
                        file.seek(offset)
                        file.readinto(view_of(chunk))
                chunk = chunk.to(there())
                dist.broadcast(chunk, holder)
                if each in wanted:
                    self._write(each.name, offset, chunk.cpu())
        gather(None)

    def _read_data(self, plain: Callable[..., Any], reader: Any, plan: Any, planner: Any) -> Any:
        """A distributed checkpoint has each replicated value in the file of one rank only."""
        if self.path in Path(reader.path).parents:
            within, places = Path(reader.path).relative_to(self.path), (reader.storage_data[item.storage_index] for item in plan.items)
            self._fetch([Range(str(within / place.relative_path), place.offset, place.length) for place in places])
        return plain(reader, plan, planner)

    def remove(self) -> None:
        self._patches.close()
        self._in_memory = {}
        gather(None)
        if self.leads:
            shutil.rmtree(self.path, ignore_errors=True)


def _one_of_each_rank(names: list[list[str]]) -> set[str]:
    """The files of those kinds of which each rank has exactly one. Other kinds, and those of another world size, have several readers.

    names: the file names, by rank"""
    kinds: dict[str, list[tuple[int, str]]] = collections.defaultdict(list)
    for rank, name in ((rank, name) for rank, own in enumerate(names) for name in own if re.search(LOADED, name)):
        kinds[re.sub(r"\d+", "", name)].append((rank, name))
    even = [dict(found) for found in kinds.values() if len(found) == len(names)]
    return {name for by_rank in even if len(set(by_rank.values())) == len(names) for name in by_rank.values()}
