"""The changes in a script's objects since training began. Each rank records them in each step, and a recovery restores them."""

from __future__ import annotations

import contextlib
import functools
import os
import pathlib
import re
import time
from collections.abc import Callable, Collection, Iterable, Iterator
from typing import Any, NamedTuple, TypeVar

import torch

from .._data.run_view import RunView
from .._groups.spread import distinct, gather, gather_alike
from .._overhead.budget import budget
from .._state.perrank import PerRank
from .._state.plain import PlainState, ReplacedTuple
from .._state.rankplan import STATE_LOST, LostError
from .._state.validation import SCRIPT, SCRIPT_LARGE
from . import copies, edited, late_changes
from .arrays import Buffer, OptimizerState
from .copies import Copier, Copy, Large, Slots
from .graph import Graph, Roots
from .late_folders import LateFolders, Made
from .load_check import LoadCheck
from .nodes import Attributes, RandomState
from .read_counters import ReadCounters
from .sweep import Slot, Sweep

DEEP_SHARE = 0.15  # of the budget for checks
FILES_MAX = 64
NAMES_MAX = 5

F = TypeVar("F", bound="Callable[..., Any]")


class Record(NamedTuple):
    """The recorded script state of one rank. It is stored as a tuple, so fields are only added.

    place: the rank and the world size
    is_open: taken before the step's update
    history, earlier: the late changes so far, and before this step
    ahead: state slots that change while data is read, and so run ahead of the step; each with whether the user is warned
    files: the state slots that named a file or folder when training began
    is_resumed: the run has begun from a stored state, which a restart as a whole would lose
    folders: the folders that the script has made during training
    firsts: as from `edited.first_values`
    """

    place: tuple[int, int]
    entries: dict[Slots, bytes]
    uncopied: list[Slot]
    is_open: bool
    history: late_changes.History
    earlier: late_changes.History
    changed: dict[Slots, tuple[int, int]]
    ahead: dict[Slot, bool]
    files: dict[Slot, Any]
    is_resumed: bool = False
    folders: Made = ()
    firsts: dict[Slot, float] | None = None


EMPTY = Record((0, 0), {}, [], False, {}, {}, {}, {}, {})
STOPPED: Slot = ("the script's objects", "")


def _guarded(method: F) -> F:
    """The script's objects may be anything. If following them fails, training continues, and a recovery reports the missing state."""

    @functools.wraps(method)
    def call(self: ScriptState, *arguments: Any, **options: Any) -> Any:
        try:
            return None if self.has_failed else method(self, *arguments, **options)
        except Exception as error:  # noqa: BLE001
            self.fail(error)
            return None

    return call  # type: ignore[return-value]


