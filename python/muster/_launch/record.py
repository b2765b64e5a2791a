"""What is known about a script's prelude once all ranks have run it together."""

from __future__ import annotations

import enum
import pickle
from collections.abc import Sequence
from typing import Any, NamedTuple

from .._agent.torchrun import local_world_size
from .._groups import signing
from .._recovery import levels
from .footprint import NO_FOOTPRINT, Footprint
from .native_writes import Writes, judge


class Tie(enum.Enum):
    """What the result of a prelude depends on."""

    RANK = "rank"
    MAIN = "main"  # only on whether the rank, or the local rank, is 0
    SIZE = "size"
    GROUP = "group"  # on the process group itself, so that no process can bring the result into another group
    WRITES = "writes"  # on running while no rank trains, because its effects cannot be left out


class Place(NamedTuple):
    """Where a process is, or pretends to be, in a group."""

    rank: int
    local_rank: int
    size: int
    local_size: int

    @staticmethod
    def of(form: dict[str, Any]) -> Place:
        """Returns the true place of the form's worker."""
        return Place(form["rank"], form["localRank"], form["worldSize"], local_world_size(form))


class Outcome(NamedTuple):
    """What one process has when its prelude ends.

    ties: each with its reason, a phrase that follows "because"
    inputs: digests of what training starts from, by their names in plain words
    generators: digest of the default random number generators
    own_results: as `Record.collectives`, of the calls whose result is this rank's alone
    """

    ties: dict[Tie, str]
    inputs: dict[str, bytes]
    generators: bytes
    own_results: Sequence[tuple[str, bytes]] = ()
    footprint: Footprint = NO_FOOTPRINT
    writes: Writes = Writes()


class Record(NamedTuple):
    """The outcomes of the prelude, which are the same on all ranks.

    generation: the generation in which the ranks ran the prelude; it identifies the record
    inputs, generators, own_results: by rank; a single entry stands for all ranks
    collectives: the name and the pickled result of each collective
    began, seconds, sources: when the ranks first began the script, how long the prelude took, and `Sources.packed`; these
        three fields come from the rank that has the record
    """

    generation: int
    size: int
    local_size: int
    ties: dict[Tie, str]
    inputs: list[dict[str, bytes]]
    generators: list[bytes]
    collectives: list[tuple[str, bytes]]
    began: float = 0.0
    seconds: float = 0.0
    sources: bytes = b""
    own_results: Sequence[Sequence[tuple[str, bytes]]] = ((),)
    footprint: Footprint = NO_FOOTPRINT

    @staticmethod
    def of(generation: int, place: Place, outcomes: list[Outcome], collectives: list[tuple[str, bytes]]) -> Record:
        """Makes the record from the outcomes of all ranks."""
        ties = {tie: reason for outcome in reversed(outcomes) for tie, reason in outcome.ties.items()}
        inputs = [outcome.inputs for outcome in outcomes]
        differing = next(filter(None, (_difference(inputs[0], other) for other in inputs)), None)
        if differing:
            ties.setdefault(Tie.RANK, f"the ranks differ in {differing}")
        repeated, native = judge([outcome.writes for outcome in outcomes])
        if repeated:
            ties[Tie.WRITES] = repeated
        generators = [outcome.generators for outcome in outcomes]
        generators = generators[:1] if len(set(generators)) == 1 else generators
        record = Record(generation, place.size, place.local_size, ties, inputs if differing else inputs[:1], generators, collectives)
        own_results = [outcome.own_results for outcome in outcomes]
        footprint = Footprint.merged([*(outcome.footprint for outcome in outcomes), Footprint(native=tuple(native))])
        return record._replace(own_results=own_results if any(own_results) else ((),), footprint=footprint)

    def suits_spares(self) -> bool:
        """Whether a process can run the prelude before it knows its rank."""
        return not {Tie.RANK, Tie.GROUP, Tie.WRITES} & self.ties.keys()

    def difference(self, outcome: Outcome, rank: int) -> str | None:
        """Returns the name of an input in which the outcome differs from this rank's."""
        return _difference(self.inputs[rank % len(self.inputs)], outcome.inputs)

    def objection(self, outcome: Outcome, ran_as: Place, wanted: Place) -> str | None:
        """Why a prelude that ran in one place does not hold for another."""
        ties = {**outcome.ties, **self.ties}
        if wanted.size != ran_as.size and ran_as.size == 1:
            return "it was set up for a single process"
        resized = wanted.size != ran_as.size
        changed = {
            Tie.RANK: resized or wanted[:2] != ran_as[:2],
            Tie.MAIN: (wanted.rank == 0, wanted.local_rank == 0) != (ran_as.rank == 0, ran_as.local_rank == 0),
            Tie.SIZE: resized,
            Tie.GROUP: True,
            Tie.WRITES: False,
        }
        return next((reason for tie, reason in ties.items() if changed[tie]), None)

    def lines(self, is_sharded: bool) -> list[str]:
        """How the script recovers, and what the ties cost."""
        choice = levels.of_managed_script(self.ties.get(Tie.GROUP), is_sharded)
        no_spares = "spares cannot load ahead, and a recovery waits until a new process has run the script up to training"
        consequences = {
            Tie.WRITES: no_spares,
            Tie.RANK: no_spares,
            Tie.MAIN: "a recovery of rank 0 waits until a new process has run the script up to training",
        }
        costs = [f"{text}, because {self.ties[tie]}" for tie, text in consequences.items() if tie in self.ties]
        return [choice.line(), *(() if choice.level is levels.Level.FROM_MEMORY else costs[:1])]

    def dumps(self) -> bytes:
        """Returns the signed record, for the store and for the host's folder."""
        return signing.sign(pickle.dumps(self))

    @staticmethod
    def loads(signed: bytes) -> Record:
        """The inverse of `dumps`."""
        record: Record = pickle.loads(signing.verify(signed))
        return record


def _difference(one: dict[str, bytes], other: dict[str, bytes]) -> str | None:
    return next((name for name in {**one, **other} if one.get(name) != other.get(name)), None)
