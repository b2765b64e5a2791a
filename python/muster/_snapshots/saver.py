"""Snapshots of the state in the memory of the host. The rank writes them straight into the agent's buffers."""

from __future__ import annotations

import os
import sys
import time
from collections.abc import Callable
from typing import Any

import torch

from .._agent.agent import Agent
from .._data.run_view import RunView
from .._groups import completion
from .._overhead.budget import SNAPSHOTS, budget, charged
from .._state import records
from .._state.edition import revision
from .._tensors.memory import size_of
from .._tensors.tensors import tensors_of
from .buffers import LARGE_BYTES_MIN, Buffer
from .client import BETWEEN_TRIES_SECONDS, STOPPING, Client, Point, disk_of
from .estimate import Estimate, size_of_state
from .preparation import buffer_bytes, is_time
from .staging import gpu_of, on_gpu
from .writer import Writer

LAST_TRIES = 10


def _is_untried(run: RunView) -> bool:
    """Whether reloaded code holds only the step that it has read. Its copy must not replace that snapshot, since the copy may
    have objects that the next reload lacks."""
    return bool(revision() and run.form.get("restoreFrom") and run.held == run.form["startStep"])


def _needs(run: RunView, is_large: bool = True) -> dict[str, Any]:
    """The figures by which the agent plans this host's buffers. Only a large state does without a second buffer because it has replicas."""
    hosts = run.form.get("hostOf") or [0] * run.world_size
    return {
        "savers": hosts.count(hosts[run.rank]) if run.sharded else 1,
        "hasReplicas": is_large and run.world_size > 1 and not run.sharded and not run.left,
        "keepFreeBytes": run.own.large_values.keep_free_bytes() if run.own and is_large else 0,
    }


def _large_buffer(run: RunView) -> tuple[int, torch.device | None] | None:
    """The size of a buffer for this state, and its GPU. All ranks with a shard call this together, as they save."""
    try:
        if not run.sharded and size_of_state(run.state) < LARGE_BYTES_MIN:
            return None
        found = run.tensors(run.step)
    except (OSError, TypeError):  # the first snapshot reports the error
        return None
    if completion.unchecked():  # a `state_dict` has communicated
        completion.arrived()
    sizes = [size_of(each) for each in tensors_of(found).values()]
    return (buffer_bytes(sizes), gpu_of(found)) if sum(sizes) >= LARGE_BYTES_MIN else None


def read_parts(state: Any, recall: Callable[[Any, list[str]], dict[str, Any]]) -> dict[str, Any]:
    """The parts that `state` has, of a saved state that may lack some of its objects.

    recall: takes the tensors that say which parts are wanted, and the names of the tensors that are wanted whole where
        they exist; raises OSError"""
    whole = state.whole() + state.optional()
    try:
        return recall(state.tensors(), whole)
    except OSError:
        absent = state.absent(recall(state.tensors(without=state.tensors().keys() - whole), whole))
        if not absent:
            raise
        return recall(state.tensors(without=absent), whole)


