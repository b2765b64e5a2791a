"""PyTorch process groups that can be left: a generation's group is taken down while peers are
dead or silent, and the next group is made in the same process."""

from __future__ import annotations

import contextlib
import gc
import os
import sys
import threading
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed as dist

from .._agent import nccl, nccl2, pending
from . import completion, connecting, rank_prefix, store_client
from .graphs import GRAPHS
from .sockets import Sockets

LOOK_SECONDS = 0.05


class ProcessGroup:
    """The default group of one generation, with the subgroups and meshes that the script adds.

    folder: shared by the ranks of this host
    """

    def __init__(self, form: dict[str, Any], backend: str, folder: str | None = None) -> None:
        self.form = form
        self.life = completion.Life(folder and os.path.join(folder, f"ended-{form['generation']}"))
        self._aborts = nccl.Aborts()
        self._backend = backend
        self._sockets = Sockets()
        self._cutting = threading.Lock()
        self._unwound = threading.Event()
        self._left = threading.Event()
        self._was_cut = False
        self._store: Any = None
        self._joins = 0  # a script may destroy its group and make another

    def store(self, connect: Callable[..., Any] = store_client.connect) -> Any:
        """The store at which the ranks meet; available before they join too."""
        if self._store is None:
            self._store = connect(self.form, self._sockets)
        return self._store

    @property
    def store_endpoint(self) -> Any:
        """The store's host and port, once the store has been reached."""
        return self._sockets.store

    def join(self, connect: Callable[..., Any] = store_client.connect, backend: str | None = None, **options: Any) -> None:
        """Makes the default group. Raises an error if the group is cut meanwhile.

        connect: returns the store at which the ranks meet
        options: of `init_process_group`"""
        rank, size = self.form["rank"], self.form["worldSize"]
        completion.follow(self.life)
        store = dist.PrefixStore(f"join{self._joins}", self.store(connect)) if self._joins else self.store(connect)
        self._joins += 1
        backend = backend or self._backend
        torch.cuda.empty_cache()  # NCCL allocates outside that cache, which the former group's steps have filled
        if nccl2.can_defer(backend):
            options.update(pg_options=nccl2.deferred(options.get("pg_options")), device_id=nccl2.current_device())
        with rank_prefix.once():
            dist.init_process_group(backend, store=store, rank=rank, world_size=size, **options)
        connecting.begin(self.life)

    @property
    def was_joined(self) -> bool:
        """Whether `join` has been called."""
        return self._joins > 0

    def was_left(self) -> bool:
        """Whether this process has left the group."""
        return self._left.is_set()

    def fails(self) -> bool:
        """Waits until the group ends (True) or the step thread has unwound (False); any thread."""
        while not self._unwound.wait(LOOK_SECONDS):
            with self._cutting:
                if not self._unwound.is_set() and self.life.ended():
                    return True
        return False

    def keep_cut(self, is_stuck: Callable[[], bool] = lambda: False) -> None:
        """Cuts the group repeatedly, since a connection or a subgroup may still be in the making. Returns once the step
        thread has left the group, or never will; any thread.

        is_stuck: polled; whether the step thread will never leave"""
        seconds = 0.0
        while not self._left.wait(seconds) and not is_stuck():
            with self._cutting:  # a step thread that has left may be making the next group
                if not self._unwound.is_set():
                    self.cut()
            seconds = LOOK_SECONDS

    def cut(self) -> None:
        """Makes every wait for a peer in this generation's groups fail now; any thread."""
        self.life.end("the group has ended")
        self._sockets.cut()
        if self._was_cut:  # and a thread is still in the group
            self._sockets.answer(self.form["worldSize"])
        self._was_cut = True
        self._aborts.start(nccl2.interrupt)

    def leave(self) -> None:
        """Takes the group down, after the step thread has unwound."""
        with self._cutting:
            self._unwound.set()
        groups = _groups()
        if dist.is_initialized():
            self.cut()
            GRAPHS.release_communicators()
            self._aborts.join()
            self._aborts.start()
        aborted = self._aborts.join()
        if dist.is_initialized():
            _destroy(aborted)
        if self.life.had_nccl:
            _drain()
            pending.forget()
        connecting.end()
        completion.follow(None)
        forget_groups()
        self._store = None
        gc.collect()  # wrappers such as DDP hold the group in cycles
        # Dropping the last reference to a group joins its threads, which may wait for the GIL. Python releases the GIL
        # for that; a part of PyTorch, such as the reducer of DDP, would not.
        while groups:
            groups.pop()
        self._left.set()


def _destroy(aborted: bool) -> None:
    """ProcessGroupNCCL's orderly shutdown would flush communicators, which is not allowed after an abort. ProcessGroupNCCL2
    needs that shutdown, since it keeps the tensors of aborted operations until then."""
    abort = getattr(dist.distributed_c10d, "_abort_process_group", None)
    if aborted and all(map(nccl2.is_nccl2, nccl.backends())):
        with nccl2.without_warnings():
            dist.destroy_process_group()
    elif aborted and abort:
        abort()
    else:
        dist.destroy_process_group()


def _drain() -> None:
    """Work of the group that has ended must not write into tensors during the next group. A rank whose own kernel never ends
    stays here until hang detection finds it."""
    if torch.cuda.is_initialized():
        torch.cuda.synchronize()


def _groups() -> list[Any]:
    """The backends of all groups, followed by the groups."""
    groups = nccl.groups()
    return [backend for group in groups for backend in backends_of(group)] + groups


def backends_of(group: Any) -> Iterator[Any]:
    """From PyTorch 2 on, the backends own the threads."""
    backend_for = getattr(group, "get_backend", None) or getattr(group, "_get_backend", None)
    for device in ("cpu", "cuda"):
        with contextlib.suppress(RuntimeError):  # there is none for GPUs, say
            if backend_for:
                yield backend_for(torch.device(device))


def forget_groups() -> None:
    """Ranks name their groups by how many they have made, including those that failed halfway. A new process has
    made none, so the count is reset."""
    world: Any = getattr(dist.distributed_c10d, "_world", None)
    if hasattr(world, "group_count"):
        world.group_count = 0
    else:
        dist.distributed_c10d._group_count = 0


def forget_meshes() -> None:
    """Called before this process enters a group with a different rank. PyTorch's cached results for a
    tensor on a mesh contain this rank's former coordinates, and are reused for every equal mesh, so one
    shard would be mistaken for another."""
    if "torch.distributed.tensor" not in sys.modules:
        return
    from torch.distributed.tensor import _redistribute, debug

    debug._clear_sharding_prop_cache()
    getattr(_redistribute._gen_transform_infos, "cache_clear", int)()  # a plain function in some versions
    getattr(_redistribute, "clear_redistribute_planner_cache", int)()  # a planner keeps its mesh


def default_backend() -> str:
    return "nccl" if torch.cuda.is_available() else "gloo"
