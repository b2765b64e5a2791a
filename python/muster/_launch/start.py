"""Brings a process through the prelude, in one of the three ways, and from then on into each group."""

from __future__ import annotations

import base64
import contextlib
import enum
import functools
import os
import threading
import time
from collections.abc import Callable, Collection, Mapping
from typing import Any, NoReturn

import torch
import torch.distributed as dist

from .._agent import torchrun
from .._before_script import muster_launchers
from .._before_script.muster_hooks import when_imported
from .._groups import rank_prefix
from .._groups.groups import forget_groups
from .._groups.spread import gather
from .._recovery import run_note
from ..preload.muster_repairs import read_rank
from ..run import GroupEnded
from .as_whole import Successor
from .blocked import BlockedWatch
from .collectives import Recorder, Replayer
from .effects import Effects, edited_sources
from .footprint import NO_FOOTPRINT, Footprint
from .native_writes import NativeWrites
from .prelude import Prelude, register_fake_backend
from .record import Outcome, Place, Record, Tie
from .roll_call import RollCall
from .spare import GpuGuard, OutsideGuard, Silence
from .worker import DOUBT_SECONDS, ScriptWorker

START_VARIABLE = "MUSTER_START_SECONDS"  # after which the master kills a process that is not ready
LOOK_SECONDS = 0.25
SHARED_BYTES_MAX = 700_000  # the size limit of a record for other nodes; in Base64 it has to fit into a message to the agent


class Way(enum.Enum):
    """How this process runs the prelude."""

    TOGETHER = enum.auto()
    AHEAD = enum.auto()
    ALONE = enum.auto()


