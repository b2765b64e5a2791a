"""Warns of objects that change in a `muster.elastic` loop but were not passed to `run.restore`, such as a forgotten scheduler.

They cannot be restored unasked: the script may rebuild them from `run.step`, and would then advance them twice. After a recovery,
such an object puts the result in doubt, unless it has outlived the recovery or the script may have rebuilt it.
"""

from __future__ import annotations

import contextlib
import gc
import itertools
import sys
import types
import weakref
from collections.abc import Callable, Collection, Iterator
from typing import Any, NamedTuple

import torch

from .._state import records, rng
from .._state.rankplan import Note
from . import loop_variables
from .late_code import function_of, has_read_step
from .nodes import attributes_of
from .outer_generators import has_state
from .ownership import PLAIN, declared_stateless, is_installed, is_scripts
from .walker import Walker

TENSORS_MAX = 64  # of an object, which tell whether it changes
CONTAINER_MAX = 10_000  # a larger one is data
ADVICE = "Pass it to run.restore, or to muster.stateless if the script rebuilds it from run.step"


class _Seen(NamedTuple):
    """An object at one look.

    get: returns it, if it still exists
    marks: by the address of the object or of one of its tensors, a value that changes with it
    seed: of one of PyTorch's generators
    """

    get: Callable[[], Any]
    marks: dict[int, Any]
    seed: int | None


class _Found(NamedTuple):
    """An object before the first step of an entry.

    get: returns the object, if it still exists
    advances: how often a scheduler has been advanced
    may_be_current: the object has outlived the recovery, or the script may have rebuilt it
    """

    get: Callable[[], Any]
    advances: int | None
    may_be_current: bool


class UnregisteredState:
    """Finds unregistered state during one entry into the training function. It checks after steps 1, 2, 4 and so on.

    registered: returns the objects that a recovery restores
    opaque: objects that lead to all others
    """

    def __init__(self, train: Any, registered: Callable[[], list[Any]], opaque: Collection[Any]) -> None:
        self._train, self._registered, self._opaque = train, registered, opaque
        self._steps = 0
        self._seen: dict[str, _Seen] = {}
        self._settled: set[str] = set()  # the names that need no further look
        self._start: int | None = None  # the step after which this entry has begun
        self._changing: set[str] = set()  # the names of the objects that have changed within a loop, in any entry of this process
        self._is_new_loop = True  # since the last look. The script repeats its code between two loops when it skips the former loop
        self._found: dict[str, _Found] = {}
        self._held: dict[str, _Found] = {}  # in the former entry, if this entry continues with its state

    def follow(self, former: UnregisteredState, holds: bool) -> None:
        """Takes over the findings of this process's former entry.

        holds: the process continues with the state that it had"""
        self._changing, self._held = former._changing, (former._found or former._held) if holds else {}

    def begins(self, step: int) -> list[Note]:
        """Called in the loop's thread, like the other methods, when a loop over steps begins.

        step: after which this entry has begun"""
        self._is_new_loop = True
        if self._start is not None:
            return []
        self._start = step
        with contextlib.suppress(Exception):  # an odd object must not end the run
            may_rebuild = any(map(has_read_step, _frames(self._train)))
            for name, value in self._watched(loop_variables.of_loop(self._train)).items():
                count = (attributes_of(value) or {}).get("last_epoch")
                has_outlived = name in self._held and self._held[name].get() is value
                is_advanced = type(count) is int and count > 0
                self._found[name] = _Found(_getter(value), count, has_outlived or is_advanced or may_rebuild)
        return self._doubts(sorted(self._changing))

    def committed(self) -> list[Note]:
        """Returns lines for the user."""
        self._steps += 1
        return [] if self._steps & (self._steps - 1) else self._check()

    def ends(self) -> list[Note]:
        """A loop over steps ends. An object may have changed for the first time since the last look."""
        return self._check() if self._start and not self._is_new_loop else []

    def _check(self) -> list[Note]:
        try:
            names = self._look()
        except Exception:  # noqa: BLE001 - an odd object must not end the run
            return []
        within_steps, self._is_new_loop = [] if self._is_new_loop else names, False
        self._changing.update(within_steps)
        line = "changes during training but is not passed to run.restore, so a recovery does not restore it"
        return [*(Note(f"`{name}` {line}. {ADVICE}") for name in names), *self._doubts(within_steps)]

    def _doubts(self, names: list[str]) -> list[Note]:
        lost = [name for name in names if self._start and name in self._found and self._is_lost(self._found[name])]
        self._found = {name: found for name, found in self._found.items() if name not in lost}
        return [Note(f"training continues after step {self._start} without the state of `{name}`. {ADVICE}", True) for name in lost]

    def _is_lost(self, found: _Found) -> bool:
        """A scheduler that counts each step has begun again if it has counted only the steps of this entry."""
        has_begun_again = found.advances == 0 and (attributes_of(found.get()) or {}).get("last_epoch") == self._steps > 1
        return has_begun_again or not found.may_be_current

    def _watched(self, outer: loop_variables.Outer) -> dict[str, Any]:
        known = set(map(id, (*self._registered(), *declared_stateless)))
        variables = _stateful({**dict(reversed(outer.values)), **_locals(self._train)})
        return {name: value for name, value in variables.items() if id(value) not in known and name not in self._settled}

    def _look(self) -> list[str]:
        outer, registered = loop_variables.of_loop(self._train), self._registered()
        watched = self._watched(outer)
        before, self._seen = self._seen, {name: _seen(value) for name, value in watched.items()}
        changed = {name: _changed(before[name], now) for name, now in self._seen.items() if name in before}
        changed = {name: parts for name, parts in changed.items() if parts}
        if not changed:
            return []
        self._settled.update(changed)
        restored = _Reached([*registered, *declared_stateless], self._opaque)
        lost = sorted(name for name, parts in changed.items() if restored.cut_at is None and not parts <= restored.paths.keys())
        # A generator of PyTorch gets even its first seed through a method, so `_changed` compares its seed instead.
        others = {name for name in lost if has_state(watched[name]) and self._seen[name].seed is None}
        return [name for name in lost if name not in others or name.rpartition(".")[2] not in outer.seeded()]


