"""Lets a script that recovers in place end in its own way when its run is stopped, after Muster's save.

Usually a stop ends the process group and unwinds the training function before the state is saved. A handler may only set a flag,
though, and leave it to the loop to save with collectives. So the ranks of a script that handles the signal agree on a last step, and
stay inside their training function after it. There they answer the agent as if they had left the group, and save. When the agent
lets them go, the script gets its signal, and continues in its group as it would under torchrun.

If the ranks do not agree, or a rank fails first, the commands that were withheld take their usual course. The script then gets its
signal after the save all the same, but without a process group.
"""

from __future__ import annotations

import contextlib
import queue
import threading
from collections.abc import Callable
from typing import Any, cast

from .._agent import signals
from .._agent.agent import Agent
from .._data.run_view import RunView
from .._snapshots.saver import Saver
from . import ballot

PATIENCE_SECONDS = 6.0  # for the last step; a handler that saves by itself needs the rest of a scheduler's grace period
COMMANDS = ("halt", "revoke", "saveLast", "stop")
JOB_ENDS = "the job ends"  # the reason of a `revoke`, as in the Java class Salvage


class OwnEnd:
    """A managed worker has one instance. Its methods are called by the main thread, unless they say otherwise.

    signal: the signal by which the run is being stopped; 0 before the stop
    has_concluded: training has ended, and the rest of the script runs as it would without Muster
    on_interrupt: called on the command thread once that signal is known
    """

    def __init__(self, agent: Agent, saver: Saver) -> None:
        self._agent, self._saver = agent, saver
        self.signals = signals.Signals(lambda number: agent.outlives(number, signals.is_handled(number)))
        self.signal, self.has_concluded = 0, False
        self.on_interrupt: Callable[[], None] = lambda: None
        self._run: RunView | None = None
        self._group: Any = None
        self._lock = threading.RLock()
        self._withheld: queue.SimpleQueue[dict[str, Any]] = queue.SimpleQueue()
        self._has_voted = self._stays = self._stands = self._is_handed_over = False
        agent.own_end = self

    def follow(self, run: RunView | None = None, group: Any = None) -> None:
        """The training function is about to be called with this `Run`; without a `Run`, the function has ended."""
        self._run, self._group = run, group

    @property
    def _followed(self) -> RunView:
        return cast(RunView, self._run)

    def is_wanted(self) -> bool:
        """Whether the run is being stopped by a signal that the script handles; any thread."""
        return bool(self.signal) and signals.is_handled(self.signal)

    def takes(self, message: dict[str, Any]) -> bool:
        """Runs on the command thread. Returns whether the message is withheld from the `Agent`."""
        kind = message["type"]
        if kind == "interrupt":
            self._interrupted(message)
            return True
        with self._lock:
            if kind in ("halt", "stop") and not message.get("regroups") and not self._has_voted and self.is_wanted():
                self._vote()
            if not self._stays or kind not in COMMANDS:
                return False
            self._withheld.put(message)
            if kind == "revoke" and not self._stands and not (message["reason"] == JOB_ENDS and signals.has_own_handler(self.signal)):
                self._give_up()  # a peer is lost, or a step is too long, and a `KeyboardInterrupt` needs no last step
            return True

    def _interrupted(self, message: dict[str, Any]) -> None:
        if message["alone"]:
            signals.pass_on(message["signal"])
        else:
            self.signal = self.signals.heard or message["signal"]
            self.on_interrupt()

    def _vote(self) -> None:
        run, group, self._has_voted = self._run, self._group, True
        if run is None or self._agent.over(run.generation):
            return

        def agree(begun: int) -> int:
            with contextlib.suppress(RuntimeError):  # a rank is lost, or its script has no handler
                return begun if run.world_size == 1 else ballot.agree(begun, group.store_endpoint, run.generation, run.rank, run.world_size)
            return ballot.REFUSED

        self._stays = self._agent.stand_after(run.generation, agree)
        if self._stays:
            timer = threading.Timer(PATIENCE_SECONDS, self._lose_patience)
            timer.daemon = True
            timer.start()

    def _lose_patience(self) -> None:
        with self._lock:
            if self._stays and not self._stands:
                self.hand_over()

    def _give_up(self) -> None:
        with self._lock:
            self._stays = False
            while not self._withheld.empty():
                self._agent.obey(self._withheld.get())

    def stands(self) -> None:
        """Called after the last step and its tail. Returns when the script is to continue, or the group to end as usual."""
        if self._await_save(self._followed.step):
            self.hand_over()

    def _await_save(self, held: int) -> bool:
        run, agent = self._followed, self._agent
        with self._lock:
            if not self._stays:
                return False
            self._stands = True
        run.held = held
        while (command := self._withheld.get())["type"] != "stop":
            if command["type"] == "halt":
                agent.tell_halted(run.generation, stands=True)
            elif command["type"] == "revoke":
                self._saver.finish()
                agent.tell_left(run.generation, held, held)
            else:
                self._saver.at_end(command, run)
        agent.runs_free(run.generation)
        return True

    def concludes(self, error: BaseException | None) -> bool:
        """The training function has ended. Returns True if the rest of the script runs as it would without Muster."""
        run = self._followed
        with self._lock:
            if self._stays and error and not self._is_handed_over:
                self._give_up()
            if not self._stays:
                return False
            has_stood, self._stands = self._stands, True
        if not error:
            run.ends()
        if has_stood:
            run.leaves()
        elif self._is_handed_over:  # the script's own save must not wait for ranks that may be blocked
            self._saver.keep_held(run)
            self._agent.tell_left(run.generation, getattr(run, "held", -1), run.asked)
        else:
            self._await_save(run.leaves())
        self.follow()
        self.has_concluded = True
        return True

    def hand_over(self) -> None:
        """Gives the script its signal, once; any thread. The agent then waits for the whole grace period."""
        with self._lock:
            was_handed_over, self._is_handed_over = self._is_handed_over, True
        if not was_handed_over:
            self._agent.link.send("handling", signal=self.signal)
            self.signals.release()
            signals.pass_on(self.signal)

    def after_leaving(self, run: RunView) -> None:
        """The job has ended while this rank was in no group. A script must not save a model that lacks the training's state."""
        if not (self.signal and run and getattr(run, "held", -1) > 0):
            return
        if self.is_wanted():
            self.hand_over()
        error = signals.framework_error(self.signal)
        if error:
            self._agent.link.send("handling", signal=self.signal)
            raise error
