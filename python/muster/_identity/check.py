"""Compares the job with the run's record before the first state is loaded, and keeps that record."""

from __future__ import annotations

import contextlib
import os
import sys
import time
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from .._agent.agent import Agent
from .._before_script import muster_inputs, muster_reads
from .._groups import signing
from .._groups.spread import gather
from .._recovery import changes, ending, rank, run_note
from .._recovery.run_note import RunNote
from .._state import edition
from .._state.edition import revision
from .._state.notes import Notes
from . import rule
from .built import Built, is_started_by_shell
from .rule import Record

COMPARED = "job compared"  # the subject of a note that ends with the `muster run` of this host
WITNESSES = 8  # ranks that read the job's files, at each end of the rank order and so on several nodes
OWN_NOTES_MAX = 16  # the most notes that one comparison looks up in vain
PURPOSE = "compare the job with the one that the run began"


class Training(NamedTuple):
    """data: datasets or loaders
    output: the training's folder
    may_be_next: as in `Start`"""

    models: Sequence[torch.nn.Module] = ()
    data: Sequence[Any] = ()
    output: Any = None
    may_be_next: bool = False


class Sight(NamedTuple):
    """What one witness finds; see `Start`."""

    found: dict[str, str | None]
    own: list[str]
    built: dict[str, list[Any]]
    program: str
    restored: list[str]
    has_flag: bool
    arguments: str
    code: dict[str, str]
    settings: list[str]
    is_users: bool


_described = Training()
_job: _Job | None = None
_unfinished: _Job | None = None  # on rank 0, until the first step


def describe(models: Iterable[torch.nn.Module] = (), data: Iterable[Any] = (), output: Any = None, may_be_next: bool = False) -> None:
    """Adds to what the next `check` knows about the training."""
    global _described
    known = _described
    _described = Training([*known.models, *models], [*known.data, *data], known.output or output, known.may_be_next or may_be_next)


@contextlib.contextmanager
def about(models: Iterable[torch.nn.Module], data: Iterable[Any], output: Any) -> Iterator[None]:
    """As `describe`, where no `check` may follow. The script may want to delete its model."""
    global _described
    _described = Training([*models], [*data], output)
    try:
        yield
    finally:
        _described = Training()


def check(step: int, is_loaded: bool = True, is_next: bool = False) -> None:
    """Called by all ranks, before they load a state. Ends the run if the job has changed, and does nothing once a rank has trained.

    step: the step of the saved state; 0 if there is none
    is_loaded: false if the state comes from ranks that are running
    is_next: the state belongs to an earlier training of the script, which has built other objects"""
    global _described, _job
    training, _described, reads = _described, Training(), muster_reads.current()
    if reads is None:
        return
    _job = _job or _Job(reads)
    reads.end_seeds()
    passed = [each for each in gather(edition.number if _job.has_passed else None) if each is not None]
    if passed:
        edition.number = max(passed)
    elif is_loaded:
        _job.check(step, training, is_next)
    _job.has_passed = True


def restores(agent: Agent, form: Mapping[str, Any], models: Iterable[torch.nn.Module], objects: Iterable[Any]) -> None:
    """As `check`, for a group that recovers in place."""
    if muster_reads.current() is None:
        return
    run_note.use(agent)
    describe(models, [each for each in objects if isinstance(each, torch.utils.data.DataLoader)])
    check(form["startStep"], is_loaded=bool(form.get("restoreFrom")) or not form["startStep"])


def stepped() -> None:
    """Some frameworks open their data and their initial weights only after `check`."""
    global _unfinished
    if _unfinished:
        job, _unfinished = _unfinished, None
        job.complete()


