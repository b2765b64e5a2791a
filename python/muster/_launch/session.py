"""One script in one process, from its first line to its last."""

from __future__ import annotations

import functools
import inspect
import os
import threading
from collections.abc import Callable, Iterator, Mapping
from types import TracebackType
from typing import TYPE_CHECKING, Any

import torch
import torch.distributed as dist

from .._agent import script
from .._before_script import muster_attempts, muster_resume
from .._before_script.muster_hooks import when_imported
from .._before_script.muster_store import StoreConnection
from .._groups import store_client
from .._groups.groups import default_backend
from .._identity import check as identity
from .._patching import Patches
from .._private_names.torch import RECOVERY
from .._recovery import levels, own_errors
from .._recovery.fallback import FALLBACK, retire
from .._recovery.output_folder import OutputFolder
from .._snapshots.choice import ANOTHER, Choice, Facts
from .._state.rankplan import STATE_LOST
from ..run import GroupEnded, Run
from . import first_training, restarted_output, unadapted
from .as_whole import Successor, Unmanaged
from .footprint import HOOKS_VARIABLE
from .program import Program
from .record import Tie
from .registry import Adapters
from .start import Start, Way
from .worker import ScriptWorker, Stage

if TYPE_CHECKING:
    from ..preload.muster_spare import Spare

BACKWARD_PASSES_MAX = 256  # before an adapter's training, as in a search for the learning rate
EXIT_SECONDS = 30.0  # for all ranks to call sys.exit in the same step


class Attempt:
    """The context of one group's training. It gives the `Run`, or `None` if the framework trains as it does without Muster, and
    swallows the exception by which the group has ended."""

    def __init__(self, run: Run | None = None, conclude: Callable[[BaseException | None], bool] = lambda error: False) -> None:
        self._run = run
        self._conclude = conclude

    def __enter__(self) -> Run | None:
        return self._run

    def __exit__(self, kind: type[BaseException] | None, error: BaseException | None, trace: TracebackType | None) -> bool:
        return self._conclude(error)


