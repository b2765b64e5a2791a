"""Reports a rank's steps to its agent, which shows them and finds ranks that hang."""

from __future__ import annotations

import atexit
import contextlib
import os
import threading
import time

from .._agent import script
from .._agent.page import Phase
from .._agent.watch import MOVES_SECONDS, PhaseWatch
from .._before_script import muster_store
from .._checks.collective_watch import CollectiveWatch, Membership
from .._checks.spike_report import SpikeReport
from .._data.nonfinite_loss import LossWatch
from .._private_names.torch import COLLECTIVE_CHECK
from .._rehearsal import recorder
from .._snapshots import store
from .rank import say, this
from .standstill import OwnLoopPage, StandstillWatch

CANNOT_SKIP = "; only a script that recovers in place (muster run --elastic) can skip it"

_progress: Progress | None = None


class Progress:
    """The training thread creates this object after its first step, which starts hang detection."""

    def __init__(self, phase: Phase = Phase.COMPUTING) -> None:
        self._agent = agent = script.connected()
        self.by_script = False  # the script calls `muster.step`, and its numbers win over those of a hook
        self._planned_steps: int | None = None
        self._ends_recovery = True  # the master waits for the first step
        self._losses = LossWatch()
        remark = CANNOT_SKIP if agent.checks.get("loss-spike") in ("skip", "back") else ""
        self._spikes = SpikeReport(agent, agent.generation, remark=remark)
        self._is_rank_zero = os.environ.get("RANK") == "0"
        self._entered, self.phase = time.monotonic(), phase
        self._page = OwnLoopPage(agent.welcome["controlPage"])
        self._page.entered(agent.generation, 0)
        self._page.phase(phase)
        agent.link.send("ready", unit="samples")
        self._since_ns = time.monotonic_ns()
        floor = float(agent.checks.get("hang-floor", 0))
        self._phases = PhaseWatch(self._page, threading.get_ident(), threading.get_native_id(), floor)
        self._standstill = StandstillWatch(self._page, floor, int(os.environ.get("WORLD_SIZE", "1")), connect_store)
        threading.Thread(target=self._watch, daemon=True, name="muster-watch").start()
        if os.environ.get("TORCHELASTIC_USE_AGENT_STORE") == "True":
            atexit.register(CollectiveWatch(agent, self._page, _membership(agent.generation)).exits)
            if self._is_rank_zero and agent.generation == 1 and not COLLECTIVE_CHECK.works:
                say(COLLECTIVE_CHECK.notice())

    def _watch(self) -> None:
        with contextlib.suppress(FileNotFoundError, ProcessLookupError):  # the training thread has ended
            while True:
                pause = self._phases.look()
                if self.phase == Phase.RUNNING:
                    self._standstill.look(time.time())
                elif self.phase == Phase.TAIL and time.monotonic() - self._entered < MOVES_SECONDS:
                    self._page.progressed()  # an evaluation may wait for another program, as it can under torchrun
                self._page.reports_again(pause)
                time.sleep(pause)

    def step(self, number: int, loss: float | None, units: float, of: int | None, shown: float = float("nan")) -> None:
        """Reports a finished step. `shown` is displayed if the loss of this step is not known."""
        self._page.require_lease()
        if of not in (None, self._planned_steps):
            self._planned_steps = of
            self._agent.link.send("planned", steps=of)
        now_ns = time.monotonic_ns()
        duration_ns = max(1, now_ns - self._since_ns)
        self._since_ns = now_ns
        not_finite = self._losses.after(number, loss) if self._is_rank_zero else None
        if not_finite:
            self._agent.link.send("lossNotFinite", generation=self._agent.generation, **not_finite)
        if self._is_rank_zero and loss is not None:
            self._spikes.after(number, loss, units)
        self._page.begins(number + 1)
        self._page.applied(number, duration_ns, shown if loss is None else loss, units * 1e9 / duration_ns)
        if self._ends_recovery and number > 0:
            self._ends_recovery = False
            self._agent.link.send("stepped", generation=self._agent.generation, step=number)
        if recorder.is_on():
            recorder.stepped((self._agent.generation, this().number, this().world_size), number, store.settled_step, {})

    def enter(self, phase: Phase) -> None:
        if phase != self.phase:
            self._entered, self.phase = time.monotonic(), phase
            self._page.phase(phase)


def _membership(generation: int) -> Membership:
    """The process ends with its generation."""
    address = os.environ.get("MASTER_ADDR", ""), os.environ.get("MASTER_PORT", "")
    rank, size = int(os.environ.get("RANK", "0")), int(os.environ.get("WORLD_SIZE", "1"))
    return Membership(generation, rank, size, 0, lambda: (address[0], int(address[1]), str(generation)), threading.Event().wait)


def connect_store() -> muster_store.StoreConnection | None:
    """Connects to the store of this generation. Returns None if the script serves the store."""
    return script.session.connect_store() if script.session else muster_store.of_unmanaged_rank()


def reporter(is_inferred: bool = False) -> Progress:
    """is_inferred: the caller sees only the updates of a loop, and not where it evaluates or saves"""
    global _progress
    _progress = _progress or Progress(Phase.RUNNING if is_inferred else Phase.COMPUTING)
    if not is_inferred and _progress.phase == Phase.RUNNING:
        _progress.enter(Phase.COMPUTING)
    return _progress


def newest_step() -> int:
    """0 until this process has reported a step."""
    return int(_progress._page.step()) if _progress else 0


def is_reported() -> bool:
    """Whether a framework or the script has reported a step."""
    return _progress is not None and _progress.phase != Phase.RUNNING


def pause() -> None:
    """An evaluation or a save begins, which may take much longer than a step."""
    if _progress and _progress.phase not in (Phase.FINISHED, Phase.RUNNING):
        _progress.enter(Phase.TAIL)


def finish() -> None:
    """Training is over, and the rest of the script may take any time."""
    if _progress and is_reported():
        _progress.enter(Phase.FINISHED)


def resume() -> None:
    """A step begins."""
    if _progress and is_reported():
        _progress.enter(Phase.COMPUTING)
