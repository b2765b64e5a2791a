"""The managed worker behind an unchanged script: its groups, and what their end means at each stage of the script."""

from __future__ import annotations

import atexit
import contextlib
import enum
import os
import sys
import threading
import time
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any, NoReturn

import torch
import torch.distributed as dist

from .._agent import nccl, torchrun
from .._agent.agent import Agent
from .._agent.fencing import fence
from .._agent.page import Phase
from .._data import loader_tuning
from .._groups import store_client
from .._groups.groups import ProcessGroup
from .._groups.sockets import Sockets
from .._recovery import levels, own_errors
from .._recovery.fallback import FALLBACK, exit_at_once, retire
from .._snapshots.client import Client, Point
from .._snapshots.store_snapshots import NoFilesError, Snapshots
from .._state import warmup
from .._state.validation import NEVER_RESTART
from .._tensors import garbage_collection
from .._tensors.heap import Heap
from ..elastic import PEER_LOST, TRANSPORT, Worker, _mentions, _obstacle
from ..preload import muster_ending
from ..run import UNREADABLE, GroupEnded, Run, _device
from .ended_run import EndedRun
from .host import HostNotes
from .roll_call import RollCall

PROGRESS_SECONDS = 0.25
DOUBT_SECONDS = 5.0  # until a failure on another host has ended the group here
SIGN_SECONDS = 0.5  # until the agent has reported the end of a group that an error may come from
CPU = torch.device("cpu")


class Stage(enum.Enum):
    """What the main thread is doing."""

    WAITING = enum.auto()  # for a group, or for its members
    STANDING_IN = enum.auto()  # it runs the prelude in a fake group
    SCRIPT = enum.auto()  # it runs code that cannot be entered again, in a true group
    TRAINING = enum.auto()
    STOPPING = enum.auto()  # the job ends, and the script ends in its own way
    OVER = enum.auto()  # the script has ended or failed


