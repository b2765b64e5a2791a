"""The snapshots of one training in a script that is restarted as a whole, whatever its framework.

A snapshot is the framework's own checkpoint. Its folder `muster` adds a header, and a record for each rank of what the framework
leaves out: random number generators, the position in the data, and the script's own objects.
"""

from __future__ import annotations

import atexit
import json
import math
import os
import sys
import time
import traceback
from collections.abc import Callable, Iterable, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple, NoReturn

import torch

from .._agent import script
from .._groups.spread import gather
from .._identity.built import is_started_by_shell
from .._identity.check import check as check_job
from .._launch import restarted_output
from .._launch.first_training import SKIPS_FIRST
from .._objects.load_check import LoadCheck
from .._objects.script_state import named
from .._patching import LASTING, Patches
from .._position.findings import OWN_PARTS
from .._position.positions import binds_size
from .._recovery import changes, ending, levels, own_errors, own_saves, progress, rank, stop
from .._recovery.output_folder import OutputFolder
from .._recovery.unused_state import SEVERAL, UNFINISHED, note
from .._rehearsal import recorder
from .._snapshots import store
from .._snapshots.capture import Capture
from .._snapshots.choice import ANOTHER, HAS_OWN, MISMATCH, OUTAGE, RAISED, REFUSED, SIZE, STATE, Facts, signs
from .._snapshots.folder import Folder
from .._state import additions, ddp_ignored, edition
from .._state.edition import revision
from .._state.hyperparameters import Hyperparameters
from .._state.rng import Defaults
from .._step_counting.updates import StepCounter
from .._tensors.memory import view_of
from .._tensors.parts import stored
from ..elastic import PEER_LOST, TRANSPORT, _mentions
from . import _resuming
from ._loader_run import LoaderRun, StrictFindings
from ._resumed_errors import ResumedErrors
from ._script_objects import InexactError, MisfitError, ScriptObjects
from ._which_training import Call

VERSION = 1
HEADER = "muster/training.json"
ADAM_BYTES = 12  # the size of a trained element with its two moments
TRIED_AFTER = 3  # the steps after which the script's objects are test-loaded, if no snapshot has come before
FAILED_SAVES, FIXED_SIZE = "failed snapshots", "fixed size"  # subjects of the host's notes
FAILED_SAVES_MAX = 2  # in a row. A rank that fails alone may leave the others in a collective, which costs a restart each time
SAME_SIZE = "the snapshot fits no other number of ranks, and the script has no checkpoint of its own"
ENDED = "its training has ended"
SMALL_FILES_BYTES = 1 << 20  # room for the files that a framework writes without `torch.save`
OF_AN_OUTAGE = ("timed out", "timeout", "connection", "out of memory", "no space left")
SAVED_SETTINGS = "the job has changed, but the framework loads its own optimizer, so an edited learning rate or schedule may have no effect"
MISFIT = "the saved state does not fit the script"  # the master repeats it to the next process, in the reason of its decision
OF_A_MISFIT = ("in loading state_dict", "has changed: ", "parameter group")  # in the errors of PyTorch and of Muster's loaders
OTHER_KIND = "it was saved at another recovery level, or by another part of the script"


class Terms(NamedTuple):
    """Which snapshots a training can load.

    is_bound_to_name: only the snapshots of a training of the same name
    resizes_on_request: also the snapshots of another number of ranks, if the user has asked for this number
    """

    is_bound_to_name: bool = False
    resizes_on_request: bool = False


USUAL_TERMS = Terms()