class ScriptState:
    """The script's state in one training, through all groups of a process. In each group an adapter calls `attach`, `run.restore`,
    and then `revert` and `load`. The adapter calls `watch` before the last two, at the same point of the script in each process."""

    _run: RunView  # set by `attach`

    def __init__(self) -> None:
        self.has_failed = False
        self.buffers_differ: bool | None = None  # between the ranks before step 1; None if this process was not there
        self.read_counters = ReadCounters()
        self._graph: Graph | None = None
        self._folders, self._load_check = LateFolders({}, {}), LoadCheck(self._tell)
        self._sweep, self._copier = Sweep({}), Copier({})
        self._optimizers: list[torch.optim.Optimizer] = []
        self._record = EMPTY
        self._large: Large = {}
        self._sums: late_changes.Sums = {}
        self._files: dict[Slot, Any] = {}
        self._pinned: dict[Slots, bytes] = {}  # the first values of the objects that are always recorded, such as iterators
        self._has_resumed = self._has_warned = False
        self._is_saved = False  # `_record` was restored; a state from an earlier release has none
        self._lost: set[Slot] = set()
        self._unnoticed: set[Slot] = set()  # had changed at some time before the recovery
        self._left_as: tuple[int, int] | None = None  # the rank and the world size in the former group
        self._left_with: set[Slot] = set()  # the changes at its end
        self._found_late: dict[str, range] = {}  # by path, the steps whose records may lack a change that had happened
        self._commits, self._deep_due, self._deep_step = 0, 0.0, 0

    def fail(self, error: Exception) -> None:
        self.has_failed, self._graph, self._large = True, None, {}
        self.read_counters = ReadCounters()
        self._record = EMPTY._replace(uncopied=[STOPPED], is_resumed=self._record.is_resumed)
        self._run.tuned(f"{self._consequence()}, because Muster no longer records the script's own objects: {error!r:.200}")

    def _tell(self, line: str) -> None:
        self._run.tuned(line)

    @property
    def graph(self) -> Graph | None:
        """None before `watch`, and after `fail`."""
        return self._graph

    def can_step_down(self) -> bool:
        """Whether a restart as a whole loses only steps of this start."""
        return bool(self._run.step_down) and not self._record.is_resumed

    def _consequence(self) -> str:
        stops = "after a failure the run stops, unless the script has a checkpoint of its own"
        return stops if self.can_step_down() else "a recovery may not be exact"

    # ---- groups

    def attach(self, run: RunView, optimizers: Iterable[torch.optim.Optimizer]) -> None:
        """Called before the other calls of a group."""
        self._run, run.script_state, self._deep_step = run, self, run.step
        self._optimizers = [] if run.sharded else list(optimizers)
        self._large, self._is_saved, self._lost, self._commits, self._has_resumed = {}, False, set(), 0, False
        record = PerRank(ReplacedTuple(lambda: self._record, self._set), self._resized, early=True)
        run.register(**{SCRIPT: record, SCRIPT_LARGE: PlainState(lambda: self._large, lambda large: setattr(self, "_large", large))})

    def _set(self, fields: tuple[Any, ...]) -> None:
        self._record, self._is_saved = Record(*fields[: len(Record._fields)]), True

    def _resized(self, records: list[tuple[Any, ...]]) -> tuple[Any, ...]:
        return next((each for each in records if each[0][0] == self._run.rank), records[-1])

    def complete(self) -> None:
        """Called by all ranks within `run.restore`. Raises LostError on all ranks if a snapshot would restore more state."""
        run, record = self._run, self._record
        if not run.step or not self._is_saved:
            self._record, self._is_saved = EMPTY._replace(ahead=record.ahead, uncopied=[STOPPED] * self.has_failed), False
        if not run.step or not any(gather(self._record.is_open)):
            return
        record = self._record
        changed = {slots: (before, record.entries.get(slots)) for slots, (before, _) in record.changed.items()}
        others = [late_changes.Committed(*each) for each in gather(None if record.is_open else (record.earlier, changed)) if each]
        entries, lost = late_changes.complete(record.entries, record.history, others) if record.is_open else (record.entries, [])
        anywhere = [slot for each in gather(lost) for slots in each for slot in slots]
        if anywhere and run.can_roll_back():
            raise LostError(f"a rank failed in the update of step {run.step}, before it had recorded {named(anywhere)}")
        history = {**record.history, **late_changes.between(record.entries, entries)}
        self._record = record._replace(entries=entries, history=history, is_open=False)
        self._lost |= {slot for slots in lost for slot in slots}

    @_guarded
    def watch(self, roots: Callable[[], Roots]) -> None:
        """Takes the baseline, unless this process has a baseline."""
        if self._graph is None:
            given = roots()
            self._graph = graph = Graph(given)
            self._folders = LateFolders(graph.nodes, given.held)
            self.read_counters.find(graph)
            self.read_counters.leave_out(self._record.ahead)
            for index in range(len(self._optimizers)):
                graph.nodes[_of_optimizer(index)] = OptimizerState(functools.partial(self._optimizer, index))
            self._sweep, self._copier = Sweep(graph.nodes), Copier(graph.paths)
            self._files, self._pinned = _files(graph), self._copier.copy(self._sweep.changes(), reused={}).entries
            left_out = graph.cut_at or graph.skipped
            if left_out:
                text = f"the script has over {graph.data_objects_max} objects, and a recovery does not restore the farthest"
                self._run.say(f"{text}, such as {named([(left_out, '')])}; pass constant data to muster.stateless")
        for node in self._graph.nodes.values():
            node.rebase()

    def _optimizer(self, index: int) -> torch.optim.Optimizer:
        return self._optimizers[index]

    def start_over(self) -> None:
        """At step 0: the objects get their first values again, and the next `watch` takes a new baseline."""
        self._record, self._is_saved = EMPTY._replace(entries=self._pinned), True
        self.revert()
        self.load()
        self._graph, self._is_saved, self._left_as, self._found_late = None, False, None, {}

    def leaves(self) -> None:
        """The group has ended. A change that only a deep sweep finds has happened at an unknown time."""
        self._note_unnoticed()
        self._sweep.forget()

    @_guarded
    def _note_unnoticed(self) -> None:
        if self._graph:
            self._left_as, self._left_with = (self._run.rank, self._run.world_size), set(self._sweep.changes())
            self._unnoticed = self._sweep.changes(deep=True).keys() - self._left_with if self._commits else set()

    # ---- recovery

    @_guarded
    def revert(self) -> None:
        """Undoes the changes that the restored record lacks. The set-up of the script's hooks for another rank or world size stays."""
        if not (self._graph and self._is_saved):
            return
        record, changes = self._record, self._sweep.changes(everywhere=True)
        kept = {*(slot for slots in record.entries for slot in slots), *record.uncopied, *record.ahead, *self._unnoticed}
        copy = self._copier.copy({slot: value for slot, value in changes.items() if slot not in kept}, reused={})
        has_moved = self._left_as not in (None, (self._run.rank, self._run.world_size))
        for path, key in (*(slot for slots in copy.entries for slot in slots), *copy.uncopied):
            node = self._graph.nodes[path]
            self._sweep.ask_again(path)
            if self._run.step in self._found_late.get(path, ()):
                self._lost.add((path, key))
            try:
                if has_moved and isinstance(node, Attributes) and (path, key) not in self._left_with:
                    node.accept(key)
                else:
                    node.revert(key)
            except LookupError:
                self._lost.add((path, key))

    @_guarded
    def load(self) -> None:
        """Writes the restored record, where the objects differ from it."""
        if not (self._graph and self._is_saved):
            return
        record, run = self._record, self._run
        self.read_counters.leave_out(record.ahead)
        self._adopt_files(self._graph)
        self._folders.make(record.folders)
        now = self._copier.copy(self._changes(), reused={}, deep=True).entries
        stale = {slots: entry for slots, entry in record.entries.items() if entry != now.get(slots) or entry.startswith(copies.LARGE)}
        missing = {slots for slots, entry in stale.items() if entry.startswith(copies.LARGE) and not self._has_large(slots, entry)}
        if record.place != (run.rank, run.world_size):  # which rank updates which parameter has changed
            missing |= {slots for slots in record.entries if slots[0][0].startswith("the state of optimizer")}
        torn = {path for slots in missing if stale.get(slots) != now.get(slots) for path, _ in slots}  # such as a cache and its length
        for slots in sorted(stale, key=lambda slots: bool(slots[0][1])):  # containers before their iterators
            if any(path in torn for path, _ in slots) or (slots not in missing and not self._write(self._graph, slots, stale[slots])):
                self._lost |= set(slots)

    def _has_large(self, slots: Slots, entry: bytes) -> bool:
        return slots in self._large and copies.fingerprint(self._large[slots]) == entry

    def _write(self, graph: Graph, slots: Slots, entry: bytes) -> bool:
        raw, *large = self._large[slots] if entry.startswith(copies.LARGE) else [entry]
        try:
            for (path, key), value in zip(slots, copies.values_of(slots, raw, graph.objects, large)):
                self._sweep.ask_again(path)
                graph.nodes[path].write(key, value)
        except Exception:  # noqa: BLE001 - the script may have changed, and its `__setstate__` may raise anything
            return False
        return True

    def _adopt_files(self, graph: Graph) -> None:
        """A new process may have named its output after the time."""
        record, run = self._record, self._run
        is_successor = record.files and not run.is_new_start and record.place == (run.rank, run.world_size)
        for (path, key), name in record.files.items() if is_successor else ():
            node = graph.nodes.get(path)
            if not isinstance(node, Attributes) or type(node.base.get(key)) is not type(name):
                continue
            if node.base[key] != name and os.path.exists(str(name)):
                node.base[key] = self._files[path, key] = name
                node.write(key, name)
                self._sweep.ask_again(path)

    def resumes(self) -> None:
        """The first step or tail of the group follows."""
        run, record = self._run, self._record
        lost, self._lost, self._unnoticed = {*self._lost, *self._unnoticed, *record.uncopied}, set(), set()
        has_resumed, self._has_resumed = self._has_resumed, True
        if has_resumed:
            return
        if not run.form["startStep"]:
            self._pin_own_buffers()
            return
        self._record = record._replace(is_resumed=record.is_resumed or run.is_new_start)
        firsts = record.firsts if run.is_edited and record.firsts else {}
        for line in edited.overruled(firsts, edited.first_values(self._graph.nodes if self._graph else {}, firsts)):
            run.changed(line)
        if self.has_failed or lost:
            names = named(lost or [STOPPED])
            if self.can_step_down():
                run.step_down(f"a recovery cannot restore {names}")
            run.doubt(STATE_LOST, f"rank {run.rank} continues after step {run.step} without the values of {names}")
        ahead = [slot for slot, is_told in record.ahead.items() if is_told]
        if ahead and self._is_saved:
            run.say(f"a recovery does not restore {named(ahead)}, which the script changes while it reads data")
        self._is_saved = False

    def _pin_own_buffers(self) -> None:
        """Called by all ranks. Without DDP's broadcast, a buffer may differ between ranks although it never changes."""
        if self._run.sharded or self._run.world_size == 1:
            return
        buffers = {path: node for path, node in self._graph.nodes.items() if isinstance(node, Buffer)} if self._graph else {}
        digests = {path: digest for path, node in buffers.items() if (digest := node.digest())}
        everywhere = distinct(gather_alike(digests))
        own = [path for path, digest in digests.items() if any(others.get(path) != digest for others in everywhere)]
        self.buffers_differ = bool(own)
        for path in own:
            buffers[path].pin()

    # ---- steps

    def _changes(self, deep: bool = False) -> dict[Slot, Any]:
        changes = self._sweep.changes()
        late = self._sweep.take_late()
        if deep:
            before, changes = changes, self._sweep.changes(deep)
            late += [path for path, _ in changes.keys() - before.keys()]
        self._found_late.update(dict.fromkeys(late, range(self._deep_step + 1, self._run.step + 1)))
        self._deep_step = self._run.step + 1 if deep else self._deep_step
        return {slot: value for slot, value in changes.items() if slot not in self._record.ahead}

    def _note(self, copy: Copy, **fields: Any) -> None:
        place = self._run.rank, self._run.world_size
        if copy.uncopied and not self._has_warned and not fields.get("is_open"):
            self._has_warned = True
            self._run.say(f"{self._consequence()}, because a recovery cannot restore {named(copy.uncopied)}; see muster.stateless")
        self._record = self._record._replace(place=place, entries=copy.entries, uncopied=copy.uncopied, files=self._files, **fields)

    @_guarded
    def before_update(self) -> None:
        """Other ranks may complete the step from now on, even if this rank fails."""
        if self._graph:
            self._note(self._copier.copy(self._changes(), reused=self._record.entries), is_open=True)

    def compare_optimizers(self) -> None:
        """Called by all ranks before each commit. PyTorch's own optimizers have the same state on all ranks."""
        self._commits += 1
        custom = [at for at, each in enumerate(self._optimizers) if not type(each).step.__module__.startswith("torch.optim")]
        if custom and self._run.world_size > 1 and self._commits & (self._commits - 1) == 0:
            nodes: Any = [self._graph.nodes[_of_optimizer(at)] for at in custom] if self._graph else []
            digests = gather([node.digest(with_values=self._commits == 1) for node in nodes])
            for index, node in enumerate(nodes):
                node.is_own = node.is_own or len({each[index] for each in digests if each}) > 1

    @_guarded
    def commits(self) -> None:
        if self._graph:
            before, began = self._record, time.monotonic_ns()
            deep = self._commits <= 2 or budget.trained_ns >= self._deep_due
            changes = self._changes(deep)
            copy = self._copier.copy(changes, deep=deep)
            begin_load_check(self._load_check, self._copier, copy, self._graph)
            self._deep_due = budget.due_ns(time.monotonic_ns() - began, DEEP_SHARE) if deep else self._deep_due
            changed = late_changes.between(before.entries, copy.entries, self._sums) if before.is_open else {}
            self._sums = {slots: (copy.entries.get(slots), last) for slots, (_, last) in changed.items()}
            self._large = copy.large
            history, folders = {**before.history, **changed}, self._folders.made(changes)
            firsts = edited.first_values(self._graph.nodes, changes) or None
            self._note(copy, is_open=False, history=history, earlier=before.history, changed=changed, folders=folders, firsts=firsts)

    @_guarded
    def tail_ends(self) -> None:
        if self._graph:
            copy = self._copier.copy(self._changes())
            self._large = copy.large
            self._note(copy)

    @_guarded
    def stamp(self) -> Any:
        """Returns a value that differs from a former stamp if the script's state may have changed since."""
        if self._graph is None:
            return None
        return object() if self._large else self._copier.copy(self._changes(), reused={}).entries

    @contextlib.contextmanager
    def reading(self, generators: Collection[Any]) -> Iterator[None]:
        """Around the first read of a pass over the training data.

        generators: the generators that the position in the data restores"""
        before = self._small_entries()
        yield
        self._note_ahead(before, generators)

    @_guarded
    def _small_entries(self) -> dict[Slots, bytes]:
        return self._copier.copy(self._changes(), reused=self._record.entries).entries if self._graph else {}

    @_guarded
    def _note_ahead(self, before: dict[Slots, bytes], generators: Collection[Any]) -> None:
        if self._graph:
            graph, values = self._graph, self._changes()
            moved = [slot for slots in late_changes.between(before, self._small_entries()) for slot in slots]
            ahead = {slot: type(values.get(slot)) in (int, float) or isinstance(graph.nodes[slot[0]], RandomState) for slot in moved}
            ahead.update({(graph.paths[id(each)], ""): False for each in generators if id(each) in graph.paths})
            has_cache = any(type(values.get(slot)) not in (int, float) and not isinstance(graph.nodes[slot[0]], RandomState) for slot in moved)
            if not (has_cache or self.read_counters.has_opened()):  # a counter might describe what a new process lacks
                ahead = {slot: is_told for slot, is_told in ahead.items() if slot not in self.read_counters}
            self.read_counters.leave_out(ahead)
            self._record = self._record._replace(ahead={**self._record.ahead, **ahead})