class _Job:
    def __init__(self, reads: muster_reads.Reads) -> None:
        self._reads, self._inputs = reads, muster_inputs.Inputs(reads)
        self._record = Record({}, {}, "")
        self._output, self.has_passed = "", False
        self._recorded: dict[str, str] = {}  # the record's names by path
        line = "\0".join([os.path.basename(sys.argv[0]), *sys.argv[1:]]) if is_started_by_shell() else ""
        self._record_note = self._note("record", line)
        reads.on_write = self._writes
        reads.is_written_elsewhere = lambda path: self._note("own", self._inputs.name(path)).read()

    def check(self, step: int, training: Training, is_next: bool) -> None:
        number, size = (dist.get_rank(), dist.get_world_size()) if dist.is_initialized() else (0, 1)
        self._output = os.path.abspath(training.output) if training.output else ""
        record: Record | None = gather(self._fetch() if step and number == 0 else None)[0]
        self._recorded = {self._inputs.path(name): name for name in record.files} if record else {}
        is_witness = min(number, size - 1 - number) < WITNESSES
        sights = [each for each in gather(self._look(record, training, size) if is_witness else None) if each]
        decided = self._decide(step, record, sights, is_next, training.may_be_next) if number == 0 and sights else None
        refusal, edition.number = gather((decided, self._record.time_ns))[0]
        if refusal:
            ending.refuse(_refusal(refusal, step), step)
        _host_notes().note(COMPARED)

    @rank.tolerated(PURPOSE)
    def _look(self, record: Record | None, training: Training, world_size: int) -> Sight:
        inputs = self._inputs
        built = Built(self._reads, inputs, training.models, training.data, world_size)
        found = {name: inputs.digest(path) for path, name in self._recorded.items()}
        own = [name for path, name in self._recorded.items() if record and found[name] != record.files[name] and inputs.is_own(path)]
        restored = built.restored_by_script(record) if record else []
        settings = [name for path, name in self._recorded.items() if os.path.isfile(path) and rule.is_setting(name, os.path.getsize(path))]
        is_users = not _host_notes().has(COMPARED) and os.environ.get("SLURM_RESTART_COUNT", "0") == "0"
        return Sight(found, own, built.parts, built.program, restored, changes.are_accepted(), built.arguments, built.code, settings, is_users)

    @rank.tolerated(PURPOSE)
    def _decide(self, step: int, record: Record | None, sights: list[Sight], is_next: bool, may_be_next: bool) -> str:
        """Called on rank 0. Returns the changes for which the run is refused."""
        global _unfinished
        first, found, has_flag = sights[0], [each.found for each in sights], any(each.has_flag for each in sights)
        built, own = rule.agreed([each.built for each in sights]), {name for each in sights for name in each.own}
        if record:
            suspects = [name for name in muster_inputs.changed(dict(record.files), found) if name not in own]
            own |= self._noted_as_own(suspects)
            restored = {name for each in sights for name in each.restored}
            self._record = record
            if is_next:
                record = record._replace(built=built, program=first.program)
            settings, is_users = {name for each in sights for name in each.settings}, all(each.is_users for each in sights)
            start = rule.Start(found, own, built, first.program, restored, revision(), has_flag, first.arguments, first.code, settings, is_users)
            verdict = rule.judge(record, start._replace(may_be_next=may_be_next))
            if not (verdict.changes or verdict.is_edited):
                files = {name: digest for name, digest in record.files.items() if name not in own}
                self._keep(record._replace(files=files, revision=revision(), had_flag=has_flag, refused=""))
                return ""
            if verdict.changes and not verdict.is_accepted:
                self._keep(record._replace(refused=verdict.mark))
                hint = " (--accept-changes was left in the line, and accepts this change at the next start)" if has_flag else ""
                return rule.in_words(verdict.changes) + hint
            named = sorted({*verdict.changes, *verdict.edits})
            if named:
                changes.tell(f"the run continues from step {step} with these changes: {rule.in_words(named)}", step)
        files = self._inputs.given(self._output)
        self._keep(Record(files, built, first.program, time.time_ns(), revision(), has_flag, "", first.arguments, first.code))
        _unfinished = self
        return ""

    @rank.tolerated(PURPOSE)
    def complete(self) -> None:
        self._keep(self._record._replace(files={**self._inputs.given(self._output), **self._record.files}))

    # ---- notes

    def _note(self, kind: str, subject: str) -> RunNote:
        name = f"job-{kind}-{signing.mac(b'job note', os.fsencode(subject))[:12].hex()}"  # "job-" as in the Java class StoredNotes
        return RunNote(Path(self._reads.run_folder, "restart", name))

    def _fetch(self) -> Record | None:
        """The storage comes first, since rank 0 may have been on another node meanwhile."""
        note = self._record_note
        fields = muster_inputs.unseal(signing.key(), note.fetch() or note.read(fetches=False) or b"")
        return Record(*fields[: len(Record._fields)]) if fields else None

    def _keep(self, record: Record) -> None:
        if record != self._record:
            self._record = record
            self._record_note.write(muster_inputs.seal(signing.key(), record))

    def _noted_as_own(self, names: list[str]) -> set[str]:
        """Returns the files that the run has noted as its own. Stops after a few other files, which are enough to refuse."""
        own: set[str] = set()
        for count, name in enumerate(names):
            if count - len(own) < OWN_NOTES_MAX and self._note("own", name).read():
                own.add(name)
        return own

    @rank.tolerated("note that the script writes one of its input files")
    def _writes(self, path: str) -> None:
        """Called by any rank and thread, before the write. A data loader's worker has no connection to the agent."""
        reads = self._reads
        if (path in self._recorded or path in reads.files or path in reads.folders) and not self._inputs.is_incidental(path):
            reads.written.add(path)
            self._note("own", self._recorded.get(path) or self._inputs.name(path)).write(b"1", stores=os.getpid() == reads.process)


def _host_notes() -> Notes:
    return Notes(Path(os.environ.get("MUSTER_SOCKET", os.devnull)).parent)


def _refusal(changed: str, step: int) -> str:
    name = os.environ.get("MUSTER_RUN_ID", "NAME")
    anew = f"use muster checkpoints rewind {name} --to 0" if run_note.outlives_hosts() else "begin a new run"
    return (
        f"the job has changed since the run saved step {step}, so Muster has kept that state and has not resumed it. Changed: {changed}."
        f" To continue from that step with the change, add --accept-changes to muster run; to start over, {anew}"
    )
