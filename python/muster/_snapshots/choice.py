"""Asks the master from which state training continues. A rank only reports its findings."""

from __future__ import annotations

import contextlib
import os
import sys
from collections.abc import Callable, Collection
from typing import NamedTuple, NoReturn

from .._agent.connection import Connection
from .._agent.fencing import FENCED
from .._groups.spread import gather
from .client import Point

# As in the Java class RestoreProblem.
MISMATCH, UNREADABLE, DAMAGED, RAISED, OUTAGE = "[mismatch]", "[unreadable]", "[damaged]", "[raised]", "[outage]"
HAS_OWN, SUPERSEDED, REFUSED = "[own]", "[superseded]", "[refused]"
STATE, OWN, START, ANOTHER, SIZE, REFUSE = "state", "own", "start", "another", "size", "refuse"  # as in the Java enum Resume
STEP_MAX = 1 << 62  # stands for a checkpoint of the script whose step is not known


class Found(NamedTuple):
    """The state that the master has named.

    source: the rank that reads a replicated state for all
    is_unstored: only the ranks' own snapshots have the state
    """

    point: Point
    source: int
    is_unstored: bool


class Facts(NamedTuple):
    """As in the Java record `ResumeAsked`."""

    step: int = 0
    own_step: float = 0
    first_own_step: int = 0
    saved_own_steps: Collection[int] = ()
    bound_world_size: int = 0
    signs: Collection[str] = ()
    misfit: str = ""
    change: str = ""


class Decision(NamedTuple):
    """As in the Java record `ResumeChosen`."""

    kind: str
    reason: str = ""
    has_own: bool = False


class Choice:
    """retire: ends a managed worker without a failure
    newest_step: of all states that `find` has named, or that have failed to load; 0 if there is no such state
    """

    def __init__(self, agent: Connection, generation: int, retire: Callable[[str], NoReturn] | None = None) -> None:
        self._agent, self._generation, self._retire = agent, generation, retire
        self.newest_step = 0

    def find(self, is_sharded: bool = True, problem: str = "") -> Found | None:
        """Called by all ranks. Returns the state to read; None if there is none that may load.

        problem: tagged; why this rank could not read the previous state"""
        answer = self._agent.requests.send("findState", generation=self._generation, sharded=is_sharded, problem=problem).result()
        self.newest_step = max(self.newest_step, answer["step"])
        if not answer.get("restoreFrom"):
            return None
        return Found(Point(answer["restoreGeneration"], answer["step"], answer["restoreFrom"]), answer["sourceRank"], answer["unstored"])

    def ask(self, facts: Facts) -> Decision:
        """Called by one rank, for all ranks."""
        answer = self._agent.requests.send(
            "chooseResume",
            generation=self._generation,
            step=facts.step,
            ownStep=int(min(facts.own_step, STEP_MAX)),
            firstOwnStep=facts.first_own_step,
            savedOwnSteps=list(facts.saved_own_steps),
            boundWorldSize=facts.bound_world_size,
            signs=sorted(facts.signs),
            misfit=facts.misfit,
            change=facts.change,
        ).result()
        return Decision(answer["decision"], answer["reason"], answer["hasOwn"])

    def decide(self, facts: Facts, rank: int) -> Decision:
        """Called by all ranks. A refusal ends the run."""
        return self.obey(self.ask_together(facts, rank))

    def ask_together(self, facts: Facts, rank: int) -> Decision:
        """Called by all ranks, of which rank 0 asks."""
        return Decision(*gather(None if rank else tuple(self.ask(facts)))[0])

    def obey(self, decision: Decision) -> Decision:
        """Ends the run if the decision is a refusal."""
        if decision.kind == REFUSE:
            self.leave(decision.reason)
        return decision

    def leave(self, problem: str) -> NoReturn:
        """Reports a tagged problem, after which the master restarts the ranks or ends the run."""
        with contextlib.suppress(OSError):
            self._agent.link.send("restoreFailed", generation=self._generation, problem=problem)
        self.exit("it has not loaded the saved state")

    def exit(self, reason: str) -> NoReturn:
        """The script's `finally` blocks do not run, because they might save a model that was not restored."""
        self._agent.requests.flush()
        if self._retire:
            self._retire(reason)
        for stream in (sys.stdout, sys.stderr):
            with contextlib.suppress(OSError, ValueError):
                stream.flush()
        os._exit(FENCED)


def signs(**conditions: object) -> list[str]:
    """Returns the names of the conditions that hold, as in the Java enum `Sign`."""
    return [name for name, holds in conditions.items() if holds]


def unreadable(point: Point, problem: str, is_partial: bool = False) -> str:
    """Returns the report of a rank that cannot read a state.

    is_partial: nothing is damaged, but a part is missing"""
    return f"{UNREADABLE} {'' if is_partial else DAMAGED + ' '}it cannot be read from {point.place}: {problem}"
