"""One training of a script, such as a call of `train()`, with the notes that earlier starts of this run have left about it."""

from __future__ import annotations

import json
import os
import sys
import zlib
from pathlib import Path
from typing import Any

from .._agent import script
from .._before_script import muster_attempts
from .._position.fetches import fetches
from .._position.findings import Findings
from .._position.redone_steps import RedoneSteps
from .._rehearsal import recorder
from . import progress, rank
from .losses import LossReader
from .rank import tolerated
from .run_note import RunNote

SAVES = "checkpoints.jsonl"
STORED_NOTES = 64  # the newest lines of that file, which a named run keeps beside its checkpoints

_identities: list[str] = []  # of the trainings of this process


class TrainingNotes:
    """A restarted script may skip the trainings that it has finished, so checkpoints are matched by `identity`, not by order.

    The first rank of each node keeps the notes in the run folder: the newest step, and a line for each checkpoint.
    """

    current: TrainingNotes | None = None  # of a framework's trainer, whose inner calls are not those of a script's own loop

    def __init__(self, identity: str = "", is_counted: bool = True) -> None:
        """is_counted: the training counts among the trainings of this process, which are told apart by their order"""
        self._identity = f"{sys.argv[0]} {identity}"
        self._repeats = self._identity in _identities
        self._step_name = f"step-{zlib.crc32(os.fsencode(sys.argv[0])):08x}-{len(_identities) if is_counted else 'plain'}"
        _identities.extend([self._identity] if is_counted else [])
        self._folder = rank.this().run_folder / "restart"
        self._stored, self._has_taken = RunNote(self._folder / "checkpoints"), False
        self._losses, self._is_exact = LossReader(), False
        self._step_file: int | None = None
        self._redone: RedoneSteps | None = None
        rank.this().trains()
        fetches.watch()
        recorder.begin()

    @tolerated("count the steps that a restart has lost")
    def begins(self, step: int | None, advice: str) -> int:
        """Prints how many steps a restart has cost, and returns the step that was reached.

        `step` is where training begins, if known; `advice` tells how to resume."""
        if not rank.this().first_of_node:
            return 0
        self._folder.mkdir(exist_ok=True)
        self._step_file = os.open(self._folder / self._step_name, os.O_RDWR | os.O_CREAT, 0o600)
        if self._repeats:
            self._note(path="", training=self._identity, repeats=True)
        if step is not None:
            self.starts_after(step)
        reached = int(os.pread(self._step_file, 20, 0) or 0)
        if step == 0 and reached:
            rank.say_for_all(f"training begins again at step 0 and has lost {reached} steps: {advice}")
        elif step and reached > step:
            rank.say_for_all(f"training resumes after step {step}; it had reached step {reached}")
        elif step and not reached and rank.this().is_requeued:
            rank.say_for_all(f"training resumes after step {step}")
        return reached

    @tolerated("note whether the script resumes")
    def starts_after(self, step: int) -> None:
        """A script that loads the same checkpoint at each start begins anew, although not at step 0."""
        this, first = rank.this(), self.file("first")
        if not this.first_of_node:
            return
        if this.restarted or this.is_requeued:
            resumes = step > (int(first.read_bytes() or 0) if first.exists() else 0)
            muster_attempts.note_training(int(os.environ["MUSTER_GENERATION"]), resumes)
        else:
            first.write_text(str(step))

    def file(self, kind: str) -> Path:
        """The path of a file for further notes about this training."""
        return self._folder / f"{self._step_name}.{kind}"

    @tolerated("report the steps")
    def stepped(self, step: int, loss: list[Any], units: float = 0, of: int | None = None, is_inferred: bool = False) -> None:
        """Reports a finished step, whose loss is the sum of the given parts."""
        rank.this().heap.stepped()
        reporter = progress.reporter(is_inferred)
        if not reporter.by_script:
            value = self._read(step, loss)
            reporter.step(step, value, units, of, self._losses.newest)
            self._compare(step, value)
        self.reaches(step)

    def checks_losses(self, is_exact: bool) -> None:
        """Losses on a GPU are compared too.

        is_exact: as for `Findings.loss`"""
        self._losses.reads_each, self._is_exact = True, is_exact

    def compares(self, step: int, loss: list[Any]) -> None:
        """Called instead of `stepped`, for a step that the script reports."""
        self._compare(step, self._read(step, loss))

    @tolerated("compare redone steps with their first time")
    def _compare(self, step: int, loss: float | None) -> None:
        if self._redone is None:
            agent = script.connected()
            place = agent.generation, rank.this().number, int(os.environ["WORLD_SIZE"])
            folder = os.path.dirname(agent.welcome["controlPage"])
            self._redone = RedoneSteps(Findings(agent, agent.generation), folder, place, f"{self._step_name} {self._identity}")
            self._redone.is_exact = self._is_exact
        self._redone.committed(step, loss if self._losses.is_current else None)
        for earlier, late in self._losses.arrived.items() if self._losses.reads_each else ():
            self._redone.amend(earlier, late)

    def reaches(self, step: int) -> None:
        if self._step_file is not None:
            os.pwrite(self._step_file, b"%20d" % step, 0)

    @tolerated("show the loss")
    def _read(self, step: int, loss: list[Any]) -> float | None:
        return self._losses.read(step, loss)

    def ends(self) -> None:
        progress.finish()
        if self._redone:
            self._redone.close()
        if self._step_file is not None:
            os.close(self._step_file)
            self._step_file = None

    @tolerated("note a checkpoint in the run folder")
    def saves(self, path: str, step: int, resumable: bool = True) -> None:
        """Notes a checkpoint before it is written."""
        if rank.this().first_of_node:
            self._note(path=os.path.abspath(path), training=self._identity, step=step, resumable=resumable)

    def _note(self, **note: Any) -> None:
        self._take_stored()
        self._append([note])
        if rank.this().number == 0:
            notes = read_lines(self._folder / SAVES)
            repeats = {json.dumps(each): each for each in notes[:-STORED_NOTES] if each.get("repeats")}
            self._stored.store(json.dumps([*repeats.values(), *notes[-STORED_NOTES:]]).encode())

    def _append(self, notes: list[dict[str, Any]]) -> None:
        self._folder.mkdir(exist_ok=True)
        with open(self._folder / SAVES, "a", encoding="utf-8") as file:
            file.write("".join("\n" + json.dumps(note) for note in notes))

    def _take_stored(self) -> None:
        """Rank 0 may have been on another host before."""
        if rank.this().number == 0 and not self._has_taken:
            self._has_taken, stored = True, self._stored.fetch()
            if stored:
                self._append(json.loads(stored))

    def checkpoints(self) -> dict[str, int]:
        """The step of each checkpoint that this training has begun to write in this run, and can resume from."""
        self._take_stored()
        lines = read_lines(self._folder / SAVES)
        if self._repeats or any(note.get("repeats") and note["training"] == self._identity for note in lines):
            return {}  # two trainings look alike, and either may have written the checkpoints
        notes = {note["path"]: note for note in lines}
        return {path: note["step"] for path, note in notes.items() if note["training"] == self._identity and note["resumable"]}


def how_to_resume() -> str:
    """Advice for a script that has begun again."""
    if "MUSTER_RESUME_GLOB" in os.environ:
        return "if it had saved one, check --resume-args and --resume-glob"
    return "if it resumes only on request, name its arguments for that with --resume-args"


def read_lines(path: os.PathLike[str]) -> list[dict[str, Any]]:
    """The JSON objects of a file, one a line, without a line that a kill has cut short."""
    try:
        with open(path, encoding="utf-8") as file:
            lines = file.read().splitlines()
    except FileNotFoundError:
        return []
    objects = []
    for line in lines:
        try:
            objects.append(json.loads(line))
        except ValueError:
            continue
    return objects
