"""States that the agent of this host keeps for a script, and how all ranks read the one that the master names."""

import atexit
import contextlib
import os
import re
import sys

import torch
import torch.distributed as dist

from .._groups import completion
from .._groups.spread import gather, spread
from .._state import validation
from .._state.state import State
from .._state.updates import settle
from .._state.wrappers import state_dict_of
from .._tensors.parts import Part, local
from .._tensors.skeleton import REST, join, leaves, unpack
from .choice import Facts, unreadable
from .client import Client
from .saver import read_parts
from .shared_storage import all_see
from .staging import on_gpu
from .store_member import Member
from .store_snapshots import GONE

UNSHARED = (
    "muster.checkpoint.save: the nodes cannot all write to the same folder {}, so these saves stay in host memory and never become"
    " checkpoints. Pass --checkpoints with a folder that all nodes share, or with s3://BUCKET/PREFIX"
)


class HostStates:
    """One save is under way at most."""

    in_use = False  # in this process, whose snapshots then belong to the script

    def __init__(self):
        HostStates.in_use = True
        of = os.environ
        self._member = Member.of_this_process()
        self._rank, self._size = int(of["RANK"]), int(of["WORLD_SIZE"])
        self._host, self._hosts = int(of["GROUP_RANK"]), int(of["GROUP_WORLD_SIZE"])
        self._speaks = int(of["LOCAL_RANK"]) == 0  # for its host, where all ranks hold the same
        self._neighbors = int(of["LOCAL_WORLD_SIZE"])
        self._client = self._member.client
        self._newest = 0  # the step that was loaded or saved last
        self._has_copies = False
        if Client.has_files:  # the master would go on ordering a framework's snapshots
            self._client.announce(self._member.generation, 0, None, "", durable=False)
        self._awaited = []
        self._unread = ""  # why this rank could not read the state that it was to load
        self._told = None  # the problem that is known; None: the newest state was saved
        self._is_storage_checked = False
        self._warns_of_storage = False  # at the next durable save
        atexit.register(self._finish)

    def save(self, step, state, durable):
        self._wait()
        sharded = in_parts(state)
        if not sharded and not self._speaks:
            return
        place = (self._rank, self._size) if sharded else (self._host, self._hosts)
        generation = self._member.generation
        if sharded and not self._has_copies:  # every host has a replicated state anyway
            self._has_copies = True
            self._client.announce(generation, self._newest, None, "", durable=False)
        self._newest = step
        point = {"generation": generation, "step": step, "shard": place[0], "shards": place[1]}
        try:
            is_on_gpu = self._write(_of(state, self._rank if sharded else None).tensors(), point, self._neighbors if sharded else 1)
        except (OSError, TypeError) as problem:
            self._complain(step, str(problem))
            self._client.failed(generation, step, str(problem))
            if durable:  # the failure of this request keeps the run from succeeding without the step
                self._client.persist(generation, step)
            return
        completion.arrived()  # the watchdog aborts collectives a moment before it ends the process
        self._awaited.append(self._client.complete(generation=generation, step=step, blockedNs=0, stepNs=0, onGpu=is_on_gpu))
        if durable:
            self._awaited.append(self._client.persist(generation, step))
            if self._warns_of_storage:
                self._warns_of_storage = False
                print(UNSHARED.format(self._member.welcome["checkpoints"]), file=sys.stderr, flush=True)

    def _write(self, found, point, savers):
        """Returns whether the tensors are on a GPU. Unlike a periodic snapshot, this one waits for a buffer if it has to."""
        request = {**point, "savers": savers, "hasReplicas": False, "onGpu": on_gpu(found)}
        buffer = (self._client.reserve(found, **request, last=False) or self._client.reserve(found, **request, last=True)).buffer
        if request["onGpu"]:
            with contextlib.suppress(RuntimeError):  # the driver then copies through a buffer of its own
                buffer.register()
        buffer.write(found)
        return request["onGpu"]

    def _wait(self):
        while self._awaited:
            answer = self._awaited.pop(0).result()
            if answer["problem"]:
                self._complain(answer["step"], answer["problem"])
            elif answer["type"] == "persisted":
                self._told = None

    def _complain(self, step, problem):
        """Once, whatever its numbers: a disk that is full stays so for a while."""
        told = re.sub("[0-9]+", "", problem)
        if told != self._told:
            self._told = told
            text = f"cannot save the checkpoint of step {step}: {problem}; training continues, and the next save tries again"
            print(text, file=sys.stderr, flush=True)

    def _finish(self):
        """The agent may end with the last rank. Those of a script that failed are in no hurry to save."""
        if not hasattr(sys, "last_value"):
            self._wait()

    def load(self, into):
        if self._size > 1 and not dist.is_initialized():
            raise RuntimeError("call init_process_group before checkpoint.load: the ranks have to agree on a checkpoint")
        self._wait()
        self._check_storage()
        choice, sharded = self._member.choice, bool(into) and in_parts(into)
        self._unread = ""
        while found := choice.find(sharded, self._unread):
            self._unread = ""
            state = self._parts(found.point, into) if sharded else self._whole(found.point, found.source)
            if state is not None:
                if not sharded:
                    fill(into, state)
                if found.is_unstored:
                    self._bring_to_storage(found.point, sharded)
                self._newest = found.point.number
                return found.point.number, state
        choice.decide(Facts(), self._rank)
        return None

    def _check_storage(self):
        """`load` calls this collective, because a script may call `save` on only one rank of each host."""
        storage = self._member.welcome.get("checkpoints")
        if storage and self._hosts > 1 and not self._is_storage_checked:
            self._is_storage_checked = True
            self._warns_of_storage = not all_see(storage, self._rank) and self._rank == 0

    def _bring_to_storage(self, state, sharded):
        """There was no room for it there before, and the script may have no step left to save after."""
        generation, step, _ = state
        if sharded or self._speaks:
            self._awaited.append(self._client.persist(generation, step))

    def _whole(self, state, source):
        """Read by one rank, which passes it on; nothing if it cannot."""
        found = self._recall(state) if source == self._rank else None
        if not gather(found is not None)[source]:
            return None
        if not gather(found is not None and REST in found)[source]:
            raise RuntimeError(
                f"the checkpoint of step {state[1]} is sharded: pass the objects to load it into, as in"
                " checkpoint.load(into={'model': model, …})"
            )
        rest = unpack(found.pop(REST)) if found else None
        if self._size > 1:
            rest, found = spread(rest, found, source)
        return {name: join(value, found) for name, value in rest.items()}

    def _parts(self, state, into):
        """Read by each rank; nothing if one of them cannot."""
        for value in into.values():
            if isinstance(value, torch.optim.Optimizer):
                settle(value)
        own = _of(into, self._rank)
        try:
            found = read_parts(own, lambda wanted, whole: self._read(state, wanted, whole))
        except OSError as problem:
            found = self._left_out(state, problem)
        if not all(gather(found is not None)):
            return None
        own.load(found, is_given=True)
        return {name: value.state_dict() for name, value in own.objects.items()}

    def _recall(self, state):
        try:
            return self._read(state, None, None)
        except OSError as problem:
            return self._left_out(state, problem)

    def _read(self, state, wanted, whole):
        """Into new tensors, because the script keeps its objects as they are if no state can be read."""
        return self._client.recall(self._member.generation, state, wanted, whole=whole)

    def _left_out(self, state, problem):
        self._unread = unreadable(state, str(problem), is_partial=GONE in str(problem))


