"""Brings what `torch.compile` has cached to the processes that start later, so that a new node does not compile from nothing.

PyTorch packs Inductor's graphs with their Triton kernels, the results of autotuning and AOTAutograd's graphs into one blob.
Its keys name the device, so a process gets the blobs of ranks that have its GPU's number. The blobs hold pickles and code,
and are loaded only with a valid MAC.
"""

from __future__ import annotations

import contextlib
import hashlib
import os
import pickle
import shutil
import sys
import time
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from . import signing
from .completion import AbortedError, ended
from .spread import gather, spread_object

VARIANTS_MAX = 4  # for one device: the stages of a pipeline differ, but so may all ranks of a large job
ROOM_FACTOR = 32  # of free shared memory over a file, since all ranks of a host write one, and snapshots come first
POLL_SECONDS = 0.002

# The answers of all ranks are summed in one counter of the store.
COUNTER = "muster/compile-caches"
PRESENT, HAS, LACKS = 1, 1 << 20, 1 << 40


class Cache(NamedTuple):
    """digest: of the keys, so that ranks which have compiled the same send it once
    blobs: oldest first. A later blob repeats the earlier entries, but PyTorch loads only the newest of each kind from it
    """

    digest: str = ""
    blobs: tuple[bytes, ...] = ()


class Holding(NamedTuple):
    """What a rank tells the others. Without a digest it has nothing."""

    device: str
    digest: str


def sources(holdings: Sequence[Holding]) -> list[int]:
    """The ranks that send their cache. Pure."""
    variants: dict[str, dict[str, int]] = {each.device: {} for each in holdings if not each.digest}
    for rank, (device, digest) in enumerate(holdings):
        if digest and device in variants and len(variants[device]) < VARIANTS_MAX:
            variants[device].setdefault(digest, rank)
    return sorted(rank for ranks in variants.values() for rank in ranks.values())


class CompileCaches:
    """The compile caches of one process. A cache that is lost on the way only costs time.

    folder: shared by the processes of this host
    say: shows a line to the user
    """

    def __init__(self, folder: str, say: Callable[[str], None]) -> None:
        self._folder, self._say = Path(folder), say
        self._node = os.environ.get("MUSTER_WORKER", "").rpartition("/")[0]
        self._own = self._given = Cache()  # the second is passed on until this process has compiled
        self._unloaded: list[bytes] = []
        self._file: Path | None = None

    def announce(self, store: Any, form: dict[str, Any]) -> None:
        """Called by all ranks, before they make their group."""
        slot = form["localRank"] if form.get("device") is None else form["device"]
        self._file = self._folder / f"compiled-{self._node}-{slot}"
        self._collect()
        if not self._held().blobs:
            self._inherit(self._file)
        store.add(COUNTER, PRESENT + (HAS if self._held().blobs else LACKS))

    def exchange(self, store: Any, device: torch.device) -> None:
        """Called by all ranks in their new group. It makes no collective unless one has a cache and another has none."""
        while (total := store.add(COUNTER, 0)) % HAS < dist.get_world_size():
            if reason := ended():
                raise AbortedError(reason)
            time.sleep(POLL_SECONDS)
        if total < LACKS or total % LACKS < HAS:
            return
        own = Holding(str(device), self._held().digest)
        holdings = gather(own)
        for source in sources(holdings):
            cache = spread_object(self._held(), source)
            if not own.digest and holdings[source].device == own.device:
                self._take(cache)

    def load(self) -> None:
        """As late as possible before the compilation, because a script may choose the cache's folder."""
        blobs, self._unloaded = self._unloaded, []
        if not blobs:
            return
        try:
            loaded = all([torch.compiler.load_cache_artifacts(blob) for blob in blobs])  # noqa: C419 - each of them is to be loaded
            problem = None if loaded else "PyTorch cannot read it"
        except Exception as error:  # noqa: BLE001 - a full disk, or another release of PyTorch
            problem = repr(error)
        if problem:
            self._say(f"a new process compiles again, because the other ranks' compile cache was not loaded: {problem}")

    def bequeath(self) -> None:
        """This process is replaced, and so may all others be. Its successor passes the cache on to new nodes; any thread."""
        self._collect()
        if self._file and self._held().blobs:
            signed, draft = signing.sign(pickle.dumps(self._held())), self._file.with_name(f"{self._file.name}.{os.getpid()}")
            with contextlib.suppress(OSError):
                if shutil.disk_usage(self._folder).free > ROOM_FACTOR * len(signed):
                    try:
                        draft.write_bytes(signed)
                        draft.replace(self._file)
                    finally:
                        draft.unlink(missing_ok=True)

    def _held(self) -> Cache:
        return self._own if self._own.blobs else self._given

    def _take(self, cache: Cache) -> None:
        self._given = self._given if self._given.blobs else cache
        self._unloaded += cache.blobs

    def _inherit(self, file: Path) -> None:
        try:
            signed = file.read_bytes()
            file.unlink()
            self._take(pickle.loads(signing.verify(signed)))
        except OSError:
            pass  # it has no predecessor, or that has compiled nothing
        except signing.AuthenticationError:
            self._say(f"the compile cache {file} is ignored, because it is not signed with this run's key")

    def _collect(self) -> None:
        save = getattr(getattr(torch, "compiler", None), "save_cache_artifacts", None)  # from PyTorch 2.7 on
        if save is None or "torch._dynamo" not in sys.modules:  # a script that compiles has imported it, which takes seconds
            return
        try:
            blob, info = save() or (b"", None)
        except Exception as error:  # noqa: BLE001 - the step thread may be compiling meanwhile
            self._say(f"a new node will compile again, because PyTorch has not packed its compile cache: {error!r}")
            return
        if info and blob not in self._own.blobs[-1:]:
            keys = sorted(repr(item) for item in vars(info).get("artifacts", vars(info)).items())  # a field for each kind in 2.7
            self._own, self._given = Cache(hashlib.sha256(repr(keys).encode()).hexdigest(), (*self._own.blobs, blob)), Cache()
