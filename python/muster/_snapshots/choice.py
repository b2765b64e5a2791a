"""Asks the agent from which state training continues. The rule is the Java class `ResumeRule`; a rank only supplies the facts."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable
from typing import Any, NamedTuple, NoReturn

from .._agent.agent import FENCED
from .client import Point

# As in the Java class RestoreProblem.
MISMATCH, UNREADABLE, RAISED, OUTAGE, HAS_OWN, SUPERSEDED = "[mismatch]", "[unreadable]", "[raised]", "[outage]", "[own]", "[superseded]"
REFUSED = "[refused]"
STATE, OWN, START, REFUSE = "state", "own", "start", "refuse"  # as in the Java record ResumeChosen
STEP_MAX = 1 << 62  # stands for a checkpoint of the script whose step is not known
PROBLEM_CHARS_MAX = 1000


class Candidate:
    """A saved state, and why it has not loaded so far.

    step: as the script counts, once the state has been read
    """

    def __init__(self, point: Point, failures: list[str] | None = None) -> None:
        self.point, self.step, self.failures = point, point.number, failures or []

    def fails(self, tag: str, cause: str) -> None:
        """cause: follows "because" """
        self.failures.append(f"{tag} {cause}")


class Decision(NamedTuple):
    """state: the chosen one, if the kind is `STATE`"""

    kind: str
    state: Candidate | None
    reason: str


class Choice:
    """The facts are the same on all ranks, so each rank gets the same decision from its own agent.

    retire: ends a managed worker without a failure
    candidates: the best first
    skipped: the states of a training that the script now skips
    """

    def __init__(self, agent: Any, generation: int, retire: Callable[[str], NoReturn] | None = None) -> None:
        self._agent, self._generation, self._retire = agent, generation, retire
        self.candidates: list[Candidate] = []
        self.skipped: list[Candidate] = []
        self.storage_problem = ""

    def ask(self, own_step: float = 0, former_own_step: int = 0) -> Decision:
        """own_step, former_own_step: of the script's checkpoint, now and when the run last ended"""
        states = ["\n".join([str(each.step), *map(_one_line, each.failures)]) for each in self.candidates]
        own = {"ownStep": int(min(own_step, STEP_MAX)), "formerOwnStep": former_own_step}
        answer = self._agent.requests.send("chooseResume", states=states, storageProblem=_one_line(self.storage_problem), **own).result()
        return Decision(answer["decision"], self.candidates[answer["index"]] if answer["index"] >= 0 else None, answer["reason"])

    def decide(self, own_step: float, former_own_step: int = 0) -> Decision:
        """As `ask`, but a refusal ends the run."""
        decision = self.ask(own_step, former_own_step)
        if decision.kind == REFUSE:
            self.leave(decision.reason)
        return decision

    def leave(self, problem: str) -> NoReturn:
        """Reports a tagged problem, after which the master restarts the ranks or ends the run. The script's `finally` blocks
        do not run, because they might save a model that was not restored."""
        with contextlib.suppress(OSError):
            self._agent.link.send("restoreFailed", generation=self._generation, problem=problem)
            self.ask()  # the agent has then read the report, before it sees the exit
        if self._retire:
            self._retire("it has not loaded the saved state")
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        os._exit(FENCED)


def _one_line(text: str) -> str:
    return " ".join(text.split())[:PROBLEM_CHARS_MAX]
