"""Warns of objects that change in a `muster.elastic` loop but were not passed to `run.restore`, such as a forgotten scheduler.

They cannot be restored unasked: the script may rebuild them from `run.step`, and would then advance them twice.
"""

from __future__ import annotations

import gc
import itertools
import sys
import types
import weakref
from collections.abc import Callable, Collection, Iterator
from typing import Any, NamedTuple

import torch

from .._state import records, rng
from . import loop_variables
from .late_code import function_of
from .nodes import attributes_of
from .outer_generators import has_state
from .ownership import PLAIN, declared_stateless, is_installed, is_scripts
from .walker import Walker

TENSORS_MAX = 64  # of an object, which tell whether it changes
CONTAINER_MAX = 10_000  # a larger one is data


class _Seen(NamedTuple):
    """An object at one look.

    get: returns it, if it still exists
    marks: by the address of the object or of one of its tensors, a value that changes with it
    seed: of one of PyTorch's generators
    """

    get: Callable[[], Any]
    marks: dict[int, Any]
    seed: int | None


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

    def committed(self) -> list[str]:
        """Called in the loop's thread. Returns lines for the user."""
        self._steps += 1
        if self._steps & (self._steps - 1):
            return []
        try:
            names = self._look()
        except Exception:  # noqa: BLE001 - an odd object must not end the run for the sake of a warning
            return []
        return [
            f"`{name}` changes during training but is not passed to run.restore, so a recovery does not restore it. Pass it there,"
            " or to muster.stateless if the script rebuilds it from run.step"
            for name in names
        ]

    def _look(self) -> list[str]:
        outer, registered = loop_variables.of_loop(self._train), self._registered()
        known = set(map(id, (*registered, *declared_stateless)))
        variables = _stateful({**dict(reversed(outer.values)), **_locals(self._train)})
        watched = {name: value for name, value in variables.items() if id(value) not in known and name not in self._settled}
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
    """Returns the local variables of the training function, and of the script's functions between it and the commit."""
    function, frame, frames = function_of(train), sys._getframe(1), []
    while function and frame.f_back:
        frames.append(frame)
        if frame.f_code is function.__code__:
            own = [each for each in frames if each is frame or not is_installed(each.f_code.co_filename)]
            return {name: value for each in own for name, value in _variables(each)}
        frame = frame.f_back
    return {}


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
    return _Seen(weakref.ref(value) if type(value).__weakrefoffset__ else lambda: None, marks, None)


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