def fill(into, state):
    """Objects, from what `state_dict` has returned. Takes the list of classes out of `state`."""
    classes = state.pop(validation.CLASSES, {}) if state else {}
    for name, value in (into or {}).items() if state else ():
        if name in state:
            validation.check(name, value, state[name], classes.get(name))
            validation.load(name, Value(value), state[name])
            continue
        validation.check_new(name, Value(value).state_dict(), {other: state[other] for other in state.keys() - into.keys()})
        validation.warn(validation.fresh(name))


def classes_of(state):
    """What `fill` checks optimizers and schedulers against, to be saved with a state."""
    classes = {name: validation.class_of(value) for name, value in state.items() if validation.class_of(value)}
    return {validation.CLASSES: classes} if classes else {}


def in_parts(state):
    """Whether this rank has parts of some of its tensors."""
    return any(
        isinstance(local(tensor), Part)
        for value in state.values()
        for _, tensor in leaves(Value(value).state_dict())
    )


def _of(state, rank):
    return State({name: Value(value) for name, value in state.items()}, rank=rank, apart=None)


class Value:
    """What stands in a state under a name: an object with `state_dict`, or what one has returned."""

    def __init__(self, value):
        self._value = self.muster_wrapped = value

    def state_dict(self):
        return state_dict_of(self._value) if hasattr(self._value, "state_dict") else self._value

    def load_state_dict(self, value):
        if hasattr(self._value, "load_state_dict"):
            self._value.load_state_dict(value)
        else:
            self._value = value
