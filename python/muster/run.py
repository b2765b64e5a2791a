"""One entry into a training function."""

from __future__ import annotations

import gc
import os
import time
from typing import Any, Iterable, Iterator, Optional

import torch

from ._agent.page import Phase
from ._before_script.muster_store import StoreConnection
from ._checks import ignored_parameters
from ._checks.gradients import GradientCheck
from ._checks.replica_watch import ReplicaWatch
from ._checks.skipping import Skipping
from ._data.layout import BATCH_VARIABLE, VARIABLE, Batch, evenly, share, sizes
from ._data.micro_batch import MicroBatch
from ._groups import completion, store_client
from ._identity import check as identity
from ._overhead.budget import BOOKKEEPING, charged
from ._position import registered_loader
from ._position.findings import Findings
from ._position.reading_wait import ReadingWait
from ._private_names.torch import RECOVERY
from ._in_place.reporter import Reporter
from ._in_place.restorer import Restorer, Unreadable
from ._in_place.update_gate import UpdateGate
from ._recovery import changes
from ._snapshots.client import scratch_on_disk
from ._state import ddp_sync, initial_values, perrank, running_statistics, validation
from ._state.hyperparameters import Hyperparameters
from ._state.rankplan import STATE_LOST, LostError
from ._state.rankstate import RankState
from ._state.state import State
from ._state.tail import Stage
from ._tensors.memory import has_size
from ._objects import late_code, outer_generators
from ._objects.unregistered import UnregisteredState

COLLECTED_ELEMENTS_MIN = 1 << 20  # a smaller former model can wait for Python's next garbage collection
UNREADABLE, INCOMPLETE = "[unreadable]", "[incomplete]"  # as in the Java class RestoreProblem


class GroupEnded(BaseException):
    """Unwinds the training function when the group changes. Do not catch it.

    Note:
        It derives from `BaseException`, so `except Exception` lets it pass.
    """


def _device(form):
    if not torch.cuda.is_available():
        return torch.device("cpu")
    index = form["localRank"] if form.get("device") is None else form["device"]
    return torch.device("cuda", index % torch.cuda.device_count())