class ScriptWorker(Worker):
    """The main thread calls the methods, unless their docstrings name another thread."""

    def __init__(self) -> None:
        self.stage = Stage.WAITING
        self._stop: Callable[[bool], None] | None = None
        self._stages = threading.RLock()
        self._patient = threading.Event()
        self._announced = False
        self._options: dict[str, Any] = {}
        self._calling = False
        self._missed_stores = 0  # consecutive groups whose store could not be reached
        self.before_retiring = lambda: None
        self.obstacle = ""  # why the script does not recover in place
        self.host = HostNotes(Path(os.environ["MUSTER_SOCKET"]))
        nccl.configure_watchdog()
        super().__init__(None, False)
        self.agent: Agent = self._agent
        self._heap = Heap(self.agent.folder)
        self.signals = self.own_end.signals
        self.own_end.on_interrupt = self._interrupted
        self.agent.page.phase(Phase.RESTORING)
        threading.Thread(target=self._show_progress, daemon=True, name="muster-prelude").start()

    def _show_progress(self) -> None:
        """Loading may take any time. The agent still finds a process that is stopped, or does not leave its group."""
        while self._patient.wait():
            if not self.agent.is_leaving():
                self.agent.page.progressed()
            time.sleep(PROGRESS_SECONDS)

    def announce(self) -> None:
        """Reports that this worker is ready for a rank; any thread. Without a unit the master keeps what it knows about the state."""
        with self._stages:
            if not self._announced:
                self._announced = True
                self._announce(unit="")

    def prepare(self, sharded: bool) -> None:
        """The prelude has ended, and the kind of state is known."""
        self._sharded = sharded
        loader_tuning.begin()
        with self._stages:
            self._announced = True
            self._announce()

    def warm_up(self) -> None:
        """Called in a spare, before `prepare`."""
        if not torch.cuda.is_available():  # a backward pass would start a thread on each GPU
            warmup.update()

    def idle(self) -> None:
        """Called in a spare, after `prepare`."""
        self._heap.prepare(self.agent.is_wanted)

    def say(self, line: str, anywhere: bool = False) -> None:
        """Shows a line once; any thread.

        anywhere: show the line on any host, since only this host knows of it"""
        if (anywhere or self.form["hostOf"][self.form["rank"]] == 0) and self.host.is_news(line):
            self.agent.link.send("tuned", text=line)

    def restart_as_whole(self, stop: Callable[[bool], None]) -> None:
        """Leaves signals to the script. The script's handlers wait for the agent's command, or an early end could pass for a success.

        stop: called on a thread of its own when the job ends, with whether all ranks have the command to halt"""
        self.signals.restore()
        self.signals.take(only_own=True)
        self._stop = stop
        self.agent.on_halt = lambda: self._stops(halts=True)

    @property
    def as_whole(self) -> bool:
        """Whether `restart_as_whole` has been called."""
        return self._stop is not None

    def _stops(self, halts: bool) -> None:
        with self._stages:
            if self._stop and self.stage is Stage.SCRIPT:
                self.stage = Stage.STOPPING
                threading.Thread(target=self._stop, args=(halts,), daemon=True, name="muster-stop").start()

    def _interrupted(self) -> None:
        """Runs on the thread that receives the agent's commands. Outside of training Muster has nothing to save, so the script gets
        its signal at once. A prelude whose state is yet to be restored does not: the script might save an untrained model."""
        with self._stages:
            if self.stage is not Stage.SCRIPT or self.as_whole or not self.own_end.is_wanted():
                return
            if self._run is None and self.form["startStep"]:
                return
            self.stage = Stage.STOPPING
        self.own_end.hand_over()
        self._tell_left_when_over()

    def _tell_left_when_over(self) -> None:
        def tell() -> None:
            self.is_over(None)
            self._tell_left(self.form["generation"], -1)

        threading.Thread(target=tell, daemon=True, name="muster-stop").start()

    def ends_itself(self, error: BaseException | None) -> bool:
        """As `Worker.ends_itself`, which may raise what the script's handler raises."""
        try:
            return bool(super().ends_itself(error))
        finally:
            if self.own_end.has_concluded:
                self.stage = Stage.STOPPING

    def exit_if_stopping(self) -> None:
        """Exits before training if the script's signal handler has let the prelude continue."""
        if self.stage is Stage.STOPPING:
            sys.exit(128 + self.own_end.signal)

    def watch_for_hangs(self) -> None:
        """From now on only the script's own progress counts."""
        self._patient.clear()

    # ---- groups

    @property
    def form(self) -> dict[str, Any]:
        """The description of the newest group: its generation, this worker's rank, the world size and so on."""
        form: dict[str, Any] = self._group.form
        return form

    @property
    def store_endpoint(self) -> tuple[str, int]:
        """The host and port of the newest group's store."""
        endpoint: tuple[str, int] = self._group.store_endpoint
        return endpoint

    def open_next(self) -> None:
        """Waits for the next group. It ends this process if the job ends first."""
        form = self._next_form()
        if form is None:
            self._exit_stopped()
        if self._run and _obstacle():  # it has halted for a change of size
            self.retire(_obstacle())
        self._group = ProcessGroup(form, self._backend, self.agent.folder)
        self._patient.set()
        self.agent.page.entered(form["generation"], form["startStep"])
        self.agent.page.phase(Phase.RESTORING)

    def starts_from_files(self) -> bool | OSError:
        """Whether the newest group's state consists of a framework's files, or why this node cannot tell."""
        form = self.form
        point = Point.of(form)
        if point is None:
            return False
        try:
            Snapshots(Client(self.agent), form["generation"], form["rank"], form["worldSize"]).read(point, [], [])
        except NoFilesError:
            return False
        except OSError as problem:
            return problem
        return True

    def roll_call(self) -> RollCall:
        """Returns the roll call of the newest group."""
        if self.is_over():
            raise GroupEnded()
        try:
            store = self._group.store()
        except RuntimeError as error:
            self._missed_stores += 1
            if self._missed_stores == levels.FRUITLESS_GROUPS_MAX:
                self._report_missed_stores(error)
            raise
        self._missed_stores = 0
        return RollCall(store, self.form, self.is_over)

    def _report_missed_stores(self, error: RuntimeError) -> None:
        """Each miss reads like a lost peer, so groups would form without end. A process that may hold the state stays."""
        problem = f"no connection to the store in {self._missed_stores} groups in a row; check firewalls and the agents' logs ({error})"
        if self._run:
            self.say(f"rank {self.form['rank']} keeps trying, but has had {problem}", anywhere=True)
        else:
            self.stage = Stage.OVER
            self.tell("failed", step=-1, error=problem)
            exit_at_once(1)

    def is_over(self, seconds: float | None = 0) -> bool:
        """Whether the newest group has ended, at the latest after so long."""
        return bool(self.agent.wait_for_end(self.form["generation"], seconds))

    def has_lost_peer(self, error: BaseException) -> bool:
        """Whether the error reports a lost peer."""
        return _is_lost_peer(error)

    def has_ended_by(self, error: BaseException) -> bool:
        """Whether the error comes from the end of the newest group."""
        return _is_lost_peer(error) or self.is_over(SIGN_SECONDS)

    def tell(self, kind: str, **fields: Any) -> None:
        """Sends a message about the newest group."""
        self.agent.link.send(kind, generation=self.form["generation"], **fields)

    def abandon(self) -> None:
        """Leaves a group in which this process has not begun to train."""
        self._stop_watching_calls()
        with self.own_calls():
            self._group.leave()
        self._tell_left(self.form["generation"], self._run.held if self._run else -1)

    def use(self, backend: str | None, **options: Any) -> None:
        """Sets the backend and the options of later calls of `init_process_group`."""
        self._backend, self._options = backend, options

    @property
    def backend(self) -> str | None:
        """None until the script or the adapter has chosen one."""
        backend: str | None = self._backend
        return backend

    def connect(self) -> None:
        """Makes the default process group for the script's own code."""
        self._connect(_device(self.form) if "nccl" in str(self._backend) else CPU)
        if self.as_whole:
            self._caches.load()

    def _connect(self, device: torch.device, **options: Any) -> None:
        if not dist.is_initialized():
            with self.own_calls():
                super()._connect(device, backend=self._backend, **self._options)
        elif device.type == "cuda":
            torch.cuda.set_device(device)

    @contextlib.contextmanager
    def own_calls(self) -> Iterator[None]:
        """In this context, `init_process_group` and `destroy_process_group` are PyTorch's."""
        former, self._calling = self._calling, True
        try:
            yield
        finally:
            self._calling = former

    @property
    def is_calling(self) -> bool:
        """Whether this is within `own_calls`."""
        return self._calling

    # ---- stages

    @property
    def is_in_fake_group(self) -> bool:
        """Whether the prelude is running in a fake group."""
        return self.stage is Stage.STANDING_IN

    def enter_fake_group(self) -> None:
        """From now on the prelude outlives the end of a group."""
        with self._stages:
            if self._group and self.is_over():
                raise GroupEnded()
            self.stage = Stage.STANDING_IN

    def wait(self) -> None:
        """The prelude in a fake group has ended."""
        with self._stages:
            self.stage = Stage.WAITING

    def run_script(self) -> None:
        """From now on the end of the group ends this process."""
        with self._stages:
            if self.is_over():
                raise GroupEnded()
            self.stage = Stage.SCRIPT

    def begin_training(self, roll: RollCall, cpu: bool) -> Run:
        """Returns the `Run` of the newest group, which is to be joined next."""
        self._complete_form(roll)
        torchrun.export(self.form)
        with self._stages:
            self._run = run = self._new_run(self.form)
            run.device = CPU if cpu else run.device
            self.stage = Stage.TRAINING
            self._patient.clear()
        return run

    def _complete_form(self, roll: RollCall) -> None:
        """The master and the agent may have made the form before they knew the kind of state."""
        form = self.form
        if self._sharded:
            every = form["saveEvery"] or roll.save_every()
            form.update(sourceRank=-1, saveEvery=every, shard=form["rank"] if every else 0, shards=form["worldSize"] if every else 0)
            self.agent.save_every = self.agent.save_every or every
        elif form.get("restoreFrom") and form["sourceRank"] < 0:
            form["sourceRank"] = 0

    def join(self, run: Run) -> None:
        """Raises what the training function could raise."""
        self._join(run)
        with self._stages:
            self.host.trains(not self.is_over())

    def reset_generators(self, run: Run) -> None:
        """Resets the random number generators to their state at the first entry."""
        self._reset_generators(run)

    def end_training(self, run: Run) -> dict[str, Any]:
        """Returns the result. The group stays for the rest of the script."""
        result: dict[str, Any] = self._result(run)
        self.run_script()
        self.own_end.follow()
        self.host.trains(False)
        run.leaves()
        if self._saver.lets_go(run):
            self._run = EndedRun(run)
        garbage_collection.release()
        return result

    def survives(self, error: BaseException, run: Run) -> bool:
        """Whether training continues in the next group."""
        survives = False
        try:
            survives = isinstance(error, (GroupEnded, Exception)) and self._survives(error, run)
        finally:
            self.stage = Stage.TRAINING if survives else Stage.OVER
        return survives

    def leave(self, run: Run, retiring: str | None) -> None:
        """Leaves the group after training was interrupted.

        retiring: why this process cannot enter another group"""
        self.host.trains(False)
        with self.own_calls():
            self._leave(run)
        self.stage = Stage.WAITING
        retiring = retiring or _obstacle()
        if retiring and not self.agent.halts(run.generation):
            self.retire(retiring)
        self._tell_left(run.generation, run.held, run.asked)

    def finish(self, result: dict[str, Any] | None) -> None:
        """The script has ended. The master takes the report of rank 0 for the whole job's, so all ranks meet first."""
        self._patient.set()
        watched = bool(result and self._calls and self._calls.active)  # a rank that still trains would take an error for a lost peer
        result = result or {"generation": self.form["generation"], "step": self.agent.page.step(), "parametersDigest": "", "report": []}
        threading._shutdown()  # type: ignore[attr-defined]  # an asynchronous save may still need the group
        atexit._run_exitfuncs()
        muster_ending.begin()
        if self.stage is Stage.STOPPING:
            return
        if self._calls:
            self._calls.ends()
        if not nccl.backends() and not watched:  # a rank that still waits for this one gets an error, as if the process had ended
            self._stop_watching_calls()
            with self.own_calls():
                self._group.leave()
        RollCall(store_client.connect(self.form, Sockets()), self.form, self.is_over).barrier("end")
        FALLBACK.script_ended(self._thread_failed_after_end)
        with self._stages:
            self.stage = Stage.OVER
            self.agent.link.send("finished", **result)
        try:
            self._leave_finished()
        except Exception as error:
            reason = own_errors.explanation(error)
            if not reason:
                raise
            self._say_failed_after_end(reason)
            self.is_over(None)

    def _thread_failed_after_end(self, reason: str) -> None:
        """The failed thread may be the one that receives the end of the group."""
        self._say_failed_after_end(reason)
        self.agent.stop(reason)

    def _say_failed_after_end(self, reason: str) -> None:
        self.say(f"after the script had ended, {reason}; the script's own results are not affected", anywhere=True)

    def _leave_finished(self) -> None:
        self.is_over(None)
        self._stop_watching_calls()
        if not self._group.was_left():
            with self.own_calls():
                self._group.leave()
        self._tell_left(self.form["generation"], self._run.held if self._run else -1)
        if self._next_form():
            self.retire("its script has ended")
        self.signals.restore()

    def fail(self, error: BaseException) -> None:
        """The script has raised an exception outside of training. This returns unless another rank has failed first."""
        with self._stages:
            runs_script, self.stage = self.stage is Stage.SCRIPT, Stage.OVER
        if runs_script and _is_lost_peer(error) and self.is_over(DOUBT_SECONDS):
            self.retire("its group has ended")

    def cannot_restore(self, problem: str) -> NoReturn:
        """Called while the script runs. The next group starts from an older state."""
        self.tell("restoreFailed", problem=f"{UNREADABLE} {problem}")
        self.await_retirement()

    def await_retirement(self) -> NoReturn:
        """The group is about to end."""
        self.is_over(None)
        self.retire("its group has ended")

    def refuse(self, problem: str) -> NoReturn:
        """Ends the run, since another start would end in the same way."""
        self.stage = Stage.OVER
        self.tell("failed", step=-1, error=problem)
        exit_at_once(NEVER_RESTART)

    # ---- the end of a group, and of the process

    def _ended(self, generation: int) -> None:
        """Runs on the thread that receives the agent's commands."""
        with self._stages:
            self.host.trains(False)
            group = self._group
            if self.stage is Stage.STANDING_IN:
                if self._agent.is_stopped():
                    os._exit(0)
                self._tell_left(generation, -1)
                super()._ended(generation)
            elif self.stage is Stage.SCRIPT and self.as_whole and (self._agent.is_stopped() or self.own_end.is_wanted()):
                self._stops(halts=False)
            elif self.stage is Stage.SCRIPT and self._agent.over(group.form["generation"]):
                self.retire("its group has ended")
            elif self.stage not in (Stage.SCRIPT, Stage.STOPPING):
                super()._ended(generation)

    def _cut(self, group: ProcessGroup) -> None:
        """Runs on a thread of its own."""
        if self.stage is Stage.TRAINING:
            super()._cut(group)
        elif self.stage is not Stage.SCRIPT:
            time.sleep(SIGN_SECONDS)  # a roll call ends by itself, and PyTorch prints a stack for a call that is cut
            if self.is_in_fake_group and not group.was_left():
                group.cut()  # once, since the prelude continues
            else:
                group.keep_cut()
        elif not self.is_over(DOUBT_SECONDS):
            fence(f"the process group has failed outside of training: {group.life.ended()}")

    def retire(self, reason: str) -> NoReturn:
        """Has this process replaced by a new one; any thread. The script's `finally` blocks do not run: they might save a
        model that this process has not trained."""
        self.before_retiring()
        run = self._run
        if self.stage is Stage.WAITING and run and run.left:
            self._saver.bequeath(run)
        self._caches.bequeath()
        retire(reason)

    def _exit_stopped(self) -> NoReturn:
        """Ends a spare, or a rank whose job was stopped before its end. Loggers of a rank still get to close."""
        if self._run:
            self.stage = Stage.STOPPING
            self.own_end.after_leaving(self._run)
            self.signals.restore()
            with self.own_calls():
                atexit._run_exitfuncs()
        exit_at_once(0)


def _is_lost_peer(error: BaseException) -> bool:
    return isinstance(error, GroupEnded) or bool(_mentions(error, PEER_LOST + TRANSPORT))