class Saver:
    """The step thread waits for one copy of a state in host memory, and the agent does the rest. A state on a GPU is
    copied during the next step, whose update waits for the copy.

    make_room: frees the memory that a snapshot of a large state makes needless"""

    def __init__(self, agent: Agent) -> None:
        self._agent = agent
        self._client = Client(agent)
        self._estimate = Estimate(self._client)
        self._first = (0, 0)  # the newest generation, and its first step
        self._unprepared: tuple[int, torch.device | None] | None = None
        self._setup_ns = 0  # spent on a new buffer, which says nothing about the next snapshot
        self.make_room: Callable[[], None] = lambda: None
        self._saved: tuple[int, int] | None = None  # generation and step of the newest snapshot
        self._writer = Writer(self._client.buffers)
        self._waited_ns = 0  # by updates and comparisons, since the last snapshot began

    @charged(SNAPSHOTS)
    def after(self, run: RunView, replicas: Any = None) -> None:
        """A step is committed: saves the step if a snapshot is due and the agent has completed the previous snapshot.

        replicas: the `ReplicaWatch`, whose comparison is part of a snapshot's cost"""
        every = self._agent.save_every
        if replicas and not run.sharded:
            self._writer.share(run, replicas, self._agent.folder)
        if every and (run.step % every == 0 or run.step == run.extra_snapshot):
            started = time.monotonic_ns()
            self._first, self._unprepared = (run.generation, run.step), None
            if run.sharded:
                self._await_agent(run)  # a sharded snapshot is useless if one rank skips it
            if self._client.is_free():
                self._waited_ns += (replicas.took_ns if replicas else 0) + time.monotonic_ns() - started
                self._save(run, concurrently=True)
        elif every:
            self._prepare(run, every)
        self._writer.write_stripe(run)

    def _prepare(self, run: RunView, every: int) -> None:
        """Prepares the buffers between a group's first step, when the optimizer has its state, and the first snapshot."""
        if self._first[0] != run.generation:
            self._first, self._unprepared = (run.generation, run.step), _large_buffer(run)
        if self._unprepared:
            size, gpu = self._unprepared
            if is_time(run.step - self._first[1] + 1, -run.step % every, gpu is not None):
                self._unprepared = None
                self._client.prepare(gpu, generation=run.generation, bytes=size, **_needs(run))

    @charged(SNAPSHOTS)
    def before_update(self, run: RunView) -> None:
        """Waits until the state may change."""
        if self._agent.save_every:
            self._estimate.note(run)
        started = time.monotonic_ns()
        # The agent keeps two snapshots of a rank. If a rank could get two snapshots ahead of another rank, no step would be complete.
        awaited = run.sharded and self._agent.save_every == 1 and not self._client.is_free()
        if awaited or not self._writer.copied.is_set():
            self._writer.copied.wait()
            if awaited:
                self._await_agent(run)
            self._waited_ns += time.monotonic_ns() - started

    def _await_agent(self, run: RunView) -> None:
        """Waits until the agent has completed the last snapshot, or the group is over."""
        self._client.settle(lambda: self._agent.over(run.generation))

    def _settle(self) -> str | None:
        """As `Client.settle`, whatever the group of that snapshot."""
        return self._client.settle(self._agent.is_stopped)

    def settled_step(self) -> int:
        """Waits until the agent has the newest snapshot of this process, and returns its step; 0 without one."""
        self._writer.copied.wait()
        return self._saved[1] if not self._settle() and self._saved else 0

    def finish(self) -> None:
        """The group has ended: hands over a snapshot that is under way, since the next group may start from it."""
        self._writer.finish()

    def last(self, run: RunView) -> None:
        """No step follows: saves this step, and waits until the host has the snapshot. Earlier snapshots that are
        being copied elsewhere may occupy the buffers for a moment."""
        for _ in range(LAST_TRIES):
            if not self._agent.save_every or self._agent.over(run.generation):
                return
            if not self._has(run.generation, run.step):
                self._save(run)
            if self._has(run.generation, run.step):
                return
            time.sleep(BETWEEN_TRIES_SECONDS)

    def lets_go(self, run: RunView) -> bool:
        """Training has ended. False: this rank has yet to save its last step, and needs the state for that."""
        if self._agent.save_every and run.held > 0 and not self._has(run.generation, run.held):
            return False
        self.make_room = lambda: None
        return True

    def _has(self, generation: int, step: int) -> bool:
        """Whether the agent has made a snapshot of this step; waits until that is known."""
        return not self._settle() and self._saved == (generation, step) and self._client.has_file()

    def at_end(self, order: dict[str, Any], run: RunView) -> None:
        """The job is ending, and the group has ended: hands over the state that this process holds.

        run: the last `Run` that this process entered, or None"""
        held = run.held if run else -1
        problem = None if held > 0 else "this worker has no committed state"
        if held > 0 and not self._has(run.generation, held):
            problem = self._hand_over(order, run, held)
        self._agent.link.send(
            "lastSaved", generation=order["generation"], step=held, problem=problem
        )

    def keep_held(self, run: RunView) -> None:
        """This rank fails, and may be the last that holds a state."""
        try:
            held = run.leaves()
            if held > 0 and run.form["shards"] and not _is_untried(run) and not self._has(run.generation, held):
                self._hand_over(run.form, run, held)
        except Exception as problem:  # noqa: BLE001 - the rank's original error is reported, not this error
            print(f"the failing rank could not save its state of step {run.step}: {problem!r}", file=sys.stderr, flush=True)

    def bequeath(self, run: RunView) -> None:
        """This process is replaced after it has left its group, and all other processes may be too. One process of a host saves a
        replicated state, even if another process usually makes the snapshots."""
        form = run.form
        if run.held <= 0 or _is_untried(run) or not disk_of(self._agent.welcome) or self._has(run.generation, run.held):
            return
        if not run.sharded:
            try:
                os.mkdir(os.path.join(self._agent.folder, f"bequeathed-{run.generation}-{run.held}"))
            except FileExistsError:
                return
        order = form if form["shards"] else {**form, "shard": form["hostOf"][run.rank], "shards": len(form["hosts"])}
        problem = self._hand_over(order, run, run.held)
        if problem:
            print(f"rank {run.rank} could not save its state of step {run.held}: {problem}", file=sys.stderr, flush=True)

    def _hand_over(self, order: dict[str, Any], run: RunView, step: int) -> str | None:
        self._settle()
        form = run.form if run.sharded else order
        point = {"generation": form["generation"], "step": step, "shard": form["shard"], "shards": form["shards"]}
        try:
            found = run.tensors(step)
            target = self._target(found, run, point, last=True)
            if not target:
                return STOPPING
            target.write(found)
        except (OSError, RuntimeError) as problem:
            return str(problem)
        self._client.complete(generation=point["generation"], step=step, blockedNs=0, stepNs=run.step_ns, onGpu=on_gpu(found))
        return self._settle()

    def _target(self, found: dict[str, Any], run: RunView, point: dict[str, int], last: bool) -> Buffer | None:
        """The buffer for the state. None: this snapshot is left out. Raises OSError if there is no room."""
        is_large = sum(map(size_of, tensors_of(found).values())) >= LARGE_BYTES_MIN
        self._writer.await_stripes()  # of a snapshot that an error has cut short
        gives_up = self._agent.is_stopped if last else lambda: self._agent.over(point["generation"])
        is_on_gpu = on_gpu(found)
        make_room = self.make_room if is_large else lambda: None
        gpu = gpu_of(found) if is_on_gpu else None
        reserved = self._client.reserve(found, gives_up, make_room, gpu, **point, **_needs(run, is_large), onGpu=is_on_gpu, last=last)
        if not reserved:
            return None
        started = time.monotonic_ns()
        if is_on_gpu and not last:
            self._writer.registered(reserved.buffer)
        self._setup_ns = reserved.setup_ns + time.monotonic_ns() - started
        return reserved.buffer

    def _save(self, run: RunView, concurrently: bool = False) -> None:
        started = time.monotonic_ns() - self._waited_ns
        self._waited_ns = self._setup_ns = 0
        point = {"generation": run.generation, "step": run.step, "shard": run.form["shard"], "shards": run.form["shards"]}
        try:
            found = run.tensors(run.step)
            if completion.unchecked():  # a `state_dict` has communicated
                completion.arrived()
            target, is_on_gpu = self._target(found, run, point, last=not concurrently), on_gpu(found)
            if not target:
                return
            is_under_way = self._writer.write(target, found, run, stages=concurrently and is_on_gpu)
        except OSError as problem:
            self._failed(run.generation, run.step, problem)
            return
        blocked_ns = time.monotonic_ns() - started - self._setup_ns
        snapshot = {"generation": run.generation, "step": run.step, "blockedNs": blocked_ns, "stepNs": budget.step_ns or run.step_ns, "onGpu": is_on_gpu}

        def keep() -> None:
            self._saved = point["generation"], point["step"]
            self._client.complete(**snapshot)

        def give_up(problem: Exception | None) -> None:
            if problem:
                self._failed(point["generation"], point["step"], problem)
            self._client.release()

        if is_under_way:
            self._client.hold()
            self._writer.in_background(keep, give_up)
        else:
            keep()

    def _failed(self, generation: int, step: int, problem: Exception) -> None:
        """Training without snapshots is better than no training, and the next snapshot may have room."""
        if not self._agent.over(generation):
            self._client.failed(generation, step, str(problem))

    def recall(self, form: dict[str, Any], state: Any) -> dict[str, Any]:
        """The tensors that `state` needs from the group's saved state, with the records of ranks. Raises OSError if they
        cannot be read. Most of them are the state's own tensors, which are overwritten."""
        if not state.whole():
            return self._recall(form, state, None, None)
        state.settle()
        ranks = [f"{records.TENSOR}{rank}" for rank in records.read_by(form["rank"], form["worldSize"])]
        return read_parts(state, lambda wanted, whole: self._recall(form, state, wanted, whole + ranks))

    def _recall(self, form: dict[str, Any], state: Any, wanted: Any, whole: list[str] | None) -> dict[str, Any]:
        self._settle()  # a snapshot of the former group may still be copied from the tensors
        generation, point = form["generation"], Point(form["restoreGeneration"], form["startStep"], form["restoreFrom"])
        return self._client.recall(generation, point, wanted, lambda: self._agent.over(generation), state.targets(), whole=whole)