class Start:
    """Its construction returns when the script may start. Any method may retire the process.

    adapted, on_backward: as for `Prelude`
    successor: given if the script has done its imports already
    """

    way: Way
    prelude: Prelude
    record: Record  # set from the start if the prelude runs in a fake group, otherwise from the end of the prelude
    roll: RollCall  # the roll call of the newest group
    _outcome: Outcome

    def __init__(self, worker: ScriptWorker, adapted: Collection[str], on_backward: Callable[[], None], successor: Successor | None) -> None:
        self._worker, self._successor = worker, successor
        self._host = worker.host
        self._has_trained, self._edited = False, b""
        run_note.use(worker.agent)
        offered = None if successor else self._host.offered()
        form = self._begin_ahead(offered) if offered else self._begin_with_rank()
        torchrun.export(form)
        torchrun.export_device(form)
        read_rank()
        self.prelude, self._began = Prelude(Place.of(form), adapted, on_backward), time.monotonic()
        record = None if self.way is Way.TOGETHER else self.record
        resumes = bool(form.get("startStep")) and not (self.way is Way.TOGETHER and self.roll.as_whole)
        say = functools.partial(worker.say, anywhere=True)
        is_later = not record and not self.roll.as_whole and (resumes or form["generation"] > 1)
        self._first = record.footprint if record else Footprint.noted() if is_later else NO_FOOTPRINT
        if self.way is Way.TOGETHER:
            worker.begin_attempt(form)
            muster_launchers.begin(when_imported)
        step = form.get("startStep", 0)
        self.effects = Effects(self._host, record, form["generation"], form["worldSize"], resumes, say, self._first, step, self._edited)
        if self.way is Way.TOGETHER:
            if form["localRank"] == 0 and not self.effects.skips:
                self.effects.trained.prelude_begins()
            self._recorder = Recorder(self.prelude.patches)
        else:
            own = self.record.own_results[form["rank"] % len(self.record.own_results)]
            self._replayer = Replayer(self.prelude.patches, self.record.collectives, own, self._barrier, self.give_up)
            self._blocked = BlockedWatch(self.record.seconds, self.give_up)

    def _begin_ahead(self, record: Record) -> dict[str, Any]:
        """Returns the form of the fake group."""
        self.way, self.record = Way.AHEAD, record
        self._worker.enter_fake_group()
        self._late = threading.Timer(float(os.environ.get(START_VARIABLE, "0")) / 2, self._worker.announce)
        self._late.daemon = True
        self._late.start()
        rank = min(1, record.size - 1)
        local_rank = min(1, record.local_size - 1)
        self._silence, self._outside, self._gpu = Silence(), OutsideGuard(self.give_up), GpuGuard(local_rank, self.give_up)
        self._native = NativeWrites(self.give_up)
        host_of = [each // record.local_size for each in range(record.size)]
        return {"generation": record.generation, "rank": rank, "localRank": local_rank, "worldSize": record.size, "hostOf": host_of}

    def _begin_with_rank(self) -> dict[str, Any]:
        worker = self._worker
        worker.announce()
        while not worker.agent.is_wanted(LOOK_SECONDS):
            if self._host.offered():  # the master takes this process for a warm spare, and cannot be told otherwise
                worker.retire("a new spare runs the script ahead")
        self._in_next_group(self._answer_as_newcomer)
        return worker.form

    def _in_next_group(self, answer: Callable[[], None]) -> None:
        self._worker.open_next()
        while not self._succeeds(answer):
            self._worker.open_next()

    def _succeeds(self, step: Callable[[], None]) -> bool:
        """Returns False, after leaving the group, if the group has ended instead."""
        try:
            step()
        except (GroupEnded, RuntimeError) as error:
            if not self._worker.has_ended_by(error):
                raise
        else:
            return True
        self._worker.abandon()
        return False

    def _answer_as_newcomer(self) -> None:
        worker = self._worker
        objection = self._successor and self._successor.objection(worker.form)
        if objection:
            worker.retire(objection)
        self.roll = roll = worker.roll_call()
        as_whole = self._host.why_as_whole()
        roll.answer(True, as_whole, not as_whole and worker.starts_from_files() is True)
        worker.tell("joined")
        self._edited = b""
        if roll.newcomers == worker.form["worldSize"]:
            self.way = Way.TOGETHER
            self._share_sources()
            worker.run_script()
        elif roll.as_whole:  # the other members retire
            worker.is_over(None)
            raise GroupEnded()
        else:
            self.way, self.record = Way.ALONE, roll.take()
            worker.enter_fake_group()

    def _share_sources(self) -> None:
        """No member has a record, so a new host would read edited files that the other hosts read as they were."""
        form = self._worker.form
        if form["startStep"] and not self.roll.as_whole:
            offer = edited_sources(self._host, form["generation"], form["worldSize"]) if form["localRank"] == 0 else b""
            self._edited = self.roll.share("sources", offer)

    # ---- while the prelude runs

    def init_process_group(self) -> None:
        """Makes the default group for the script's own code, also after the prelude."""
        place = self.prelude.place
        if self._worker.is_in_fake_group:
            register_fake_backend()
            with self._worker.own_calls(), rank_prefix.once():
                dist.init_process_group("fake", store=dist.HashStore(), rank=place.rank, world_size=place.size)
        else:
            self.uncounted(self._worker.connect)

    def uncounted(self, call: Callable[[], Any]) -> None:
        """Calls a function that makes or destroys the default group."""
        if self.way is Way.TOGETHER and self.prelude.patches.active:
            self._recorder.uncounted(call)
        else:
            call()

    def has_communicated(self) -> bool:
        """Whether the prelude has sent data so far."""
        return self.way is Way.TOGETHER and bool(self._recorder.results or self._recorder.own_results or self._recorder.ties())

    def _barrier(self) -> None:
        if self.way is Way.ALONE and self.roll.newcomers > 1 and not self._worker.is_over():
            with contextlib.suppress(GroupEnded, RuntimeError):  # the prelude is still good for the next group
                self.roll.barrier_of_newcomers()

    def give_up(self, reason: str) -> NoReturn:
        """The prelude cannot be run in a fake group."""
        self._host.withdraw(self.record)
        if self.way is Way.AHEAD:
            self._worker.say(f"spares cannot load ahead, so a recovery waits for a new process, because {reason}", anywhere=True)
        else:
            self._worker.say(f"all ranks run the script again, and continue from the last step, because {reason}", anywhere=True)
            with contextlib.suppress(RuntimeError):
                self.roll.report(reason)
                self._worker.is_over(DOUBT_SECONDS)  # the other members have to read the report before this process ends their group
        self._worker.retire(reason)

    # ---- the end of the prelude

    def end(self, inputs: Mapping[str, Any], sharded: bool, reenter: bool) -> None:
        """Returns when this process is a member of a group whose members have all run the prelude."""
        if self.way is Way.TOGETHER:
            self._end_together(inputs, sharded, reenter)
            return
        worker = self._worker
        self._blocked.end()
        self._replayer.finish()
        self._outcome = self.prelude.end(inputs, {})
        differing = self.record.difference(self._outcome, self.prelude.place.rank)
        if differing:
            self.give_up(f"a new process differs from the ranks in {differing}")
        if dist.is_initialized():
            with worker.own_calls():
                dist.destroy_process_group()
        forget_groups()
        if self.way is Way.AHEAD:
            self._end_ahead(sharded)
        else:
            worker.wait()
            worker.prepare(sharded)
            if self._succeeds(self._report):
                return
        self.meet()

    def _end_together(self, inputs: Mapping[str, Any], sharded: bool, reenter: bool) -> None:
        ties = dict(self._recorder.ties())
        if not reenter:
            ties[Tie.GROUP] = "its objects belong to one process group"
        elif not register_fake_backend():
            ties[Tie.GROUP] = f'PyTorch {torch.__version__} lacks the backend "fake"'
        assert self.effects.writes
        footprint = self.effects.footprint()
        writes = self.effects.writes.seen(footprint.made)
        self._outcome = self.prelude.end(inputs, ties)
        self._worker.prepare(sharded)
        self._worker.connect()
        outcomes = gather(self._outcome._replace(own_results=self._recorder.own_results, footprint=footprint, writes=writes))
        self.effects.trained.prelude_ends(stores=self.prelude.place.rank == 0)
        record = Record.of(self._worker.form["generation"], self.prelude.place, outcomes, self._recorder.results)
        seconds = time.monotonic() - self._began
        self.record = record._replace(began=self.effects.start.began, seconds=seconds, sources=self.effects.sources.packed())
        self._note_footprint()
        for line in self.record.lines(sharded):
            self._worker.say(line)

    def _note_footprint(self) -> None:
        place, footprint = self.prelude.place, Footprint.merged([self._first, self.record.footprint])
        self.record = self.record._replace(footprint=footprint)
        if place.local_rank == 0 and footprint != self._first:
            footprint.note(stores=place.rank == 0)

    def _end_ahead(self, sharded: bool) -> None:
        self._outside.end()
        self._native.end()
        self._gpu.end()
        self._late.cancel()
        self._worker.warm_up()
        self._silence.end()
        self._worker.wait()
        self._worker.prepare(sharded)
        self._worker.idle()

    def _report(self) -> None:
        if self._worker.is_over():
            raise GroupEnded()
        self.roll.report(None)
        self._await_newcomers()

    # ---- later groups

    def meet(self) -> None:
        """Like `end`, for each later group."""
        self._in_next_group(self._answer_as_veteran)

    def _answer_as_veteran(self) -> None:
        worker = self._worker
        objection = self._objection(worker.form)
        if objection:
            worker.retire(objection)
        self.roll = roll = worker.roll_call()
        is_spare = self.way is Way.AHEAD and not self._has_trained  # its record may be old, so the ranks' records come first
        if is_spare:
            roll.answer(False, None)
        if not roll.accepts(self.record):
            worker.retire("the other ranks have run the script again")
        if not is_spare:
            roll.answer(False, None)
        if roll.as_whole:
            worker.retire(roll.as_whole)
        if roll.newcomers:
            worker.tell("joined")
            roll.give(self.record)
            self._await_newcomers()

    def _await_newcomers(self) -> None:
        problem = self.roll.verdict()
        if problem:
            self._host.withdraw(self.record)
            self._worker.retire(problem)

    def _objection(self, form: dict[str, Any]) -> str | None:
        ran_as, wanted = self.prelude.place, Place.of(form)
        objection = self.record.objection(self._outcome, ran_as, wanted)
        if objection and wanted.size != ran_as.size:
            self._worker.say(f"the ranks run the script again for a world size of {wanted.size}, because {objection}")
        if objection or self.way is not Way.AHEAD or self._has_trained:
            return objection
        if self._host.is_withdrawn(self.record):
            return "what it has loaded ahead is out of date"
        generators = self.record.generators
        if not form["startStep"] and generators[wanted.rank % len(generators)] != self._outcome.generators:
            return "it has drawn other random numbers than this rank"
        return None

    def trains(self, device: torch.device) -> None:
        """This process has joined its group."""
        if self.way is Way.AHEAD:
            self._gpu.move(device)
        self._has_trained = True
        offered = self._host.offer(self.record)
        if offered and self._worker.form["rank"] == 0 and len(offered) <= SHARED_BYTES_MAX:
            self._worker.tell("prelude", text=base64.b64encode(offered).decode())
