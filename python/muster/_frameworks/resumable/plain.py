"""A loop without a framework. Its state is whatever its variables lead to."""

from __future__ import annotations

import contextlib
import functools
from collections.abc import Iterable, Iterator
from pathlib import Path
from types import FrameType
from typing import Any

import torch
from torch.utils.data import DataLoader

from ..._groups.spread import gather
from ..._objects import edited, ownership
from ..._objects.graph import Roots
from ..._patching import Patches
from ..._position import positions
from ..._private_names import missing
from ..._private_names.torch import OWN_LOOPS
from ..._recovery import own_saves, stop
from ..._state import added_groups, additions
from ..._state.rng import Defaults, is_generator
from ..._step_counting import wrapped
from ...adapters import Obstacle, _resuming
from ...adapters._script_objects import InexactError, ScriptObjects
from ...adapters._snapshots import Terms
from .. import shards
from . import colossal, models, rebinding, stages, variables
from .dealing import Dealing
from .found import Found
from .frames import Frames
from .nesting import Level, Loops
from .own_passes import OwnPasses
from .own_start import OwnStart
from .queues import Queues
from .stages import Ended
from .streams import Streams
from .tensors import Tensors

SAME_RANKS = "another number of ranks changes the global batch, which only a start without this number in its range does"


class PlainLoops(Loops):
    """caller, items: the frame and the iterable of the outermost loop
    objection: what is wrong with the script's call"""

    _terms = Terms(resizes_on_request=True)

    def __init__(self, caller: FrameType, items: Iterable[Any] | None, objection: str | None) -> None:
        ownership.declare_scripts(caller.f_globals.get("__name__", ""))
        self._caller, self._items, self._frames = caller, items, Frames(caller)
        self._entry = self._frames.entry
        outlived = stages.outlived(caller)
        reachable = {name: each for name, each in self._frames.reachable().items() if name not in outlived}
        self._found = Found(reachable, [items] if ownership.is_iterator(type(items)) else [])
        self._tensors = Tensors(self._found)
        self._objects: ScriptObjects | None = None
        self._streams, self._followed = self._fetched_from(), Streams()
        is_read_again = self._streams or ownership.is_iterator(type(items))  # a resume then makes all passes over their loaders
        self._own_passes = OwnPasses(self._found.loaders, self._has_loop, follows_workers=not is_read_again)
        self._steps, self._patches = wrapped.Steps(), Patches()
        self._dealing = Dealing(lambda line: self.snapshots.changed(line))
        self._resuming = contextlib.ExitStack()  # until the innermost loop of the snapshot has begun
        self._replaced: list[tuple[Any, Any]] = []  # until then, the objects of variables, each with its successor
        self._left_out: list[torch.Tensor] = []  # the ends of the stages that the script has skipped by itself
        self._start = OwnStart(self._frames, items, self._found.optimizers)
        name = " ".join(sorted({type(each).__name__ for each in self._found.models}))
        super().__init__(name, self._tensors.device(), self._start.step, objection)

    def _has_loop(self, frame: FrameType) -> bool:
        return any(level.caller is frame for level in self.levels)

    def _fetched_from(self) -> dict[str, Iterator[Any]]:
        live = set(map(id, variables.live(self._caller).values()))
        slots, iterators = self._found.slots, self._found.iterators
        return {path: each for path, each in iterators.items() if id(each) in live or id(each) in slots}

    # ---- for the driver

    def obstacles(self) -> Iterator[Obstacle]:
        reason = self._objection or missing("torch", OWN_LOOPS) or shards.obstacle() or self._tensors.obstacle()
        if reason:
            yield Obstacle(reason)

    def objects(self) -> dict[str, Any]:
        return {"model": self._tensors.model}

    def _tuned_objects(self) -> dict[str, Any]:
        self._arrange_models()
        optimizers = {f"optimizer{at or ''}": each for at, each in enumerate(self._found.optimizers)}
        schedulers = {f"scheduler{at or ''}": each for at, each in enumerate(self._schedulers().values())}
        return {"model": self._tensors.model, **optimizers, **schedulers}

    def _schedulers(self) -> dict[str, Any]:
        return {path: each for path, each in self._found.objects.items() if hasattr(type(each), "get_last_lr")}

    def _arrange_models(self) -> None:
        """Called once the snapshot is known, and before the models are numbered."""
        found, listed, stage = self._found, self.snapshots.models, len(self.snapshots.stages) - 1
        listed += [[]] * (stage + 1 - len(listed))
        found.models[:] = [found.models[at] for at in models.order(listed[stage], models.describe(found))]
        listed[stage], self._tensors = models.describe(found), Tensors(found)

    def _data(self) -> list[Any]:
        return [*self._found.loaders.values(), *([self._items] if isinstance(self._items, DataLoader) else [])]

    def world_sizes(self) -> tuple[list[int], str]:
        return [self.snapshots.run.world_size], SAME_RANKS

    def _script_objects(self) -> ScriptObjects:
        found = self._found
        restored = [self._items, *self._streams.values(), *found.stateful.values(), *found.sharding, *found.wrappers, self]
        held = {**self._frames.reachable(), **self._schedulers(), **found.kept, "<passes>": self._own_passes}
        loop = self._caller.f_globals["__name__"] if variables.is_module(self._caller) else None
        held = {path: held[path] for path in sorted(held) if not path.startswith("~~")}
        loaders = {path: each for path, each in found.loaders.items() if ownership.is_fetched_from(each) and each is not self._items}
        roots = Roots({"": self._frames.holder}, found.models, found.optimizers, restored, loop=loop, held=held, loaders=loaders)
        self._objects = ScriptObjects(roots, is_sharded=True, keeps_results=not shards.has_flat_parameters(self._tensors.model))
        self._objects.collect = self._collect
        self._objects.lacks = lambda slot: slot[0] == "<>." and bool(self._frames.unknown([slot[1]]))
        self._objects.refer_to_parameters()
        return self._objects

    def resume(self, folder: Path) -> None:
        snapshots = self.snapshots
        obstacle = next(filter(None, gather(self._obstacle_to_resizing())), None) if self.is_resized else None
        if obstacle:
            snapshots.leave_for_size(obstacle)
        if self.is_resized:
            has_loader = any(each[0] for each in snapshots.record.get("shares", {}).values()) or self._found.loaders
            batch = "" if has_loader else "; the script chooses each rank's samples itself, so its global batch may change"
            snapshots.changed(f"the run continues with {snapshots.run.world_size} ranks instead of {snapshots.world_size}{batch}")
        super().resume(folder)
        if snapshots.is_edited and snapshots.record and not (self._is_skipped() or self._has_loaded()):
            for line in edited.overruled(snapshots.record.get("firsts", {}), self._start.firsts(self._entry)):
                snapshots.changed(line)

    def _obstacle_to_resizing(self) -> str | None:
        record = self.snapshots.record
        if self._streams or any(record.get("streams", {}).values()) or record.get("queues") or self._found.queues:
            return "each rank fetches from an iterator of its own, whose remaining samples Muster cannot deal among other ranks"
        if self._tensors.is_sharded() and (record.get("ended") or (self._objects and self._objects.has_tensors(record["objects"]))):
            return "the script's own objects or its earlier stages hold tensors, which may be shards of that many ranks"
        return self._tensors.obstacle_to_resizing()

    def open(self) -> bool:
        has_trained = _resuming.host_notes().has(_resuming.HAS_TRAINED)
        if not super().open():
            return False
        self._steps.begin(self.snapshots.run.step, colossal.scaling())
        self._steps.is_exact = has_trained and bool(self.snapshots.step)
        self._left_out = self.snapshots.record.get("ended", [])[: len(self.snapshots.stages) - 1]
        own_saves.watch_torch_save(self._patches, self._count_of_own_save)
        for path, iterator in self._streams.items():
            owner = self._found.loaders.get(path.rpartition(".")[0])
            self._replace(iterator, self._followed.follow(f"stream {path}", iterator, owner, self.snapshots))
        self._queues = Queues(self._found.queues, self.snapshots.run, self._patches)
        self._queues.resumed(self.snapshots.record.get("queues", ()))
        own = self._own_passes
        own.run = self.snapshots.run
        for path, position in own.positions.items():
            self._register(f"workers {path}", position)
        if own.loaders:
            own.passes.update({path: count for path, count in self.snapshots.record.get("persistent", {}).items() if path in own.passes})
            self._patches.wrap(DataLoader, "__iter__", own.iterate)
        return True

    def _register(self, name: str, position: positions.DataPosition) -> None:
        snapshots = self.snapshots
        snapshots.run.register(**{name: position.state(snapshots.run)})
        if name in snapshots.record.get("positions", ()):
            snapshots.resume_position(name)

    def _replace(self, iterator: Iterator[Any], replacement: Iterator[Any]) -> None:
        if replacement is not iterator:
            for holder, key in self._found.slots.get(id(iterator), ()):
                holder[key] = replacement
            named = {name: replacement for name, each in self._entry.items() if each is iterator}
            variables.assign(self._caller, named)
            self._entry.update(named)

    def _turns(self, level: Level, depth: int) -> Iterator[Any]:
        self._start.loop_begins(depth)
        record = self.snapshots.record
        if record:
            saved = record.get("shares", {}).get(depth)
            level.done = self._dealing.resumes(depth, level.items, self._positions[depth], level.done, saved, self.is_resized)
        else:
            self._dealing.begins(depth, level.items)
        return self._followed.watching(depth, functools.partial(super()._turns, level, depth))

    def _ends(self) -> None:
        self._steps.end()
        self._patches.close()
        self._dealing.close()
        self._resuming.close()
        self._objects = None

    # ---- snapshots

    def _whole_steps(self) -> int | None:
        self._frames.clear()
        return None if self._steps.accumulates else self._steps.count

    def _carried(self) -> dict[str, Any]:
        return {path: positions.carried(each) for path, each in self._found.loaders.items()}

    def _carry_on(self, states: dict[str, Any]) -> None:
        for path in states.keys() & self._found.loaders.keys():
            positions.carry_on(self._found.loaders[path], states[path])

    def _has_resumed_itself(self, record: dict[str, Any]) -> bool:
        return self._start.differs(record) or super()._has_resumed_itself(record)

    def _is_further(self, record: dict[str, Any]) -> bool:
        return self._start.is_further(record)

    def _begin_as_before(self, record: dict[str, Any]) -> None:
        self._start.begin_as_before(record)

    def _has_loaded(self) -> bool:
        return self._start.has_loaded()

    def _count_of_own_save(self) -> int | None:
        return None if self.snapshots.is_saving else self._start.updates()

    def _collect(self) -> dict[str, Any]:
        return self._frames.collect(self.levels[-1].caller, [level.items for level in self.levels])

    def _write(self, folder: Path) -> dict[str, Any]:
        self._require_known_optimizers()
        readers = [self._positions[depth].reader() for depth in range(len(self.levels))]
        return {
            **self._start.state(self._collect(), len(self.levels) - 1),
            "tensors": self._tensors.save(folder, self._steps.has_used_gradients),
            "loaders": self._carried(),
            "persistent": self._own_passes.passes,
            "streams": self._followed.state([depth for depth, reader in enumerate(readers) if not (reader and reader.skips_indices)]),
            "queues": self._queues.read,
            "shares": self._dealing.state(),
            "plain": self._plain_states(),
            "ended": self._ended_states(),
        }

    def _plain_states(self) -> dict[str, Any]:
        """Returns what a checkpoint of the script's own would have beside its models, for `muster checkpoints export`."""
        found = self._found
        stock = {path: each for path, each in self._schedulers().items() if type(each).__module__.startswith("torch.optim.")}
        states = {path: {key: value for key, value in vars(each).items() if _is_plain(value)} for path, each in stock.items()}
        numbers = {name: each for name, each in vars(self._frames.holder).items() if type(each) in (int, float)}
        return {"optimizers": [found.paths[id(each)] for each in found.optimizers], "schedulers": states, "numbers": numbers}

    def _require_known_optimizers(self) -> None:
        unknown = next((each for each in self._steps.optimizers if not self._tensors.knows(each)), None)
        if unknown is not None:
            raise InexactError(f"the loop uses a {type(unknown).__name__} that its variables did not lead to when it began")

    def _objects_at_turn(self) -> Any:
        try:
            return self._objects.entries() if self._objects and self.snapshots.is_on else None
        except Exception:  # noqa: BLE001 - the script's objects may be anything, and a snapshot names what it cannot copy
            return None
        finally:
            self._frames.clear()

    def _read(self, record: dict[str, Any], is_innermost: bool) -> None:
        """The code between two loops gets the objects as they were when it first ran. Data is read again with its own first state,
        and with the snapshot's state of all other objects, which a generator may want to log."""
        items, depth = self.levels[-1].items, len(self.levels) - 1
        try:
            added = self._tensors.load(self.snapshots.folder, record["tensors"], self.snapshots.world_size if self.is_resized else None)
        except shards.OtherTensorsError as error:
            raise shards.OtherTensorsError(self._by_variables(error.differences)) from None
        if added and not depth:
            self.snapshots.changed(additions.fresh(self._by_variables(added)))
        if len(record["levels"]) == 1 and not ownership.is_iterator(type(self._items)):  # which reads its loader again
            self._carry_on(record["loaders"])
        last = (record["objects"] or {}).get("entries", {})
        if not is_innermost:
            begun = next(iter(record.get("begun", ())[depth:]), None)
            self._restore(last if begun is None else begun, items)
            self._resuming.enter_context(added_groups.repeated())
        elif not (items is None or type(items) in (range, list, tuple, DataLoader)):
            self._restore(last, items, is_read_again=True)

    def _by_variables(self, names: list[str]) -> list[str]:
        """Replaces the model's number, with which the name of a tensor begins, by the script's variable."""
        paths = {str(at): each.path for at, each in enumerate(self.snapshots.models[-1])}
        return [f"{paths.get(at, at)}.{key}" for at, _, key in (name.partition(".") for name in names)]

    def _restore(self, entries: Any, items: Any, is_read_again: bool = False) -> None:
        self._frames.clear()
        if self._objects:
            self._objects.load_entries(entries, items if is_read_again else None)
        replaced = self._frames.assign(self.levels[-1].caller)
        rebinding.rebind(items, {id(old): new for old, new in replaced if not (is_read_again and is_generator(old))})
        self._replaced += replaced

    def _arrive(self) -> None:
        self._resuming.close()
        self._frames.clear()
        objects = self.snapshots.record["objects"]
        if self._objects and objects:
            self._objects.revert_others(objects["entries"])
        self.begin_step()
        newest: dict[int, Any] = {}
        for old, new in reversed([*self._replaced, *self._frames.assign(self.levels[-1].caller)]):
            newest[id(old)] = newest.get(id(new), new)
        for level in self.levels:
            rebinding.rebind(level.items, newest)
        self._replaced = []

    # ---- stages

    def _ended_states(self) -> list[torch.Tensor]:
        return self._ended.states if self._ended else self._left_out

    def follows(self, ended: Ended | None, otherwise: str) -> None:
        if ended is None or ended.is_next_epoch(self._found.optimizers):
            problem = otherwise
        else:
            problem = ended.problem or ("" if ended.has_same_group() else "the script has made a new process group since its last loop")
            problem = problem or next((each.reason for each in self.obstacles()), "")
        self._objection = next(filter(None, gather(problem)), None)
        self._ended = None if self._objection else ended

    def _end_stage(self) -> Ended | None:
        if stop.is_over() or not (self.snapshots.is_on and self._objects):
            return None
        del self.levels[1:]
        states, problem = list(self._ended_states()), ""
        try:
            states.append(self._state_at_end(self._objects, sum(map(len, states))))
        except InexactError as error:
            problem = str(error)
        except Exception as error:  # noqa: BLE001 - the training is over, and must not fail for this
            problem = f"the end of the loop before it could not be copied: {error!r:.200}"
        return Ended(self.snapshots, self._steps.count, [] if problem else states, self._found.optimizers, problem)

    def _state_at_end(self, objects: ScriptObjects, taken_bytes: int) -> torch.Tensor:
        if self._streams or self._own_passes.passes:
            raise InexactError("the loop before it has read from an iterator or from persistent workers, which a resume would not advance")
        if taken_bytes + self._tensors.size() > stages.BYTES_MAX:
            raise InexactError(stages.TOO_LARGE)
        self._require_known_optimizers()
        self._collect()
        state: dict[str, Any] = {"tensors": self._tensors.state_alone(self._steps.has_used_gradients), "objects": objects.state()}
        state["settings"] = self.snapshots.constructed()
        return stages.packed({**state, "random": Defaults(self.device).state_dict(), "loaders": self._carried()})

    def _skip_stage(self) -> Ended:
        snapshots = self.snapshots
        states = snapshots.record["ended"][: len(snapshots.stages)]
        if self._objects is None:
            raise InexactError("Muster cannot follow the script's objects")
        state = stages.unpacked(states[-1], snapshots)
        self._tensors.load_alone(state["tensors"])
        self._objects.load(state["objects"])
        snapshots.override_settings(state.get("settings"))
        self._frames.assign(self._caller)
        self._carry_on(state["loaders"])
        Defaults(self.device).load_state_dict(state["random"])
        snapshots.skips_stage()
        return Ended(snapshots, snapshots.step, states, self._found.optimizers)


def _is_plain(value: Any) -> bool:
    parts = value if type(value) in (list, tuple) else [*value, *value.values()] if isinstance(value, dict) else [value]
    return all(type(each) in ownership.PLAIN for each in parts)
