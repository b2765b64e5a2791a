"""Recovery in place: when a rank dies the others keep their process, their interpreter and their GPU;
they form a new group with the one that replaces it and enter the training function again."""

from __future__ import annotations

import contextlib
import gc
import math
import os
import sys
import threading
import time
import traceback
from pathlib import Path
from typing import Any, Callable, NoReturn, Optional

import torch
import torch.distributed as dist

from ._agent import nccl, script, torchrun
from ._agent.agent import Agent
from ._agent.fencing import fence
from ._agent.page import Phase
from ._before_script import muster_attempts, muster_hooks
from ._checks.collective_watch import CollectiveWatch, Membership
from ._data import loader_tuning
from ._data.micro_batch import TooLargeError
from ._groups import completion, graphs, rank_prefix
from ._groups.compile_caches import CompileCaches
from ._groups.graphs import GRAPHS
from ._groups.groups import ProcessGroup, default_backend, forget_meshes
from ._groups.hang_detection import GpuStuckWatch, StuckWatch
from ._groups.store_client import locate, own_endpoint
from ._overhead.frame_stack import reserves_frame_stack
from ._private_names.torch import OF_WORKERS, RECOVERY
from ._recovery import levels, own_errors
from ._recovery.fallback import FALLBACK, exit_at_once, retire
from ._recovery.own_end import OwnEnd
from ._snapshots.saver import Saver
from ._state import warmup
from ._state.notes import Notes
from ._state.rng import Defaults
from ._state.validation import NEVER_RESTART, StateError, warn
from ._tensors import garbage_collection
from ._tensors.heap import Heap
from .run import GroupEnded, Run

UNIT = "samples"
ALONE = {"RANK": 0, "LOCAL_RANK": 0, "WORLD_SIZE": 1}

# What torch.distributed says when a peer is gone; the same words as in the Java class PeerLoss.
PEER_LOST = (
    "connection closed by peer",
    "connection reset by peer",
    "connection refused",
    "broken pipe",
    "remote process exited",
    "remote peer",
    "ncclremoteerror",
    "nccl communicator was aborted",
    "watchdog caught collective operation timeout",
    "remote server shutdown or crash",
)

# Other errors of gloo's transport. They do not prove that a peer is gone, but are expected once the group has ended.
TRANSPORT = ("gloo/transport", "gloo connectfullmesh")

# In each error of a call of NCCL, which fails once its communicator has been revoked.
NCCL_CALL = ("nccl last error",)

DEBUG = "MUSTER_DEBUG"

# Who is not wanted for so long is a spare.
CALM_SECONDS = 0.1

# Until the end of a group is heard that an error of any other kind may come from.
DOUBT_SECONDS = 0.5


@reserves_frame_stack
def elastic(train: Callable[[Run], Any], backend: Optional[str] = None, sharded: bool = False) -> None:
    """Run a training function, and recover in place when a rank fails.

    Under `muster run --elastic`, surviving ranks keep their processes and call `train` again in a new process group.
    Elsewhere it is called once.

    Args:
        train: Takes a `Run`.
        backend: Defaults to NCCL with a GPU, otherwise Gloo.
        sharded: Set for sharded state, such as FSDP's.

    Example::

        def train(run):
            model = Net()
            optimizer = torch.optim.AdamW(model.parameters())
            run.restore(model=model, optimizer=optimizer)
            ddp = DistributedDataParallel(model)
            for step in run.steps(1000):
                optimizer.zero_grad()
                ddp(batch(step)).sum().backward()
                optimizer.step()

        muster.elastic(train)

    `MUSTER_DEBUG=1` prints the communication errors behind each recovery.

    Note:
        Code after this call, such as an export by rank 0, runs once all ranks have finished. It has no process group,
        and Muster waits for it.
    """
    script.require_main_process("muster.elastic")
    backend = backend or default_backend()
    if script.session and RECOVERY.works:  # the launcher could not count on this call, and is a worker already
        script.session.elastic(train, backend, sharded)
    elif script.in_groups():
        with FALLBACK.guarding():
            nccl.configure_watchdog()
            Worker(backend, sharded).work(train)
    else:
        _once(train, backend, sharded)


def follow_files_without_launcher() -> None:
    """When the package is imported by a worker that a shell has started, which `muster._launch` does not precede."""
    is_preload_parent = not gc.isenabled()  # which must not read a rank's variables
    if not is_preload_parent and sys.argv[:1] != ["-m"] and script.is_worker():
        muster_hooks.follow_files(_run_folder())
        muster_hooks.gate_gpus()


def _run_folder() -> str:
    return os.environ.get("MUSTER_FALLBACK_HOOKS", "").partition(":")[2]