def begin_load_check(check: LoadCheck, copier: Copier, copy: Copy, graph: Graph) -> None:
    """Begins a test load of the copy that the copier has just made, if the copy has objects of new classes."""
    if copier.kinds:
        classes = [(str(kind.__module__), kind.__qualname__) for kind in copier.kinds]
        copier.kinds.clear()
        check.begin(classes, lambda: {named(slots): load for slots, load in copies.loads_to_check(copy, graph.objects).items()})


def _of_optimizer(index: int) -> str:
    return f"the state of optimizer {index}"


def _files(graph: Graph) -> dict[Slot, Any]:
    attributes = {path: node.base for path, node in graph.nodes.items() if isinstance(node, Attributes)}
    names = [((path, key), value) for path, base in attributes.items() for key, value in base.items() if _names_a_file(value)]
    return dict(names[:FILES_MAX])


def _names_a_file(value: Any) -> bool:
    """Only a name with digits can differ in a new process."""
    name = str(value) if type(value) in (str, pathlib.PosixPath) else ""
    return len(name) < 1024 and bool(re.search(r"\d", name)) and os.path.exists(name)


def named(slots: Iterable[Slot]) -> str:
    names = sorted({re.sub(r"^(__main__|<>)\.|[<>]", "", f"{path}{key}") for path, key in slots})
    shown = [name if name.startswith("the ") else f"`{name}`" for name in names[:NAMES_MAX]]
    return ", ".join(shown) + (f" and {len(names) - NAMES_MAX} more" if len(names) > NAMES_MAX else "")