class Session:
    """spare: given if this process is to do the script's imports before it becomes a worker"""

    def __init__(self, spare: Spare | None) -> None:
        self._pid = os.getpid()
        FALLBACK.can_restart_as_whole = True
        self._spare, self._successor = spare, Successor(spare) if spare else None
        self._adapters = Adapters()
        self._backward_passes = 0
        self._unadapted = unadapted.NO_ADAPTER
        self._result: dict[str, Any] | None = None  # the result of the training that an adapter has taken over
        self._has_begun = False  # such a training has begun
        self._turn = ""  # of that training, as in `first_training.Noted`
        self._compared: tuple[Facts, str] | None = None  # with the noted training, and the master's warning; until the state is restored
        self._is_running = False  # the script is running, and this process is a worker

    def run(self, program: Program) -> None:
        """Returns, or raises what the script has raised, once the job has no further use for this process."""
        self._intercept_groups()
        try:
            if self._spare and self._successor:
                self._spare.when_rank(FALLBACK.guarding()(self._begin))  # the script must not catch an error of Muster
                self._successor.begin()
                program.run()
            else:
                self._begin()
                program.run(self._adapters.rewrite, self._start.effects.sources.read)
        except BaseException as error:
            self._ended(None if _is_success(error) else error)
            raise
        self._ended(None)

    def _begin(self) -> None:
        """Returns when the script may start, or continue after its imports."""
        if threading.current_thread() is not threading.main_thread():
            retire("a thread has needed its rank during the script's imports")
        self._worker = ScriptWorker()
        self._start = Start(self._worker, self._adapters.packages, self._backward, self._successor)
        script.session = self
        self._worker.before_retiring = self._explain_restart
        self._add_resume_arguments()
        if self._start.way is Way.TOGETHER and self._start.roll.as_whole:
            self.restart_as_whole(self._start.roll.as_whole, is_decided=True)
        elif RECOVERY.obstacle:
            self.restart_as_whole(RECOVERY.obstacle)
        else:
            self._adapters.activate(self._start.prelude.watch, self.restart_as_whole)
        self._is_running = True

    def connect_store(self) -> StoreConnection:
        """Connects to the store of the newest group. Any thread may call it."""
        return StoreConnection(*store_client.locate(self._worker.form))

    def _add_resume_arguments(self) -> None:
        if muster_resume.ARGUMENTS in os.environ and self._start.way is Way.TOGETHER:
            form, run_folder = self._worker.form, os.environ[HOOKS_VARIABLE].partition(":")[2]
            wanted = bool(self._start.roll.as_whole) or not form["startStep"]
            muster_resume.begin(run_folder, form["localRank"] == 0, self.connect_store, muster_attempts.note_resumable, wanted)

    def _ended(self, error: BaseException | None) -> None:
        if not self._is_running:
            return
        worker = self._worker
        if os.getpid() != self._pid or worker.stage in (Stage.OVER, Stage.STOPPING):
            return
        effects = self._start.effects
        own = own_errors.explanation(error)
        if own and worker.is_in_fake_group:
            self._start.give_up(own)
        FALLBACK.if_own(error)
        if not (self._has_begun or worker.as_whole or (error and worker.has_lost_peer(error))):
            line = effects.own_output.stumbled(error)
            if line:
                worker.say(f"a new process has ended after {line} had found this run's output, and starts again", anywhere=True)
                worker.retire("the script has found the run's own output")
        if error and not worker.as_whole and not worker.has_lost_peer(error) and effects.may_have_caused_failure():
            cause = f"without that it raised {own_errors.summary(error)}"
            worker.say(f"new processes repeat what the script does to files, because {cause}", anywhere=True)
            if not worker.is_in_fake_group:
                worker.retire("the script needs its effects")
        effects.end()
        if worker.is_in_fake_group:
            self._start.give_up(f"the script failed in a new process with {error!r:.200}" if error else "the script ended before training")
        if error:
            worker.fail(error)
            return
        if not self._has_begun:
            self._explain_restart()
            self._stop_watching()
        try:
            worker.finish(self._result)
        except (GroupEnded, RuntimeError) as problem:
            worker.fail(problem)
            raise

    # ---- the script's own process group

    def _intercept_groups(self) -> None:
        patches = Patches()
        for module in (dist, dist.distributed_c10d):
            patches.wrap(module, "init_process_group", self._init_process_group)
            patches.wrap(module, "destroy_process_group", self._destroy_process_group)
        when_imported("torch.distributed.device_mesh", lambda module: patches.set(module, "init_process_group", dist.init_process_group))

    def _is_pytorchs(self) -> bool:
        return self._worker.is_calling or self._worker.stage is Stage.OVER or os.getpid() != self._pid

    def _init_process_group(self, plain: Callable[..., None], *arguments: Any, **named: Any) -> None:
        if self._spare:
            self._spare.wait("it makes a process group")
        if self._worker.stage is Stage.TRAINING and not self._is_pytorchs():
            return
        if self._is_pytorchs() or dist.is_initialized():
            plain(*arguments, **named)
            return
        given = inspect.signature(plain).bind(*arguments, **named).arguments
        if given.get("world_size") not in (None, -1, int(os.environ["WORLD_SIZE"])):
            self.restart_as_whole("it makes a default process group of another size than the run's")
            plain(*arguments, **named)
            return
        backend = given.get("backend") or ("cuda:nccl,cpu:gloo" if torch.cuda.is_available() else "gloo")
        self._worker.use(str(backend), **{name: given[name] for name in ("timeout", "pg_options") if given.get(name)})
        self._start.init_process_group()

    def _destroy_process_group(self, plain: Callable[..., None], group: Any = None) -> None:
        if self._is_pytorchs() or group not in (None, dist.group.WORLD):
            plain(group)
        elif self._worker.stage is not Stage.TRAINING:
            self._start.uncounted(functools.partial(plain, group))

    # ---- training through an adapter

    def is_active(self) -> bool:
        """Whether `attempts` would give a `Run`."""
        return os.getpid() == self._pid and not (self._worker.as_whole or self._has_begun)

    def is_ahead(self) -> bool:
        """Whether this is a spare in its prelude."""
        return self._worker.is_in_fake_group and self._start.way is Way.AHEAD

    def will_be_restored(self) -> bool:
        """Whether training is past step 0, or will be by the time this process trains."""
        return self.is_ahead() or self._worker.form["startStep"] > 0

    def own_world_size(self) -> int | None:
        """The world size for which the script has set itself up, if it has looked at it."""
        return self._start.prelude.place.size if self._start.prelude.reads_world_size() else None

    def attempts(
        self,
        sharded: bool,
        backend: str | None,
        cpu: bool,
        inputs: Mapping[str, Any],
        reenter: bool,
        folder: Any = None,
        turn: str = "",
        train: Any = None,
    ) -> Iterator[Attempt]:
        """Yields an attempt for each group, until training has ended.

        folder: the training's output folder
        turn: as in `first_training.Noted`
        train: the argument of `muster.elastic`"""
        worker, start = self._worker, self._start
        if not self.is_active():
            if self._result and os.getpid() == self._pid:
                first_training.note(start.record, stores=worker.form["rank"] == 0)
                worker.say("the script trains a second time; after a failure in that part, it continues from the end of its first training")
            yield Attempt()
            return
        worker.exit_if_stopping()
        self._has_begun, self._turn = True, turn
        if not worker.backend:
            worker.use(backend or ("gloo" if cpu else default_backend()))
        start.end(inputs, sharded, reenter)
        identity.describe(data=[each for name, each in inputs.items() if name.endswith("data")], output=folder)
        output = OutputFolder.of(folder)
        if start.way is Way.TOGETHER:  # any other process has been compared with the ranks
            self._check_training(output)
        while True:
            run = worker.begin_training(start.roll, cpu)
            run.before_steps, run.step_down = functools.partial(self._before_steps, run, output), FALLBACK.restart_as_whole
            run.gradients.can_replay &= Tie.GROUP not in start.record.ties
            if train is not None:
                run.watch_loop(train)
            if self._enters(run):
                try:
                    yield Attempt(run, functools.partial(self._conclude, run))
                except GeneratorExit:
                    if worker.stage is Stage.TRAINING:
                        worker.leave(run, "its loop was left while the group ended")
                    raise
                if worker.stage is not Stage.TRAINING:
                    if not self._compared:  # else the state was not restored, and the note still describes its training
                        self._note_training(output, has_ended=self._result is not None)
                    return
            worker.leave(run, start.record.ties.get(Tie.GROUP))
            start.meet()

    def _check_training(self, output: OutputFolder) -> None:
        """A training must not get the state of another training."""
        form = self._worker.form
        if form["startStep"] and form["localRank"] == 0:
            choice = Choice(self._worker.agent, form["generation"], self._worker.retire)
            facts = first_training.compared(self._start.record, output, form["startStep"], self._turn)
            decision = choice.obey(choice.ask(facts))
            if decision.kind == ANOTHER:
                FALLBACK.restart_as_whole(first_training.SKIPS_FIRST)
            self._compared = facts, decision.reason
            identity.describe(may_be_next=first_training.may_be_next(facts))
        elif not form["startStep"]:
            self._note_training(output, has_ended=False)

    def _before_steps(self, run: Run, output: OutputFolder) -> None:
        self._start.effects.end()
        if self._report_comparison(run):
            self._note_training(output, has_ended=False)  # an edit may have added steps

    def _report_comparison(self, run: Run) -> bool:
        """Called once the state is restored. Returns whether this call has found that the state's training had ended."""
        if not self._compared:
            return False
        (facts, warning), self._compared = self._compared, None
        if warning:
            self._worker.say(warning)
        if first_training.may_be_next(facts) and not first_training.is_edited(run.is_edited):  # the user has had to accept an edit
            run.doubt(STATE_LOST, first_training.MAY_BE_NEXT)
        return "has_ended" in facts.signs

    def _note_training(self, output: OutputFolder, has_ended: bool) -> None:
        form = self._worker.form
        if form["localRank"] == 0:
            first_training.note_folder(self._start.record, output, has_ended, stores=form["rank"] == 0, turn=self._turn)

    def _enters(self, run: Run) -> bool:
        try:
            self._worker.join(run)
            self._start.trains(run.device)
            self._worker.reset_generators(run)
        except (GroupEnded, Exception) as error:
            if not self._worker.survives(error, run):
                raise
            return False
        return True

    def _conclude(self, run: Run, error: BaseException | None) -> bool:
        """Whether the error is swallowed."""
        if self._worker.ends_itself(error):
            return False
        if error and not _is_success(error):
            return self._worker.survives(error, run)
        try:
            if error:  # the end of the script only if all ranks exit
                self._start.roll.barrier("exit", EXIT_SECONDS)
            self._report_comparison(run)  # if no step was left
            self._result = self._worker.end_training(run)
        except (GroupEnded, Exception) as late:
            if not self._worker.survives(late, run):
                raise
            return True
        return False

    def elastic(self, train: Callable[[Run], Any], backend: str, sharded: bool) -> None:
        """`muster.elastic`, called from a module that the launcher has not seen, or by a script that also has a framework's loop."""
        for attempt in self.attempts(sharded, backend, False, {}, True, train=train):
            with attempt as run:
                if run is None:
                    raise RuntimeError("muster.elastic must be the script's first training; move it into a script of its own")
                train(run)
        if dist.is_initialized():  # as after any other `muster.elastic`
            dist.destroy_process_group()

    # ---- scripts that are restarted as a whole

    def restart_as_whole(self, reason: str, is_decided: bool = False) -> None:
        """No adapter takes over in this process.

        is_decided: an earlier process has decided this, and has rolled back the committed steps or saved them as files"""
        worker = self._worker
        if worker.as_whole or self._result or os.getpid() != self._pid:
            return
        if worker.is_in_fake_group:
            self._start.give_up(reason)
        committed = worker.agent.page.step()
        if committed and not is_decided:
            problem = worker.starts_from_files() if worker.form.get("restoreFrom") == "storage" and not self._has_begun else None
            if isinstance(problem, OSError):
                worker.cannot_restore(str(problem))
            worker.refuse(f"the script cannot continue from step {committed}, because {reason}; undo the change, or start a new run")
        FALLBACK.is_as_whole, worker.obstacle = True, reason
        worker.say(_restarts(reason))
        worker.host.restart_as_whole(reason)
        if self._has_begun:
            worker.retire(reason)
        self._stop_watching()
        restarted_output.include(self._start.effects.footprint())
        Unmanaged(worker, has_hooks=self._successor is not None)

    def _stop_watching(self) -> None:
        self._start.effects.end()
        self._start.effects.sources.end()
        if self._start.prelude.patches.active:
            self._start.prelude.patches.close()
            start = self._worker.form["startStep"]
            self._worker.tell("restored", step=start)
            self._worker.tell("stepped", step=0 if FALLBACK.is_as_whole else start)

    def _backward(self) -> None:
        self._backward_passes += 1
        self._unadapted, is_final = unadapted.reason_at_backward()
        if is_final or self._adapters.objection or not self._adapters.installed or self._backward_passes > BACKWARD_PASSES_MAX:
            self.restart_as_whole(self._adapters.objection or self._unadapted)

    def saves_by_itself(self) -> None:
        """The script calls `muster.checkpoint`, whose `load` takes any saved state."""
        if not self._has_begun:
            self.restart_as_whole("it saves with muster.checkpoint", is_decided=True)

    def reports_steps(self) -> None:
        """The script calls `muster.step`."""
        if not self._has_begun:
            self.restart_as_whole(self._adapters.objection or self._unadapted)

    def _explain_restart(self) -> None:
        """Prints the reason for a script that has not shown in time that it has no adapter. Any thread may call it."""
        undecided = self._worker.stage is Stage.SCRIPT and not (self._has_begun or self._worker.as_whole)
        if undecided and (self._backward_passes or (not self._adapters.installed and self._start.has_communicated())):
            self._worker.say(_restarts(self._adapters.objection or self._unadapted))


def _restarts(reason: str) -> str:
    return f"{levels.RESTARTS}, because {reason}"


def _is_success(error: BaseException) -> bool:
    return isinstance(error, SystemExit) and error.code in (None, 0)