def _once(train, backend, sharded):
    """Under torchrun, or by itself."""
    of = {name: int(os.environ.get(name, default)) for name, default in ALONE.items()}
    form = dict(rank=of["RANK"], worldSize=of["WORLD_SIZE"], localRank=of["LOCAL_RANK"])
    run = Run(dict(form, generation=None, startStep=0), sharded=sharded)
    if run.device.type == "cuda":
        torch.cuda.set_device(run.device)
    alone = dict(store=dist.HashStore(), rank=0, world_size=1) if run.world_size == 1 else {}
    with rank_prefix.once():
        dist.init_process_group(backend, **alone)
    train(run)
    dist.destroy_process_group()


class Worker:
    """One process of a job, through all its groups."""

    def __init__(self, backend, sharded):
        self._backend = backend
        self._sharded = sharded
        self._group = self._run = self._heap = self._calls = None
        self._generators = None  # their state at the first entry into the training function
        self._fruitless = -1, 0  # a step, and the groups of the same members that an error has ended there
        self._ranks = set()  # that this process has had
        self._step_thread = threading.get_ident(), threading.get_native_id()
        self._giving_up = threading.Lock()
        self._agent = Agent.connect(os.environ, self._ended)
        FALLBACK.page = self._agent.page
        self._saver = Saver(self._agent)
        self.own_end = OwnEnd(self._agent, self._saver)
        self._notices = [feature.notice() for feature in OF_WORKERS if not feature.works]
        self._caches = CompileCaches(self._agent.folder, lambda line: self._say_once(line, anywhere=True))
        GRAPHS.watch(completion.called, self._captures_graphs)

    def _captures_graphs(self):
        if not FALLBACK.is_as_whole:
            self._say_once(levels.of_managed_script(graphs.REASON).line())

    def _say_once(self, line, anywhere=False):
        """anywhere: only this host knows of it"""
        if (anywhere or os.environ.get("GROUP_RANK", "0") == "0") and Notes(Path(self._agent.folder)).is_news(line):
            self._agent.link.send("tuned", text=line)

    def _announce(self, unit=UNIT):
        self._agent.link.send(
            "ready",
            unit=unit,
            state="sharded" if self._sharded else "replicated",
            endpoint=own_endpoint(),
            atEnd="saves",
        )

    def work(self, train):
        self._announce()
        loader_tuning.begin()
        self._rehearse()
        self._heap = Heap(self._agent.folder)
        self._heap.prepare(self._agent.is_wanted)
        finished = False
        while form := self._next_form():
            if self._run and _obstacle():
                self._hand_back(self._run)
            finished = self._enter(self._new_run(form), train)
            if self.own_end.has_concluded:
                return
        if not finished:
            self.own_end.after_leaving(self._run)
        self.own_end.signals.restore()
        if not finished:
            sys.exit(0)  # a spare, or told to stop before the end: nothing may come after it

    def _next_form(self):
        return self._agent.next_group(lambda order: self._saver.at_end(order, self._run))

    def begin_attempt(self, form):
        """From now on the files of earlier attempts are kept, until this one turns out to resume."""
        run_folder = _run_folder()
        if run_folder:
            muster_attempts.begin(run_folder, form["generation"], muster_hooks.when_imported)

    def _new_run(self, form):
        if not form["startStep"]:
            self.begin_attempt(form)
        muster_attempts.note_training(form["generation"], resumes=form["startStep"] > 0)
        self._report_lost_features(form)
        self._ranks.add(form["rank"])
        if len(self._ranks) > 1:  # each time: the state of the former group is looked at in the next
            forget_meshes()
        return Run(form, self._agent, self._saver, self._run, self._sharded, self._heap)

    def _report_lost_features(self, form):
        """Once for all processes that ever have rank 0 on this host."""
        if self._notices and form["rank"] == 0:
            with contextlib.suppress(OSError):
                os.mkdir(os.path.join(self._agent.folder, "said-lost-features"))
                for line in self._notices:
                    self._agent.link.send("tuned", text=line)

    def _hand_back(self, run) -> NoReturn:
        """This process cannot enter another group. Its successor starts from the newest snapshot."""
        self._saver.bequeath(run)
        self._caches.bequeath()
        retire(_obstacle())

    def _rehearse(self):
        warmup.update()
        if self._sharded and not self._agent.is_wanted(CALM_SECONDS):
            try:
                warmup.restore_on_mesh()
            except Exception as problem:  # of a PyTorch that cannot, say; it only takes longer when it counts
                warn(f"a spare failed to warm up, so its first recovery will be slower: {problem!r}")
        garbage_collection.keep()

    def _enter(self, run, train):
        """Whether this process was through when the group ended."""
        _export(run)
        self._run = run
        run.watch_loop(train)
        self._group = ProcessGroup(run.form, self._backend, self._agent.folder)
        finished = False
        try:
            self._join(run)
            self._reset_generators(run)
            if self._ends_itself(train, run):
                return True
            self._agent.link.send("finished", **self._result(run))
            finished = True
            self._calls.ends()
            self._agent.wait_for_end(run.generation, None)
        except (GroupEnded, Exception) as error:
            if self.own_end.has_concluded or not self._survives(error, run):
                raise
        self._leave(run)
        if _obstacle() and not (finished or self._agent.halts(run.generation) or self._agent.is_stopped()):
            self._hand_back(run)
        self._tell_left(run.generation, run.held, run.asked)
        return finished

    def _ends_itself(self, train, run):
        """Trains. Returns True if the run was stopped, and the script continues as it would without Muster."""
        try:
            train(run)
        except BaseException as error:
            self.ends_itself(error)
            raise
        if not self.ends_itself(None):
            return False
        if dist.is_initialized():
            dist.destroy_process_group()
        return True

    def ends_itself(self, error):
        """Training has ended. Returns True if the run was stopped, and the script has now been given its signal."""
        if not self.own_end.concludes(error):
            return False
        self._stop_watching_calls()
        self.own_end.hand_over()
        return True

    def _survives(self, error, run):
        """Whether this process goes on in the next group. Otherwise the agent has been told that it fails."""
        if isinstance(error, GroupEnded):
            run.interrupted()
        elif isinstance(error, TooLargeError):  # as others have found out
            self._failed_for_good(error, run)
        else:
            if GRAPHS.have_failed_with(error) and run.script_state and run.step_down:  # Muster's waits for the GPU may be the cause
                run.step_down(f"the capture of a CUDA graph has failed with {own_errors.summary(error)}")
            own = own_errors.explanation(error)  # which may come from the garbage that an aborted NCCL collective leaves
            if own and not (self._group.life.had_nccl and self._peer_lost(error, run)):
                FALLBACK.step_down(own)
            cause = error.__cause__ if isinstance(error, StateError) else error
            if cause is None or not (self._goes_on(cause, run) or self._agent.gives_up(run.generation)):
                if isinstance(error, StateError):
                    if cause and run.script_state and run.step_down and not run.step:  # under torchrun, nothing would load it
                        run.step_down(f"its state cannot be saved and loaded: {own_errors.summary(cause)}")
                    self._failed_for_good(error, run)
                if run.script_state and run.script_state.can_step_down() and not run.is_new_start:
                    follows_recovery = 0 < run.step == run.form["startStep"]
                    FALLBACK.if_from_recovery(error, levels.ScriptError(run.generation, run.step, follows_recovery))
                self._failed(error, run)
                return False
            run.interrupted()
            _report_interruption(error, cause, run)
            step, count = self._fruitless
            had_new_member = run.form["startStep"] and (run.form.get("needState") or run.form.get("restoreFrom"))
            is_repeat = step == run.step and not had_new_member and _mentions(cause, PEER_LOST + TRANSPORT + NCCL_CALL)
            self._fruitless = run.step, count + 1 if is_repeat else 1
            if self._fruitless[1] >= levels.FRUITLESS_GROUPS_MAX:  # a use of a group that has ended reads like a lost peer
                last = own_errors.summary(error)
                FALLBACK.step_down(f"{levels.FRUITLESS_GROUPS_MAX} groups in a row have ended without a step, the last with {last}")
                self._failed(error, run)
                return False
        return True

    def _leave(self, run):
        self.own_end.follow()
        self._stop_watching_calls()
        held = run.leaves()
        kept = f"has the state of step {held}" if held >= 0 else "has no usable state"
        _debug(f"rank {run.rank} left generation {run.generation} and {kept}")
        self._group.leave()
        self._saver.finish()

    def _tell_left(self, generation, held, asked=None):
        self._agent.tell_left(generation, held, asked)

    def _reset_generators(self, run):
        """What the training function draws before its steps, a split of the data say, is the same at each entry."""
        generators = Defaults(run.device, run.outer_generators)
        if self._generators is None:
            self._generators = generators.state_dict()
        generators.load_state_dict(self._generators)

    def _join(self, run):
        if self._agent.over(run.generation):
            raise GroupEnded()
        self.own_end.follow(run, self._group)
        page = self._agent.page
        page.entered(run.generation, run.step)
        page.phase(Phase.JOINING)
        self._connect(run.device)
        self._caches.load()
        if run.micro:
            run.micro.joined()
        self._agent.link.send("joined", generation=run.generation)
        page.phase(Phase.RESTORING)

    def _connect(self, device, **options):
        if device.type == "cuda":
            torch.cuda.set_device(device)
            self._turn_off_nvls(device)
        self._stop_watching_calls()
        since_ns = time.time_ns()
        is_first = not self._group.was_joined
        if is_first:
            self._caches.announce(self._group.store(), self._group.form)
        self._group.join(**options)
        self._watch_calls(self._group.form, since_ns)
        if nccl.backend_class() and device.type == "cuda":
            threading.Thread(target=self._guard, args=(self._group,), daemon=True, name="muster-guard").start()
        if is_first:
            self._caches.exchange(self._group.store(), device)

    def _turn_off_nvls(self, device):
        line = None if FALLBACK.is_as_whole else nccl.turn_off_nvls(device, torchrun.local_world_size(self._group.form))
        if line:
            self._say_once(line)

    def _watch_calls(self, form, since_ns):
        def is_over(seconds):
            return self._agent.wait_for_end(form["generation"], seconds)

        member = Membership(form["generation"], form["rank"], form["worldSize"], since_ns, lambda: locate(form), is_over)
        self._calls = CollectiveWatch(self._agent, self._agent.page, member)

    def _stop_watching_calls(self):
        if self._calls:
            self._calls.close()

    def _result(self, run):
        run.ends()
        return dict(
            generation=run.generation,
            step=run.step,
            loss=run.loss if run.loss is not None and math.isfinite(run.loss) else None,
            parametersDigest=run._final_digest(),
            report=[],
        )

    def _ended(self, generation):
        """On the thread of the orders: whoever waits in the group returns, also from a call that
        only begins now. Not once it has left: a thread that starts while Python ends kills the process."""
        group = self._group
        if group and not group.was_left() and group.form["generation"] <= generation:
            threading.Thread(target=self._cut, args=(group,), daemon=True, name="muster-cut").start()

    def _guard(self, group):
        """After an NCCL error the GPU waits for ever, and no process need have died. This rank then leaves the group,
        which ends it for all."""
        if group.fails():
            self._cut(group)

    def _cut(self, group):
        """Ends this process if PyTorch never returns: a successor is there sooner than it would be."""
        sleeping, spinning = StuckWatch(*self._step_thread), GpuStuckWatch(*self._step_thread, self._run.device)
        group.keep_cut(lambda: (spinning if group.life.had_nccl else sleeping).look(self._agent.page.progress()))
        if not group.was_left() and self._giving_up.acquire(blocking=False):
            reason = f"PyTorch hangs in a process group that has ended (generation {group.form['generation']})"
            if group.life.had_nccl and spinning.gpu_is_busy():  # a copy would wait behind that work
                fence(f"{reason}: the GPU of rank {group.form['rank']} does not finish its work, even after the abort")
            self._saver.keep_held(self._run)  # nobody else may hold it
            fence(reason)

    def _goes_on(self, error, run):
        """In another group, although this one failed here."""
        try:
            shrinks = RECOVERY.works and run.micro and run.micro.shrinks(error)
        except TooLargeError as too_large:
            self._failed_for_good(too_large, run)
        return shrinks or run.skipping.survives(error) or self._peer_lost(error, run)

    def _failed_for_good(self, error, run):
        """Another start would end in the same way."""
        self._failed(error, run)
        print(error, file=sys.stderr, flush=True)
        exit_at_once(NEVER_RESTART)  # the agent kills a failed process that is slow to end, and the code would be lost

    def _peer_lost(self, error, run):
        return _mentions(error, PEER_LOST) or completion.ended() is not None or self._agent.wait_for_end(run.generation, DOUBT_SECONDS)

    def _failed(self, error, run):
        self._saver.keep_held(run)  # nobody else may hold it
        self._agent.link.send("failed", generation=run.generation, step=run.step, error=_traceback(error))


def _obstacle():
    """Why this process cannot enter another group; None if it can."""
    return RECOVERY.obstacle or (graphs.REASON if GRAPHS.were_captured else None)


def _mentions(error, signs):
    torchs = isinstance(error, RuntimeError) or type(error).__module__.startswith("torch")
    return torchs and any(sign in str(error).lower() for sign in signs)


def _report_interruption(error, cause, run):
    """The command reports a lost peer and a smaller micro-batch. Any other exception may be a bug of the script that
    merely coincides with the end of the group, so it is always shown."""
    expected = _mentions(cause, PEER_LOST + TRANSPORT + NCCL_CALL) or (run.micro and run.micro.shrunk)
    heading = f"rank {run.rank} raised an exception while generation {run.generation} was ending"
    if expected:
        _debug(f"{heading}:\n{_traceback(error).rstrip()}")
    else:
        warn(f"{heading}; the rank keeps running:\n{_traceback(error).rstrip()}")


def _traceback(error):
    return "".join(traceback.format_exception(type(error), error, error.__traceback__))


def _debug(text):
    if os.environ.get(DEBUG, "0") not in ("", "0"):
        warn(text)


def _export(run):
    """For code that looks there."""
    torchrun.export(run.form)
