"""A loop without a framework. Its state is whatever its variables lead to."""

from __future__ import annotations

import types
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any, cast

import torch
from torch.utils.data import DataLoader

from ..._objects import ownership
from ..._objects.graph import Roots
from ..._patching import Patches
from ..._position import positions
from ..._private_names import missing
from ..._private_names.torch import OWN_LOOPS
from ..._recovery import own_saves
from ..._step_counting import origin, wrapped
from ...adapters import Obstacle
from ...adapters._script_objects import InexactError, ScriptObjects
from .. import shards
from . import streams, variables
from .found import Found
from .nesting import Loops
from .tensors import Tensors

SAME_RANKS = "Muster cannot tell how the script divides its batch and its state among another number of ranks"


class PlainLoops(Loops):
    """caller, items: of the outermost loop
    objection: what is wrong with the script's call"""

    def __init__(self, caller: FrameType, items: Iterable[Any] | None, objection: str | None) -> None:
        ownership.declare_scripts(caller.f_globals.get("__name__", ""))
        self._caller, self._items, self._objection = caller, items, objection
        self._entry = variables.read(caller)
        self._clocks = {name for name, each in self._entry.items() if variables.is_reading_of_clock(each)}
        self._found = Found(self._reachable(), [items] if ownership.is_iterator(type(items)) else [])
        self._tensors = Tensors(self._found)
        self._variables = types.SimpleNamespace()  # those of the loops' functions, while a snapshot is saved or loaded
        self._streams = self._fetched_from()
        is_read_again = self._streams or ownership.is_iterator(type(items))  # a resume then makes all passes over their loaders
        self._persistent = streams.PersistentLoaders({} if is_read_again else self._found.loaders)
        self._steps, self._patches = wrapped.Steps(), Patches()
        start = max(map(origin.count_in, self._found.optimizers), default=0)
        super().__init__(" ".join(sorted({type(each).__name__ for each in self._found.models})), self._tensors.device(), start)

    def _reachable(self) -> dict[str, Any]:
        """The loop's own variables come first, so that they name the objects."""
        found = dict(self._entry)
        for frame in _frames(self._caller.f_back, None):
            found.update({f"~{_name(frame, name)}": each for name, each in variables.read(frame).items()})
        if not variables.is_module(self._caller):
            found.update({f"~~{name}": each for name, each in self._caller.f_globals.items() if not name.startswith("__")})
        return found

    def _fetched_from(self) -> dict[str, Iterator[Any]]:
        live = set(map(id, variables.live(self._caller).values()))
        slots, found = self._found.slots, self._found.iterators
        return {path: each for path, each in found.items() if id(each) in live or id(each) in slots}

    # ---- for the driver

    def obstacles(self) -> Iterator[Obstacle]:
        reason = self._objection or missing("torch", OWN_LOOPS) or shards.obstacle() or self._tensors.obstacle()
        if reason:
            yield Obstacle(reason)

    def objects(self) -> dict[str, Any]:
        return {"model": self._tensors.model}

    def _tuned_objects(self) -> dict[str, Any]:
        tuned = {id(each) for each in self._found.optimizers}
        return {path: each for path, each in self._found.objects.items() if id(each) in tuned or hasattr(type(each), "get_last_lr")}

    def _data(self) -> list[Any]:
        return [*self._found.loaders.values(), *([self._items] if isinstance(self._items, DataLoader) else [])]

    def world_sizes(self) -> tuple[list[int], str]:
        return [self.snapshots.run.world_size], SAME_RANKS

    def _script_objects(self) -> ScriptObjects:
        found = self._found
        restored = [self._items, *self._streams.values(), *found.stateful.values(), *found.sharding, *found.wrappers, self]
        held = {**self._reachable(), **{path: each for path, each in found.objects.items() if hasattr(type(each), "get_last_lr")}}
        loop = self._caller.f_globals["__name__"] if variables.is_module(self._caller) else None
        held = {path: held[path] for path in sorted(held) if not path.startswith("~~")}
        roots = Roots({"": self._variables}, found.models, found.optimizers, restored, loop=loop, held=held)
        return ScriptObjects(roots, is_sharded=True, keeps_results=not shards.has_flat_parameters(self._tensors.model))

    def open(self) -> bool:
        if not super().open():
            return False
        self._steps.begin(self.snapshots.run.step)
        own_saves.watch_torch_save(self._patches, self._count_of_own_save)
        for path, iterator in self._streams.items():
            self._follow(iterator, self._register(f"stream {path}", positions.DataPosition()))
        for path, position in self._persistent.positions.items():
            self._register(f"workers {path}", position)
        if self._persistent.passes:
            self._persistent.passes.update(self.snapshots.record.get("persistent", ()))
            self._patches.wrap(DataLoader, "__iter__", self._persistent.iterate)
        return True

    def _register(self, name: str, position: positions.DataPosition) -> positions.DataPosition:
        snapshots = self.snapshots
        snapshots.run.register(**{name: position.state(snapshots.run)})
        if name in snapshots.record.get("positions", ()):
            snapshots.resume_position(name)
        return position

    def _follow(self, iterator: Iterator[Any], position: positions.DataPosition) -> None:
        stand_in = streams.followed(iterator, position)
        if stand_in is not iterator:
            for holder, key in self._found.slots.get(id(iterator), ()):
                holder[key] = stand_in
            named = {name: stand_in for name, each in self._entry.items() if each is iterator}
            variables.assign(self._caller, named)
            self._entry.update(named)

    def _ends(self) -> None:
        self._steps.end()
        self._patches.close()

    # ---- snapshots

    def _whole_steps(self) -> int | None:
        vars(self._variables).clear()
        return None if self._steps.accumulates else self._steps.count

    def _carried(self) -> dict[str, Any]:
        return {path: positions.carried(each) for path, each in self._found.loaders.items()}

    def _carry_on(self, states: dict[str, Any]) -> None:
        for path in states.keys() & self._found.loaders.keys():
            positions.carry_on(self._found.loaders[path], states[path])

    def _beginning(self) -> Any:
        """Returns the start of the outermost loop's range. A script that resumes by itself may show that only here."""
        return self._items.start if isinstance(self._items, range) else None

    def _has_resumed_itself(self, record: dict[str, Any]) -> bool:
        has_other_counts = any(self._entry.get(name) != count for name, count in record["counts"].items() if name not in self._clocks)
        return has_other_counts or record["beginning"] != self._beginning() or super()._has_resumed_itself(record)

    def _is_further(self, record: dict[str, Any]) -> bool:
        """SGD keeps no count, so the start of the range or a counter of the script has to tell."""
        if self._started_at:
            return False
        if self._beginning() != record["beginning"] and None not in (self._beginning(), record["beginning"]):
            reached = record.get("beginnings", [record["beginning"]])[0] + record["levels"][0][1] * cast(range, self._items).step
            if self._beginning() != reached:
                return bool(self._beginning() > reached)
        if record.get("has_optimizer_state") and not self._has_optimizer_state():
            return False  # whatever has grown, it has not come from a checkpoint that is as whole as the snapshot
        loaded = {name: each for name, each in self._entry.items() if type(each) is int and each != record["counts"].get(name, each)}
        return any(each > record.get("reached", {}).get(name, -1) for name, each in loaded.items() if name not in self._clocks)

    def _has_loaded(self) -> bool:
        return bool(self._started_at or self._beginning() or self._has_optimizer_state())

    def _has_optimizer_state(self) -> bool:
        return any(any(origin.states_of(each)) for each in self._found.optimizers)

    def _count_of_own_save(self) -> int | None:
        return None if self.snapshots.is_saving else max(map(origin.count_in, self._found.optimizers))

    def _write(self, folder: Path) -> dict[str, Any]:
        unknown = next((each for each in self._steps.optimizers if not self._tensors.knows(each)), None)
        if unknown is not None:
            raise InexactError(f"the loop uses a {type(unknown).__name__} that its variables did not lead to when it began")
        counts: dict[str, int] = {}
        changed = vars(self._variables)
        for frame in _frames(self.levels[-1].caller, self._caller):
            for name, value in variables.live(frame).items():
                is_outermost = frame is self._caller
                is_made_again = not is_outermost and type(value) is types.FunctionType
                if not (is_made_again or (is_outermost and name in self._entry and value is self._entry[name])):
                    changed[_name(frame, name)] = _detached(value)
                    counts.update({name: self._entry[name]} if is_outermost and type(self._entry.get(name)) is int else {})
        reached = {name: changed[key] for name in counts for key in [_name(self._caller, name)] if type(changed[key]) is int}
        data = {"beginning": self._beginning(), "reached": reached, "loaders": self._carried(), "persistent": self._persistent.passes}
        data["has_optimizer_state"] = self._has_optimizer_state()
        return {"tensors": self._tensors.save(folder, self._steps.has_used_gradients), "counts": counts, **data}

    def _read(self, record: dict[str, Any], is_innermost: bool) -> None:
        snapshots = self.snapshots
        self._tensors.load(snapshots.folder, record["tensors"])
        if len(record["levels"]) == 1 and not ownership.is_iterator(type(self._items)):  # which reads its loader again
            self._carry_on(record["loaders"])
        if is_innermost:
            self.begin_step()
        else:
            snapshots.load_objects()
        saved = vars(self._variables)
        for frame in _frames(self.levels[-1].caller, self._caller):
            prefix = _name(frame, "")
            variables.assign(frame, {key[len(prefix) :]: each for key, each in saved.items() if _is_of(key, prefix)})


def _frames(frame: FrameType | None, last: FrameType | None) -> Iterator[FrameType]:
    """The script's frames, from `frame` up to `last`."""
    while frame:
        if ownership.is_scripts(frame.f_globals.get("__name__")):
            yield frame
        frame = None if frame is last else frame.f_back


def _name(frame: FrameType, variable: str) -> str:
    return variable if variables.is_module(frame) else f"{frame.f_code.co_name}().{variable}"


def _is_of(key: str, prefix: str) -> bool:
    return key.startswith(prefix) and key[len(prefix) :].isidentifier()


def _detached(value: Any) -> Any:
    """A recurrent state or a running loss may still belong to the graph of its step."""
    if torch.is_tensor(value):
        return value if value.grad_fn is None else value.detach()
    if type(value) in (tuple, list, dict) and len(value) <= ownership.HANDLES_MAX:
        entries = list(value.values() if type(value) is dict else value)
        mapped = list(map(_detached, entries))
        if any(one is not other for one, other in zip(entries, mapped)):
            return dict(zip(value, mapped)) if type(value) is dict else type(value)(mapped)
    return value