class Run:
    """The argument of the training function.

    Attributes:
        rank, world_size, local_rank: As in torchrun; they can change between calls.
        device: This rank's GPU, or the CPU.
        generation: The process group's number; `None` without Muster.
        step: The number of committed steps.
        tail_pending: Whether the tail of that step has to run again.

    Note:
        Ranks share GPUs if there are fewer GPUs than ranks.
    """

    rank: int
    world_size: int
    local_rank: int
    device: torch.device
    generation: Optional[int]
    step: int
    tail_pending: bool

    def __init__(self, form, agent=None, saver=None, former=None, sharded=False, heap=None):
        self.rank = form["rank"]
        self.world_size = form["worldSize"]
        self.local_rank = form["localRank"]
        self.device = _device(form)
        self.generation = form["generation"]
        self.step = form["startStep"]
        self.tail_pending = False
        self.state = State({})
        self.own = None  # the state of this rank alone
        self.script_state = None  # of the script's own objects, under an adapter
        self.running_statistics = running_statistics.Statistics([])  # those that are part of `own`
        self.before_steps = lambda: None
        self.late_code: Any = list  # returns the script's `LateCode`
        self.is_final_in_backward = False  # no code of the script changes an early `PerRank` between the backward pass and the update
        self.outer_generators: Any = {}  # by name: those that the training function takes from outside
        self._unregistered: Optional[UnregisteredState] = None
        self.step_down: Any = None  # restarts the script as a whole, given the reason; under an adapter
        self.is_new_start = False  # the state is from before the user has started the run again
        self.is_edited = False  # the state is from before the user has changed the job
        self.left = False  # the training function
        self._cached = []
        self.form = form
        self.sharded = sharded
        self._agent = agent
        self._saver = saver
        self._former = former
        self._undo_ddp_sync = lambda: None
        self._registered = {}  # ahead of `restore`
        self._restored = self._in_step = False
        self._stepping = self._in_tail = False
        self._jumped = False  # by `start_at`, and no step was committed since
        self.extra_snapshot = 0  # a step that is saved whatever the interval; the same on all ranks
        self.step_ns = 0  # what the newest step took
        self._units = 0
        self.begun = False  # a step, in this group
        several = agent and "," in os.environ.get(BATCH_VARIABLE, "")
        self.micro = MicroBatch(self, agent.folder, former and former.micro) if several else None
        self.gradients = GradientCheck(self, agent, former and former.gradients)
        self.skipping = Skipping(self, agent)
        in_parts = bool(agent and sharded and self.world_size > 1)
        self._restorer, self._gate = Restorer(self, agent, saver, in_parts), UpdateGate(self, agent, saver, in_parts)
        self.findings = Findings(agent, self.generation)
        self.reading_wait = ReadingWait(self.world_size, self._connect_store, self._shows_progress)
        self._reporter = Reporter(self, agent)
        self.asked: Optional[int] = None  # newest step that others may hold; known once it was left
        self._replicas = ReplicaWatch(self, agent, former and former._replicas)
        if former and not self._continues(former):
            former._discard()
        self._heap = heap
        if self._heap and self.step:
            self._heap.recovers()

    @property
    def loss(self):
        """As last reported. Reading it may wait for the GPU."""
        return self._reporter.loss.newest()

    @loss.setter
    def loss(self, value):
        self._reporter.loss.set(value)

    def watch_loop(self, train):
        """Before `muster.elastic` calls this function: restores its outer generators, and reports its unregistered state."""
        self.late_code = lambda: late_code.of_loop(train)
        self.outer_generators = outer_generators.of_loop(train)
        self._unregistered = UnregisteredState(train, self._objects, (self, self._agent))
        if self._former and self._former._unregistered:
            self._unregistered.follow(self._former._unregistered, self._continues(self._former))

    def _report_unregistered(self, notes):
        for note in notes if self._agent else ():
            if note.is_doubt:
                self.doubt(STATE_LOST, note.text)
            else:
                self.say(note.text)

    def loses_position_in(self, stream):
        """Whether loader workers read copies of this registered dataset, and no registered loader keeps their position."""
        return registered_loader.is_copied(stream)

    def _connect_store(self):
        return StoreConnection(*store_client.locate(self.form)) if self.form.get("leaders") else None

    def _shows_progress(self):
        if self._agent:
            self._agent.page.progressed()
            if self._agent.over(self.generation):
                raise GroupEnded()

    def _follow_loader(self, value):
        return registered_loader.RegisteredLoader(value, self, bool(self._agent)) if registered_loader.can_follow(value) else None

    def _objects(self):
        return [*self.state.objects.values(), *self.state.optimizers, *(self.own.objects() if self.own else ())]

    def _continues(self, former):
        """Whether this group has a use for the state that the process holds."""
        replaced = not self.sharded and self.rank in (self.form.get("needState") or ())
        return former.holds(self.step) and not self.form.get("restoreFrom") and not replaced

    def _discard(self, reused=()):
        """Frees the state of a run that was left, except for the layers that the next one has too."""
        large = self._is_large(set(reused))
        self.held, self.state, self._cached = -1, self.state.emptied(), []
        if self.own:
            self.own.release()
        if large:
            gc.collect()  # models and optimizers are in cycles

    def _is_large(self, reused):
        freed = [layer for layer in self.state.layers() if layer not in reused]
        elements = sum(p.numel() for layer in freed for p in layer.parameters(recurse=False) if has_size(p))
        return elements >= COLLECTED_ELEMENTS_MIN

    def register(self, **objects: Any) -> None:
        """Register objects before or after `restore`.

        A model that is registered before can be wrapped in DDP at once. An object that is registered after, such as a
        metric, belongs to this rank and gets its saved state immediately.

        Note:
            Models and optimizers cannot be registered after `restore`. The next `Run` may be given the same objects.
        """
        if self._restored:
            for name, value in objects.items():
                adapted = perrank.later(name, value)
                if self.own:
                    self.own.later.add(name, adapted)
            return
        self._registered.update(objects)
        if self.step or not self.sharded:
            self._undo_ddp_sync()
            self._undo_ddp_sync = ddp_sync.skip_registered([o for o in self._registered.values() if isinstance(o, torch.nn.Module)])

    def restore(self, **objects: Any) -> None:
        """Register the training state, and restore it to `run.step`.

        Call it once: before wrapping the model in DDP, but after `fully_shard`.

        Args:
            **objects: Data loaders, random number generators, and anything with `state_dict`. New names start fresh; `name=None` drops a
                saved one. Other mismatches stop the run.

        Note:
            The state comes from this process if it was in the previous group, otherwise from another rank, otherwise from
            a snapshot or checkpoint. Data loaders, samplers, datasets, generators, metrics and `PerRank` objects get the
            state that this rank had.

            At step 0 all ranks take rank 0's state. A sharded state is not broadcast, so seed all ranks alike.
        """
        self._undo_ddp_sync()
        objects, self._registered = {**self._registered, **objects, **self.skipping.objects()}, {}
        given = perrank.sort(objects, self.sharded, self._follow_loader)
        if self._unregistered and self.step:
            registered_loader.watch_streams([each.given for each in given.own.values()])
        for note in given.notes:
            self.say(note)
        own_only = [name for name in given.own if name not in given.shared]
        rank = self.rank if self.sharded else None
        self.state = State(given.shared, self._before_update, rank, given.trained, own_only + given.dropped, self._fresh)
        self._cached = given.cached
        if self._agent:
            identity.restores(self._agent, self.form, self.state.models().values(), objects.values())
        constructed = Hyperparameters(objects, self.world_size)
        self.state.constructed = constructed.saved
        if self._heap:
            self._heap.note(self.state.trained())
        if self._former:
            self.state.follows(self._former.state)
            if self._former.own:
                self._former.own.release_replaced(given.own)
        if not self.sharded and any(each.early for each in given.own.values()):  # other scripts do not pay for this
            statistics = running_statistics.as_own(self.state.layers())
            if statistics:
                given.own[running_statistics.NAME], self.running_statistics = statistics, statistics.value
        own = RankState(self, self._agent, given.own, scratch_on_disk(self._agent.welcome)) if self._agent else None
        try:
            self._restorer.prepare(self._former, own)
            self._replicas.before_restore(self._former)
            saved = self._restorer.restore(self._former, given.own, own and own.large_values)
            if own:
                shared = {name: state for name, state in self.state.unclaimed.items() if name in own_only}
                own.restore(self._former and self._former.own, saved, shared, given.dropped)
            if self.script_state:
                self.script_state.complete()
        except LostError as lost:
            self._former = None  # so that the next group starts from a snapshot
            self._cannot_restore(lost, f"{UNREADABLE} {INCOMPLETE}")
        except Unreadable as problem:
            self._cannot_restore(problem)
        for cached in self._cached:
            cached.apply()
        self._restorer.override(constructed)
        if not self.step:
            self.state.start_over()
        self.tail_pending = bool(own and own.tail_pending)
        self.state.restored(self.tail_pending)
        self._gate.restored()
        self.gradients.restored()
        self._gate.all_arrived()
        if not self.step:
            initial_values.regain(self.state.trained())
        self.own = own
        self._replicas.restored(self.state)
        self._gate.watch_backward()
        self._tell_restored()
        if self._agent and self.world_size > 1 and not self.sharded:
            self._undo_ddp_sync()
            self._undo_ddp_sync = ddp_sync.skip_equal_parameters(list(self.state.models().values()))

    def script_saves(self):
        """Called by all ranks. The loss of a shard, or of all replicas, must not cost more steps than a restart from the script's own
        checkpoint would, so the next commit gets a snapshot."""
        self.extra_snapshot = self.step + 1

    def can_roll_back(self):
        """To a snapshot, if the state of this step turns out to be incomplete."""
        return not self.form.get("restoreFrom") and bool(self._agent.welcome.get("snapshots"))

    def doubt(self, kind, text):
        """The result may differ from that of an undisturbed run."""
        fields = dict(step=self.step, kind=kind, ranks=[], soundStep=self.step, text=text, evidence={})
        self._agent.link.send("anomaly", generation=self.generation, **fields)

    def _undo_tail(self):
        self.state.undo_tail()
        if self.own:
            self.own.undo_tail()

    def say(self, line):
        """To the user, once for all ranks."""
        if self.rank == 0:
            self._tell(line)

    def changed(self, line):
        """As `say`, and for the run's history."""
        if self.rank == 0:
            changes.tell(line, self.step)

    def _fresh(self, line):
        if self.rank == max(0, self.form.get("sourceRank", 0)) or not self.form.get("restoreFrom"):
            self._tell(line)

    def _tell(self, line):
        validation.warn(line)
        self.tuned(line)

    def tensors(self, step):
        """What goes into this rank's snapshot of the step that it holds."""
        if self.left:
            self._replicas.refuse_if_tainted()
        if self.left and self.own and self.state.stage is Stage.UNDOABLE and not self.own.is_tail_done():
            self._undo_tail()
        own = self.own.tensors(step) if self.own else {}
        return {**self.state.tensors(), **own}

    def _cannot_restore(self, problem, tags=UNREADABLE):
        self._agent.link.send("restoreFailed", generation=self.generation, problem=f"{tags} {problem}")
        raise GroupEnded() from problem

    def await_remedy(self):
        """An anomaly was reported, and the master ends this group because of it. Raises `GroupEnded` then."""
        self._reporter.phase(Phase.IDLE)
        self._agent.wait_for_end(self.generation, None)
        raise GroupEnded()

    def holds(self, step):
        return self.held == step

    def interrupted(self):
        """The group has ended; the variables of the training function are about to be freed."""
        if self._heap:
            self._heap.recovers()

    def leaves(self):
        """The training function was cut short: which step does this process hold?"""
        self.left = True
        self.running_statistics = running_statistics.Statistics([])  # it would keep the model's memory in the next group
        if self.script_state:
            self.script_state.leaves()
        self._reporter.leaves()
        registered_loader.release()
        self.skipping.leaves()
        self._undo_ddp_sync()
        self._undo_ddp_sync, self._registered = lambda: None, {}  # both would keep the model's memory in the next group
        self.gradients.leaves()
        self.held = self.state.held(0 if self._jumped else self.step) if self._restored else self._held_before()
        if (self._in_step or self._in_tail) and not RECOVERY.works:  # what has happened since the commit cannot be undone
            self.held = -1
        if self._restored and self.held != 0:
            initial_values.lose(self.state.trained())
        self._replicas.leaves(self.held)
        if self.micro:
            self.micro.leaves()
        asked = self._gate.close()
        self.asked = self.asked if asked is None else asked
        self.state.lighten()
        return self.held

    def _held_before(self):
        """Cut short before anything was restored: what it held then it holds still."""
        former, self._former = self._former, None
        self.state.held(-1)  # its optimizers are no longer watched
        if former is None:
            return -1
        self.state, self.own = former.state, former.own
        former.state, former._cached = State({}), []  # `own` refers to that run, and outlives this state
        if not self.state.is_intact():
            return -1
        if former.held > 0:
            self.state.put_back_again()
        return former.held

    def steps(self, total: Optional[int] = None) -> Iterator[int]:
        """Yield the remaining step numbers, counted from 0, below `total`.

        A step commits when the loop takes the next value. Keep gradient accumulation inside one step, and call your own
        collectives before `optimizer.step()`.

        Note:
            Gradients are not kept between steps. A rank that is interrupted between its update and the commit discards
            its state.
        """
        self.end_tail()
        self._prepare_steps("steps", total is None or self.step <= total)  # not for the loops of epochs that are over
        if total is not None:
            self.plan(total)
        while total is None or self.step < total:
            self.begin_step()
            step = self.step
            yield step
            if self.step == step:
                self._commit()
        self.end_steps()

    def _prepare_steps(self, caller, resumes=True):
        if not self._restored and (self.step or self._registered):
            raise RuntimeError(f"call run.restore before run.{caller}: training resumes from step {self.step}")
        self._tell_restored()
        self._undo_ddp_sync()
        self.before_steps()
        ignored_parameters.check(self)
        if self.script_state:
            self.script_state.resumes()
        if self._unregistered:
            self._report_unregistered(self._unregistered.begins(self.form["startStep"]))
        if self.own and resumes:
            self.own.resumes()
        self.state.begins(self.tail_pending)
        self._stepping, self._in_step = True, False

    def agree_on_updates(self) -> None:
        """Let no rank update before all have recorded their own state. Call it on all ranks, before `restore`.

        Note:
            A `PerRank` that changes between the backward pass and the update then costs no rollback. It adds a small
            collective to each step, and saves the record in each backward pass.
        """
        self._gate.agree_on_updates()

    def plan(self, total: int) -> None:
        """Report the step at which training ends."""
        if self._agent and self.rank == 0:
            self._agent.link.send("planned", steps=int(total))

    def start_at(self, step: int) -> None:
        """Count from `step`, because the script has loaded its own checkpoint. Call it after `restore`, if `run.step` is 0.

        Note:
            Until the next step commits, a recovery starts at 0 again, and the script loads its checkpoint again.
        """
        if self.step or self.begun or not self._restored:
            raise RuntimeError(f"call run.start_at after run.restore, and only before the first step: run.step is {self.step}")
        self.step, self._jumped = int(step), step > 0

    def begin_step(self) -> None:
        """Begin a step, unless one is open. Call it before fetching data.

        Note:
            The first call sets the restored random number generators. A recovery undoes and repeats all that has happened
            since the last commit or the end of its tail.
        """
        self.end_tail()
        if self.tail_pending:
            raise RuntimeError(f"the tail of step {self.step} was cut short: repeat it between run.begin_tail and run.end_tail")
        if not self._stepping:
            self._prepare_steps("begin_step")
        if not self._in_step:
            self._begin()

    def commit_step(self, tail: bool = False) -> None:
        """Commit the open step. Call no collective between the update and this.

        Args:
            tail: Logging, evaluation or saving follows. The same on all ranks.

        Note:
            The tail may run collectives and change registered state. If it is cut short on any rank, the next group has the
            state of the commit, and `tail_pending` is set on all ranks.
        """
        if not self._in_step:
            raise RuntimeError("call run.begin_step before run.commit_step")
        self._commit(bool(tail))

    def begin_tail(self) -> None:
        """Begin to repeat the tail, if `tail_pending`."""
        if self.tail_pending:
            self._prepare_steps("begin_tail")
            self.tail_pending, self._in_tail = False, True
            self._reporter.phase(Phase.TAIL)

    def end_tail(self) -> None:
        """End the tail, if one is open. `begin_step` and `end_steps` do so too."""
        if self._in_tail:
            self._end_tail()

    @charged(BOOKKEEPING)
    def _end_tail(self):
        self._refresh_cached()
        if completion.unchecked():
            completion.arrived()
        self._in_tail = False
        with self.state.advancing():
            if self.script_state:
                self.script_state.tail_ends()
            self.state.tail_ends()
            if self.own:
                self.own.tail_ends()
        self._reporter.phase(Phase.COMPUTING)

    def guard_parameters(self) -> None:
        """Announce an evaluation, so that Muster notices weights that are swapped through `.data`.

        Note:
            It takes checksums of all parameters. Until the tail or the step ends, hang detection is as patient as in a tail.
        """
        if self._agent and self._stepping:
            self._saver.before_update(self)
            self.state.guard()
            self._reporter.phase(Phase.TAIL)

    def end_steps(self) -> None:
        """End training: take the last snapshot and stop hang detection. An open step without an update is dropped."""
        if self.state.updated() and not self._in_tail:
            self._commit()
        self.end_tail()
        self._stepping = self._in_step = False
        self.gradients.steps_end()
        if self._unregistered:
            self._report_unregistered(self._unregistered.ends())
        self._through()

    def _refresh_cached(self):
        for cached in self._cached if self._agent else ():
            cached.refresh()

    def report(self, loss: Any = None, units: float = 0) -> None:
        """Report the step's loss and number of samples, both over all ranks.

        Note:
            `--on-loss-spike skip` needs the loss before `optimizer.step()`.
        """
        if loss is not None:
            self._reporter.loss.report(loss)
            self.skipping.reported(units)
        self._units = units

    def batches(self, loader: Iterable[Any]) -> Iterator[Any]:
        """Iterate over a `DataLoader`, so that `--max-bad-batches` applies to it.

        Note:
            If its dataset or collator raises, this rank gets a neighboring batch instead, and all ranks drop the step's update.
            A loader with `Samples` does not need this.
        """
        return self.skipping.batches(loader)

    def uses(self, samples):
        """Told by `Samples`: what each step uses is written down from now on."""
        self.skipping.samples = samples
        self._reporter.samples = samples if samples.part.first else None  # others of its copy use the same

    def tuned(self, text):
        """How this rank works has changed, and why."""
        if self._agent:
            self._agent.link.send("tuned", text=text)

    def mesh(self, device: Optional[str] = None) -> Any:
        """Return the `DeviceMesh` that `muster run --mesh` specifies.

        Note:
            `device` is the device type, by default that of `run.device`. Needs PyTorch 2.2 or later.
        """
        from torch.distributed.device_mesh import init_device_mesh  # from PyTorch 2.2 on

        text = os.environ.get(VARIABLE)
        if not text:
            raise RuntimeError("run.mesh() needs --mesh, for example: muster run --mesh dp,tp=2")
        axes = sizes(text, self.world_size)
        return init_device_mesh(
            device or self.device.type, tuple(axes.values()), mesh_dim_names=tuple(axes)
        )

    def batch(self) -> Batch:
        """Return `(size, micro, accumulation)`: the batch's split under `--elastic-batch`.

        Note:
            The batch size is the same at every world size, and all micro-batches are full. The micro-batch shrinks after
            an out-of-memory error. With `--auto`, call this in every step to get the fastest size.
        """
        if self.micro:
            return self.micro.batch()
        text = os.environ.get(BATCH_VARIABLE)
        if not text:
            raise RuntimeError("run.batch() needs --elastic-batch, for example: muster run --elastic-batch 100:8,12")
        return evenly(text, share(os.environ.get(VARIABLE), self.rank, self.world_size).copies)

    def _begin(self):
        if self._agent:
            self._agent.begins(self.generation, self.step + 1, self._hand_over)
            if self._agent.over(self.generation):
                raise GroupEnded()
            self._reporter.begins()
        if self.micro:
            self.micro.begins()
        self.gradients.begins()
        self.begun = self._in_step = True
        self._started_ns = time.monotonic_ns()

    def _hand_over(self, leaving_ranks):
        self._replicas.last()
        if self.own:
            self.own.hand_over(leaving_ranks)

    @charged(BOOKKEEPING)
    def _commit(self, tail=False):
        if not self.state.updated():
            self._replicas.before_wait()
            self._gate.agree(updates=False)  # others may wait with their updates
        elif completion.unchecked():  # a collective during or after the update
            completion.arrived()
        self.skipping.before_commit()
        if self.script_state:
            self.script_state.compare_optimizers()
        self._gate.before_commit()
        if self._agent:
            self._agent.page.require_lease()
        self._in_step = False
        self.running_statistics.step_ends()
        self.state.ends()
        self._refresh_cached()
        if self._cached and completion.unchecked():
            completion.arrived()
        self.step_ns = time.monotonic_ns() - self._started_ns
        if self.script_state:
            self.script_state.commits()
        if self.own:
            self.own.commit(self.step + 1, tail)
        self.step += 1
        jumped, self._jumped, self._in_tail = self._jumped, False, tail
        if self._heap:
            self._heap.stepped()
        if self.micro:
            self.micro.after(self.step_ns / 1e9)
        with self.state.advancing():
            self.state.begins(tail)
        if self._agent:
            identity.stepped()
            self._reporter.committed(self._units)
            self._restorer.committed(jumped)
            if self._replicas.committed():
                self._saver.after(self, self._replicas)
            self._reporter.milestone("stepped")
            self._reporter.rehearses(self._saver.settled_step)
            if self._unregistered:
                self._report_unregistered(self._unregistered.committed())
            if tail:
                self._reporter.phase(Phase.TAIL)

    def _before_update(self, is_skippable):
        if not self._restored or self.state.updated():
            completion.arrived()
            return None
        if self._in_step:
            self._replicas.before_wait()
        self._replicas.before_update()
        return self._gate.agree(updates=True, is_skippable=is_skippable)

    def arrived(self):
        """For the packages below `_groups`."""
        completion.arrived()

    def _ends_alone(self):
        """A rank may have worked alone since its last commit, for longer than a collective would wait."""
        self._replicas.ends_alone()

    def _final_digest(self):
        """Of the parameters, after `ends`. The suffix tells the master that a difference from other ranks is no fault."""
        return self.state.digest(self.own and self.own.common) + ("" if self._replicas.must_agree() else "/own")

    def ends(self):
        """The training function has returned, perhaps out of the middle of `steps`."""
        self._ends_alone()
        if not self.state.updated() and completion.unchecked():  # an evaluation, or parameters gathered for an export
            completion.arrived()
        self._tell_restored()
        self.end_steps()
        self.state.finished()

    def _through(self):
        """No steps are left; what follows, an evaluation say, may take as long as it likes."""
        self._reporter.loss.deliver()
        self._replicas.last()
        self._reporter.milestone("stepped")
        if self._agent:
            self._agent.page.phase(Phase.FINISHED)
            self._saver.last(self)

    def _tell_restored(self):
        former, self._former = self._former, None
        if former:
            former._discard(self.state.layers())
        self._reporter.milestone("restored")
        self._restored = True