def _locals(train: Any) -> dict[str, Any]:
    return {name: value for frame in _frames(train) for name, value in _variables(frame)}


def _frames(train: Any) -> list[types.FrameType]:
    """Returns the frames of the training function, and of the script's functions between it and Muster."""
    function, frame, frames = function_of(train), sys._getframe(1), []
    while function and frame.f_back:
        frames.append(frame)
        if frame.f_code is function.__code__:
            return [each for each in frames if each is frame or _is_scripts_frame(each)]
        frame = frame.f_back
    return []


def _is_scripts_frame(frame: types.FrameType) -> bool:
    """Muster may run from its sources."""
    return not (is_installed(frame.f_code.co_filename) or str(frame.f_globals.get("__name__")).startswith("muster."))


def _variables(frame: types.FrameType) -> list[tuple[str, Any]]:
    """Before Python 3.13, a frame keeps the dict of its variables, which would keep this step's batch and activations alive."""
    variables = frame.f_locals
    found = list(variables.items())
    if type(variables) is dict and sys.getrefcount(variables) <= 3:  # the script holds no result of `locals()`
        for name in (*frame.f_code.co_varnames, *frame.f_code.co_cellvars, *frame.f_code.co_freevars):
            variables.pop(name, None)
    return found


def _stateful(variables: dict[str, Any]) -> dict[str, Any]:
    """Each object under one name. The attributes of the script's other objects count too, as in `self.scheduler`."""
    named = sorted(variables.items())
    owners = [(name, value) for name, value in named if is_scripts(type(value).__module__) and not _is_stateful(value)]
    named += [(f"{name}.{key}", each) for name, owner in owners for key, each in (attributes_of(owner) or {}).items()]
    return dict({id(value): (name, value) for name, value in reversed(named) if _is_stateful(value)}.values())


def _is_stateful(value: Any) -> bool:
    return has_state(value) or all(any(name in vars(kind) for kind in type(value).__mro__) for name in ("state_dict", "load_state_dict"))


def _seen(value: Any) -> _Seen:
    """Without `state_dict`, which may copy a model, start a loader's workers or run a collective."""
    if has_state(value):
        seed = value.initial_seed() if isinstance(value, torch.Generator) else None
        return _Seen(lambda: value, {id(value): records.dumps(rng.Generator(value).state_dict())}, seed)
    if isinstance(value, torch.nn.Module):
        marks: dict[int, Any] = {}
        tensors: Iterator[Any] = itertools.chain(value.buffers(), value.parameters())
    elif isinstance(value, torch.optim.Optimizer):
        marks, tensors = {}, (each for state in value.state.values() if isinstance(state, dict) for each in state.values())
    else:
        attributes = attributes_of(value) or {}
        marks = {id(value): repr({name: each for name, each in attributes.items() if type(each) in (int, float)})}
        tensors = iter(attributes.values())
    versioned = (each for each in tensors if isinstance(each, torch.Tensor) and not each.is_inference())
    marks.update((id(each), each._version) for each in itertools.islice(versioned, TENSORS_MAX))
    return _Seen(_getter(value), marks, None)


def _getter(value: Any) -> Callable[[], Any]:
    """Keeps no model alive. Some generators have no weak references."""
    if type(value).__weakrefoffset__:
        return weakref.ref(value)
    kept = value if has_state(value) else None
    return lambda: kept


def _changed(before: _Seen, now: _Seen) -> set[int]:
    """The addresses of the parts that have changed. An object that the script has replaced or seeded again has none."""
    if before.get() is None or before.get() is not now.get() or before.seed != now.seed:
        return set()
    return {address for address, mark in now.marks.items() if before.marks.get(address, mark) != mark}


class _Reached(Walker):
    """All that some objects hold, and so may save. Only the addresses count."""

    objects_max = 200_000

    def __init__(self, roots: list[Any], opaque: Collection[Any]) -> None:
        super().__init__()
        for each in opaque:
            self.note(str(id(each)), each)
        self._add_all(roots)
        self._drain()

    def _admit(self, path: str, value: Any, context: Any) -> str:
        self.note(str(id(value)), value)
        return ""

    def _add_container(self, path: str, container: Any, context: Any) -> None:
        if len(container) <= CONTAINER_MAX:
            self._add_object(path, container, context)

    def _add_tuple(self, path: str, value: Any, context: Any) -> None:
        self._add_container(path, value, context)

    def _add_code(self, path: str, code: Any, context: Any) -> None:
        if type(code) is types.BuiltinFunctionType:  # such as a method of a generator
            self._add_object(path, code, context)
        elif type(code) is types.FunctionType and is_installed(code.__code__.co_filename):
            self._add_all(code.__closure__ or ())
        elif type(code) is types.FunctionType:
            self._add_all([*(each for _, each in loop_variables.named_by(code)), *(code.__defaults__ or ())])

    def _add_object(self, path: str, value: Any, context: Any) -> None:
        if type(value) is not types.FrameType:
            self._add_all(gc.get_referents(value))

    def _add_all(self, values: Collection[Any]) -> None:
        self._waiting += [("", each, None) for each in values if type(each) not in PLAIN]