class Snapshots:
    """All ranks call each method.

    step, world_size: describe the snapshot from which this process can resume; `step` is 0 without one
    record: this rank's part of that snapshot, from `unpack` until `resumed`
    output: the output folder; after `unpack`, the snapshot's folder if the script has named a new folder after the time
    stages: the name and the call of each of the script's consecutive loops, up to the current one
    models: by stage, how the adapter lists its models; at first the snapshot's lists
    is_edited: the user has changed the job since the snapshot
    is_foreign: another run has saved the snapshot, so its folders are not this run's
    """

    first: Snapshots | None = None  # of this process's first training; step numbers do not tell a later training from it
    trainings = 0  # how many trainings this process has begun

    @staticmethod
    def claim(identity: str, device: torch.device, obstacle: str | None = None, output: Any = None, terms: Terms = USUAL_TERMS) -> Snapshots | None:
        """obstacle: why this set-up cannot resume from memory
        output: the training's folder, if it is not the working folder"""
        Snapshots.trainings += 1
        if Snapshots.trainings == 2 or (Snapshots.trainings == 1 and StepCounter.current):
            note(SEVERAL).write(b"noted", stores=rank.this().number == 0)
        if Snapshots.first:
            Snapshots.first.ends()
            restarted_output.will_not_resume()
            obstacle = obstacle or "only a script's first training has snapshots"
        if obstacle:
            rank.say_level(levels.without_snapshots(obstacle))
            return None
        claimed = store.claim("the framework's trainer")
        Snapshots.first = Snapshots(claimed, f"{os.path.basename(sys.argv[0])} {identity}", device, output, terms) if claimed else None
        if claimed:
            restarted_output.will_resume()
        return Snapshots.first

    def __init__(self, claimed: store.Store, identity: str, device: torch.device, output: Any = None, terms: Terms = USUAL_TERMS) -> None:
        self._store, self._identity, self._device, self._terms = claimed, identity, device, terms
        self.models: list[Any] = []
        self.is_edited = self.is_foreign = False
        self._saved_edition = revision(), 0
        self._tolerance = Patches()  # tolerates added modules, from `unpack` until `resumed`
        self.output, self._working = OutputFolder.of(output), OutputFolder.of(None)
        self._former: list[OutputFolder] = []  # the snapshot's output and working folders
        self.run = LoaderRun()
        self.step, self.world_size = 0, self.run.world_size
        self.record: dict[str, Any] = {}
        self._folder: Folder | None = None
        self._objects: ScriptObjects | None = None
        self._problem: str | None = None  # the obstacle to further snapshots that this rank has found
        self._is_on = self._has_ended = self._is_wanted = self._has_tried = self._has_saved = self.is_saving = False
        self._files: dict[str, torch.Tensor] = {}
        self._call, self._name = Call.here(), identity  # the name of the snapshot's training
        self.stages: list[Any] = [[identity, self._call]]
        self._load_check, self._unjudged_steps = LoadCheck(self._tell), 0
        self._errors = ResumedErrors(self.run.rank, lambda error: _is_lost_peer(error) or _is_outage(error), self._fail_load)
        self._signs: list[str] = []  # how this training differs from the snapshot's training
        self._saves = _resuming.follow_own_saves()
        self._has_own = False  # the script has a checkpoint that may take the place of the snapshot
        self._own_path: Any = None
        self._is_loading = False  # from `unpack` until `resumed`
        self._beginning: Callable[[], None] | None = None  # `Store.begins`, deferred until the end of the load
        self._settings: Hyperparameters | None = None
        self._follows_misfit = False  # the script's own checkpoint is being loaded, since the snapshot has not fitted
        self._misfit = ""  # why this training cannot load the state that the master has named
        self._unread_step = 0
        saved = claimed.load(terms.resizes_on_request)
        self._look(saved)
        self._unread_step = claimed.foreign_step
        if self._unread_step:
            obstacle = script.connected().worker.obstacle if script.session else ""
            self._misfit = OTHER_KIND + (f" (the script cannot recover in place: {obstacle})" if obstacle else "")
            self._signs = signs(skips_first=any(gather(obstacle == SKIPS_FIRST)))
        # Changed data looks like another training, so the files are still compared. So does an edit, which only the comparison shows.
        is_next = bool(self._facts().step) and claimed.choice.ask_together(self._facts(own_step=1), self.run.rank).kind == ANOTHER
        check_job(saved.step if saved else claimed.choice.newest_step, is_next=is_next)
        self.is_edited = self.is_foreign or edition.is_edited(*self._saved_edition)
        self._signs += signs(edited=self.is_edited, resizes_on_request=terms.resizes_on_request)

    # ---- resuming

    def _look(self, saved: store.Saved | None) -> None:
        if saved is None:
            return
        self.step, self.world_size, self._files = saved.step, saved.world_size, saved.files
        own = saved.files.get(HEADER)
        header = gather(None if self.run.rank or own is None else json.loads(bytes(view_of(own))))[0] or {}
        if header.get("version", VERSION) > VERSION:
            self._store.choice.leave(f"{REFUSED} a later release of Muster has saved step {saved.step}; resume the run with that release")
        self.is_foreign = any(gather(changes.is_of_another_run(saved.step)))
        self._former = [] if self.is_foreign else [OutputFolder(*each) for each in header.get("folders", ())]
        self.models, self._saved_edition = header.get("models", []), tuple(header.get("edition", self._saved_edition))
        ended, call = _has_ended(header, self.run.rank == 0), self._call
        first = header.get("call", call._replace(offsets="") if ended else call)  # an earlier release has none
        stages = [[str(header.get("identity")), first], *header.get("stages", ())]
        stage = next((at for at, (name, place) in enumerate(stages) if [name, *place[:3]] == [self._identity, *call[:3]]), 0)
        stage = gather(stage)[0] if len(stages) > 1 else 0  # the script may leave out the stages that it has finished
        self._name, before = stages[stage][0], Call(*stages[stage][1][: len(call)])
        self.stages[:0] = stages[:stage]
        (former_script, former_name), (own_script, own_name) = (each.partition(" ")[::2] for each in (self._name, self._identity))
        is_one_of_several = is_started_by_shell()  # otherwise only the user can have changed the script's name or arguments
        if self._terms.is_bound_to_name and former_name != own_name:
            self._misfit = self._facts().change
        differences = signs(
            other_script=is_one_of_several and former_script != own_script,
            other_name=former_name != own_name,
            other_folder=any(not each.is_same(self.output) for each in self._former[:1]),
            other_turn=before.turn != call.turn,
            other_call=before.code == call.code and before.offsets != call.offsets,
            other_arguments=is_one_of_several and before.arguments != call.arguments,
            same_generation=header.get("generation") == script.connected().generation,
            has_ended=ended,
            has_several=any(gather(note(SEVERAL).read(fetches=self.run.rank == 0))),
        )
        self._signs = gather(differences)[0]  # other ranks may have folders and loops of their own

    def _drop(self, reason: str) -> None:
        """Training does not resume from the snapshot."""
        if self.step:
            rank.say_for_all(f"the snapshot of step {self.step} is not used, because {reason}")
        self.step, self._unread_step, self.world_size, self._misfit = 0, 0, self.run.world_size, ""
        self._files.clear()
        del self.stages[:-1], self.models[:]
        self._remove_folder()

    def _remove_folder(self) -> None:
        self._tolerance.close()
        if self._folder:
            self._folder.remove()
        self.record, self._folder, self._is_loading = {}, None, False

    def prefer_newer(self, own_step: float, reshards: bool = False, own_path: Any = None) -> None:
        """Has the master decide between the snapshot, the script's own checkpoint and step 0, or end the run.

        own_step: the step of the script's checkpoint; infinite if it cannot be read from the file at `own_path`"""
        self._own_path = own_path
        step = max(gather(own_step))
        if math.isinf(step) and self._store.choice.newest_step:
            noted_step = gather(None if self.run.rank else self._saves.step_of(own_path))[0]
            step = step if noted_step is None else noted_step
        self._follow(step, 0 if reshards or not self.step else self.world_size)

    def _facts(self, **own: Any) -> Facts:
        change = f"it belongs to the training `{self._name}`, and this one is `{self._identity}`"
        return Facts(self.step or self._unread_step, signs=self._signs, misfit=self._misfit, change=change, **own)

    def _follow(self, own_step: float, bound_world_size: int = 0) -> None:
        facts = self._facts(own_step=own_step, bound_world_size=bound_world_size)
        decision = _resuming.decide(self._store.choice, self._saves, facts, self.run.rank)
        self._has_own, self._follows_misfit = decision.has_own, MISFIT in decision.reason
        if decision.kind == SIZE:
            self.leave_for_size(SAME_SIZE)
        elif decision.kind == ANOTHER:
            if self.step:
                note(SEVERAL).write(b"noted", stores=self.run.rank == 0)
            self._drop(ENDED if "has_ended" in self._signs else f"it belongs to another training: {self._name}")
        elif decision.kind != STATE:
            if decision.reason and not self.step:
                rank.say_for_all(f"the script resumes from its own checkpoint instead of Muster's state, because {decision.reason}")
            self._drop(decision.reason)

    def leave_for_size(self, reason: str) -> NoReturn:
        """The run waits for the snapshot's number of ranks, or ends with exit code 2 if it cannot have that number."""
        _resuming.host_notes().note(FIXED_SIZE)
        self._store.leave_for_size([self.world_size], reason)

    def script_has_resumed(self, is_newer: bool) -> None:
        """Called after `unpack`, for a loop that has loaded a checkpoint of its own, which only the snapshot's record shows.

        is_newer: that checkpoint is further than the snapshot"""
        self._has_own = True
        if any(gather(is_newer)):
            self._follow(self.step + 1)
        else:
            self.run.findings = StrictFindings(self.run.findings, self._data_has_moved)

    def changed(self, line: str) -> None:
        """Shows what differs from the time before the snapshot, and adds it to the run's history."""
        if self.run.rank == 0:
            changes.tell(line, self.step)

    def _data_has_moved(self) -> None:
        self._fail_load(MISMATCH, "the script has moved on in its data after loading its own checkpoint")

    def _fail_load(self, tag: str, reason: str) -> None:
        self._store.choice.leave(" ".join([tag, *([HAS_OWN] if self._has_own else []), reason]))

    def note_settings(self, objects: Mapping[str, Any]) -> None:
        """Called before a load. Where the script now constructs an optimizer or a scheduler differently, the script's settings win."""
        self._settings = Hyperparameters(objects, self.run.world_size, is_first=True) if objects else None

    def constructed(self) -> str | None:
        """Returns what `override_settings` takes in a later process."""
        return self._settings.saved if self._settings else None

    def override_settings(self, constructed: str | None) -> None:
        """Applies the script's edited settings after a load."""
        is_new_start = _resuming.host_notes().is_first_state(gather, self.record.get("settings"))
        lines = self._settings.override(constructed, is_new_start, self.is_edited) if self._settings else []
        for line in [SAVED_SETTINGS] if self.is_edited and not (self._settings and self._settings.has_optimizer) else lines:
            self.changed(line)

    def _follow_edit(self, objects: ScriptObjects) -> None:
        """A saved value that has no place any more may have been renamed, and would be reset silently."""
        lines, lost = objects.follow_edit(self.record["objects"]) if self.is_edited and self.record.get("objects") else ([], [])
        lost, is_accepted = gather((lost, changes.are_accepted()))[0] if self.is_edited else (lost, True)
        if lost and not is_accepted:
            text = f"the script no longer has {named(lost)}, which training had changed by step {self.step}. The saved state is kept"
            ending.refuse(f"{text}; undo the edit, or add --accept-changes to continue without these values", self.step)
        for line in [*lines, *([f"the saved values of {named(lost)} are dropped"] if lost else [])]:
            self.changed(line)

    def unpack(self) -> Folder:
        """Returns the checkpoint for the framework."""
        self._is_loading = True
        size = max(gather(sum(map(len, self._files.values())))) * len(rank.this().neighbors)
        self._folder = Folder(self._store.room(size) / "resume", self._files)
        path = self._folder.path / _record_of(self.run.rank % self.world_size)
        self.record = torch.load(path, weights_only=False, map_location=self.placed)
        self.run.step = self.step
        self._tolerance = Patches()
        additions.tolerate(self._tolerance, self.changed)
        self._return_to_folders()
        if self._objects:
            self._meet_objects(self._objects)
        return self._folder

    def _meet_objects(self, objects: ScriptObjects) -> None:
        """Called once the record is unpacked and the script's objects are found, which adapters do in either order."""
        if len(self.record.get("ended", ())) < len(self.stages):  # else the record is of a later stage
            objects.spares_generators = self.run.rank >= self.world_size
            self._follow_edit(objects)

    def _return_to_folders(self) -> None:
        """The framework's state names files in the snapshot's folders, such as its best checkpoint."""
        output, working = self._former or (self.output, self._working)
        if working.can_replace(self._working):
            os.chdir(working.path)
            self._working = working
        if output.can_replace(self.output):
            self.output = output

    def placed(self, storage: Any, location: str) -> Any:
        """Serves as `map_location`."""
        return storage.cuda() if location.startswith("cuda") and self._device.type == "cuda" else storage

    def resume_position(self, name: str) -> None:
        position: Any = self.run.positions[name]
        state = self.record["positions"][name]
        position.value.load_state_dict(state if self.world_size == self.run.world_size else position.resize([state]))

    @property
    def folder(self) -> Folder:
        """The snapshot's folder, from `unpack` until `resumed`."""
        assert self._folder
        return self._folder

    def load_objects(self) -> None:
        if self._objects is None and self._problem:
            raise InexactError(self._problem)
        if self._objects and self.record["objects"]:
            self._objects.load(self.record["objects"])

    def resumed(self) -> None:
        """The framework has loaded its part, and is about to fetch the next batch."""
        self.load_objects()
        self.override_settings(self.record.get("settings"))
        if self.run.rank < self.world_size:
            Defaults(self._device).load_state_dict(self.record["random"])
        restored = [slot for slots in (self.record["objects"] or {}).get("entries", ()) for slot in slots]
        if restored:
            self._errors.resumed(self.step, named(restored))
        self._remove_folder()
        self._begin_store()
        rank.say_for_all(f"resumed from the snapshot of step {self.step}")

    def fails(self, error: BaseException) -> None:
        """Called by one rank. After an error in a load, the rule for resuming decides what the next start loads."""
        if self._is_loading and isinstance(error, Exception) and not _is_lost_peer(error):
            traceback.print_exception(type(error), error, error.__traceback__)
            if isinstance(error, MisfitError) or any(sign in str(error) for sign in OF_A_MISFIT):
                self._fail_load(MISMATCH, f"{MISFIT}: {' '.join(str(error).split())[:1000].rstrip('.')}")
            self._fail_load(OUTAGE if _is_outage(error) else RAISED, f"loading step {self.step} has raised {own_errors.summary(error)}")
        # A framework's own load fails on other shapes with all kinds of errors, and no restart would load either state.
        if self._follows_misfit and isinstance(error, Exception) and not (_is_lost_peer(error) or _is_outage(error)):
            traceback.print_exception(type(error), error, error.__traceback__)
            raise SystemExit(ending.NEVER_RESTART) from error
        self.give_up("its training has failed")
        self.release()

    def release(self) -> None:
        """The script may delete its model, which a position reaches through the loader's collator."""
        self._objects, self._settings, self.record, self._files = None, None, {}, {}
        self._tolerance.close()
        self.run.positions.clear()
        recorder.follow(None)

    # ---- training

    def watch(self, find: Callable[[], ScriptObjects]) -> None:
        try:
            self._objects = find()
            recorder.follow(self._objects.graph)
        except Exception as error:  # noqa: BLE001 - the script's objects may be anything
            self.give_up(f"Muster cannot follow the script's objects: {error!r:.200}")
        if self._objects and self.record:
            self._meet_objects(self._objects)

    def begins(self, step: int, parameters: Iterable[Any], sizes: Sequence[int] = (), reason: str = "") -> None:
        """sizes, reason: the world sizes that can resume, and why no other can"""
        trained = [stored(getattr(each, "ds_tensor", each)) for each in parameters if each.requires_grad]
        rank.this().heap.note(trained)
        size = ADAM_BYTES * sum(each.numel() for each in trained)
        self._is_on, self._follows_misfit, self.run.step = True, False, step
        self.hooks_are_set()
        notes = _resuming.host_notes()
        if any(gather(notes.has(FIXED_SIZE))) and not sizes:
            sizes, reason = [self.run.world_size], SAME_SIZE
        notes.note(_resuming.HAS_TRAINED)
        if not self.step:
            notes.begins_without_state()
            note(UNFINISHED).write(b"noted", stores=self.run.rank == 0)
            if self.run.rank == 0:
                self._saves.begins(step, self._own_path)
        self._beginning = lambda: self._store.begins(step, sizes, reason, size)
        if not self._is_loading:
            self._begin_store()

    def begins_stage(self, name: str, step: int) -> None:
        """Called instead of `begins` for a further loop of the script, whose snapshots continue the previous loop's."""
        self.stages.append([f"{os.path.basename(sys.argv[0])} {name}", Call.here()])
        note(SEVERAL).write(b"noted", stores=self.run.rank == 0)
        note(UNFINISHED).write(b"noted", stores=self.run.rank == 0)
        self._is_on, self._has_ended, own_saves.current = True, False, self._saves
        self._is_wanted, self.run.step = not self.record, self.step if self.record else step
        self.run.positions.clear()

    def skips_stage(self) -> None:
        """The snapshot is of a later stage, with which the script now continues."""
        stop.leave()
        process = os.getpid()

        def exit_now(plain: Callable[[int], None], status: int) -> None:
            if not status and os.getpid() == process:  # and not a loader's worker
                self._require_stage()
            plain(status)

        atexit.register(self._require_stage)
        LASTING.wrap(os, "_exit", exit_now)
        self._objects = self._settings = None
        recorder.follow(None)

    def _require_stage(self) -> None:
        if self.record and not hasattr(sys, "last_value"):  # which an uncaught exception leaves
            self._store.choice.leave(f"{MISMATCH} the script has ended before the loop in which step {self.step} was saved")

    @property
    def is_on(self) -> bool:
        """Whether this rank expects further snapshots."""
        return self._is_on and not self._problem

    def _tell(self, line: str) -> None:
        self.run.findings.say(line)

    def _begin_store(self) -> None:
        """The master then discards all later states, so this call waits until the load has succeeded."""
        beginning, self._beginning = self._beginning, None
        if beginning:
            beginning()
            rank.this().has_level = True
            self._store.say(levels.FROM_FILES.line())

    def hooks_are_set(self) -> None:
        """Each process sets the script's hooks before its first step, so they are no state."""
        if self._objects:
            self._objects.begun()

    def give_up(self, reason: str) -> None:
        """Called by any rank. All ranks stop at the next snapshot."""
        self._problem = self._problem or reason

    def script_saves(self) -> None:
        """A resume from the script's checkpoint would lack the record, so that step gets a snapshot too."""
        self._is_wanted = True

    def is_due(self, step: int) -> bool:
        """Called between two steps."""
        if step <= self.run.step:
            return False
        is_wanted, self._is_wanted, self.run.step = self._is_wanted, False, step
        self._errors.passed(step)
        is_due = self._is_on and (self._store.is_due(step, is_wanted) or is_wanted)
        self._unjudged_steps += 1
        if self._unjudged_steps == TRIED_AFTER and not (is_due or self._has_tried):
            self._try_objects(step)
        return is_due

    @rank.tolerated("test-load the script's objects")
    def _try_objects(self, step: int) -> None:
        """The first snapshot of a large state may be many minutes away."""
        try:
            if self._objects:
                self._objects.entries(self._load_check)
        except InexactError as error:
            self._tell(f"a snapshot of step {step} would have failed, because {error}")

    def after_step(self, step: int, write: Callable[[Path], Any], stops: bool) -> None:
        """Takes a snapshot if one is due.

        stops: all ranks end here, at a last snapshot"""
        is_saved = (self.is_due(step) or stops) and self.save(step, write, last=stops)
        if stops:
            unloadable = next(filter(None, gather(self._load_check.unloadable)), "")
            saved = "which is saved in a snapshot" + (f"; a resume will fail until {unloadable} can be loaded" if unloadable else "")
            stop.end(f"stopped after step {step}, {saved if is_saved else 'without a snapshot'}")

    def save(self, step: int, write: Callable[[Path], Any], last: bool = False) -> bool:
        """Returns whether the snapshot was taken. An error skips this snapshot only.

        write: saves the framework's checkpoint into the folder, and may return a dictionary of further entries for the record"""
        if not self._is_on:
            return False
        notes, began_ns, generators, files, failure = _resuming.host_notes(), time.monotonic_ns(), Defaults(self._device), {}, None
        failed = json.loads(notes.noted(FAILED_SAVES) or "[]")
        if not self._has_tried:  # an earlier process may have noted failed saves
            self._has_tried, failed = True, max(gather(failed), key=len)
        random = generators.state_dict()
        progress.pause()
        try:
            files = self._capture(write, random, self._store.may_stage and not last) if len(failed) < FAILED_SAVES_MAX else {}
        except InexactError as error:
            failure = str(error)
            if not (self.step or self._has_saved):  # else the object may be gone again by the next snapshot
                self.give_up(failure)
        except Exception as error:
            if _is_lost_peer(error):
                raise
            failure = f"saving a snapshot has failed with {own_errors.summary(error)}"
            if not _is_outage(error):  # now, since the other ranks may be left in a collective
                failed = [*failed, failure]
                notes.note(FAILED_SAVES, json.dumps(failed).encode())
        if len(failed) >= FAILED_SAVES_MAX:
            self.give_up(failed[-1])
        generators.load_state_dict(random)
        binds = any(binds_size(each.value.state_dict()) for each in self.run.positions.values())
        has_trouble, is_bound = self._store.meeting.highest([bool(self._problem or failure), binds])
        troubles = gather((self._problem, failure)) if has_trouble else [(None, None)]
        problem, failure = (next(filter(None, each), None) for each in zip(*troubles))
        if problem:
            rank.say_for_all(f"no snapshots are taken from step {step} on, because {problem}")
            self._stop()
        elif failure:
            self._store.skip(step, failure)
        else:
            self._has_saved = True
            self._errors.end()
            if failed:
                notes.note(FAILED_SAVES, b"[]")
            if last and self.run.rank == 0:
                self._saves.flush()
            if last:
                self._load_check.wait()
            self._store.bind_size(OWN_PARTS if is_bound else "")
            self._store.save(step, files, began_ns, last, doubt=self._objects and self._objects.doubt)
        progress.resume()
        return not (problem or failure)

    def _capture(self, write: Callable[[Path], Any], random: Any, may_doubt: bool) -> dict[str, store.Content]:
        folder = self._store.room(SMALL_FILES_BYTES) / f"save-{self.run.rank}"
        self.is_saving = True
        try:
            with Capture(folder) as capture:
                entries = write(folder)
                self._write_record(folder, {**(entries if isinstance(entries, dict) else {}), "random": random}, may_doubt)
        finally:
            self.is_saving = False
        archives = {} if self._has_saved else capture.archives()
        loads = {f"the snapshot's file {name}": each.load_without_tensors for name, each in archives.items()}
        self._load_check.begin([found for each in archives.values() for found in each.classes()], lambda: loads)
        return capture.files()

    def _write_record(self, folder: Path, record: dict[str, Any], may_doubt: bool) -> None:
        positions = {name: each.value.state_dict() for name, each in self.run.positions.items()}
        objects = self._objects and self._objects.state(may_doubt, self._load_check)
        settings = {"settings": self.constructed()}
        torch.save({**record, **settings, "positions": positions, "objects": objects}, folder / _record_of(self.run.rank))
        if self.run.rank == 0:
            (identity, call), *later = self.stages
            header = {"version": VERSION, "identity": identity, "folders": [self.output, self._working], "call": call, "stages": later}
            header.update(models=self.models, edition=[revision(), edition.number])
            (folder / HEADER).write_text(json.dumps({**header, "generation": script.connected().generation}))

    def _stop(self) -> None:
        self._objects = None
        if self._is_on:
            self._is_on = False
            self._store.ends()

    def ends(self) -> None:
        """Called by any rank. The snapshots stay, since the rest of the script may fail. The note warns a restarted script that
        skips this training, and begins with another training that looks the same."""
        if not self._has_ended:
            self._has_ended = True
            if not stop.is_over():  # else the script's handler of a signal has cut the training short
                note(UNFINISHED).write(b"", stores=self.run.rank == 0)
            own_saves.current = None
            self._stop()
            self.release()


def warn_of_ignored(model: torch.nn.Module) -> None:
    ignored = ddp_ignored.trained(model) if rank.this().world_size > 1 else {}
    if ignored:
        cause = ddp_ignored.described(ignored)
        rank.say_for_all(f"a resume from the script's own checkpoint would give all ranks the values of rank 0, although {cause}")


def _record_of(number: int) -> str:
    return f"muster/rank-{number}.pt"


def _is_lost_peer(error: Exception) -> bool:
    return bool(_mentions(error, PEER_LOST + TRANSPORT))


def _is_outage(error: Exception) -> bool:
    """Whether a network, a disk or memory has failed, which says nothing about the state."""
    is_of_path = isinstance(error, (FileNotFoundError, FileExistsError, IsADirectoryError, NotADirectoryError))
    text = f"{type(error).__name__} {error}".lower()
    return (isinstance(error, (OSError, MemoryError)) and not is_of_path) or any(sign in text for sign in OF_AN_OUTAGE)


def _has_ended(header: Mapping[str, Any], fetches: bool) -> bool:
    """Called by all ranks. The stored note wins, since the note of a host that the run had left may be about an earlier training."""
    unfinished = note(UNFINISHED)
    stored = gather(unfinished.fetch() if fetches else None)[0]
    has_ended = (unfinished.read(fetches=False) if stored is None else stored) == b""
    if "token" in header:  # only an earlier release writes a token
        has_ended |= note(f"void-{header['token']}").read(fetches) == ENDED.encode()
    return any(gather(has_ended))
