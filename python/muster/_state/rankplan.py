"""Which record each rank takes the state of its own objects from. Pure: all ranks come to the same plan."""

from __future__ import annotations

from typing import NamedTuple

from . import validation
from .perrank import Kind
from .records import Record

STATE_LOST = "state-lost"  # as in the Java class Anomaly


class LostError(Exception):
    """The state of a rank at this step is gone; an earlier snapshot has it."""


class Wanted(NamedTuple):
    """An object of each rank.

    differs: between the ranks as the script has just built it
    resizes: the script can deal it out to another number of ranks
    without: ranks that have no such object, as the later stages of a pipeline have no loader
    early: the script promises that its state is final in the last backward pass
    """

    kind: Kind
    differs: bool = False
    resizes: bool = False
    without: frozenset[int] = frozenset()
    early: bool = False


class Note(NamedTuple):
    """A line for the user.

    is_doubt: the trained state may be wrong, so the result is marked as in doubt
    """

    text: str
    is_doubt: bool = False


class Plan(NamedTuple):
    """sources: by object, for each rank the former rank whose state it takes; None: it keeps what it has
    resized: objects whose `resize` gets the states of all former ranks
    derived: by object, the ranks whose record is lost, and that take what `resize` makes of the others
    """

    sources: dict[str, list[int | None]]
    resized: list[str]
    notes: list[Note]
    derived: dict[str, list[int]]


def newest(records: list[Record], step: int, generation: int | None = None) -> dict[int, Record]:
    """By rank, the best record of this step, in the given generation or else the newest."""
    of_step = [record for record in records if record.step == step]
    if generation is None:
        generation = max((record.generation for record in of_step), default=0)
    return {r.rank: r for r in sorted(of_step, key=lambda r: r.committed) if r.generation == generation}


def plan(
    wanted: dict[str, Wanted], now: dict[int, Record], before: dict[int, Record], world_size: int, rolls_back: bool
) -> Plan:
    """now, before: the records of the step that training resumes from, and of the step before
    rolls_back: whether the group can fall back to a snapshot instead of relying on an uncommitted record

    Raises LostError, or StateError where the world size has changed and an object cannot follow.
    """
    made = Plan({}, [], [], {})
    former = next(iter(now.values())).world_size
    for name, want in wanted.items():
        if not any(name in record.values for record in now.values()):
            continue
        subject = _Object(name, want, now, before, made.notes)
        if former == world_size or want.kind is Kind.DEFAULTS:
            made.sources[name] = [subject.source(rank, rolls_back) if rank < former else None for rank in range(world_size)]
            if subject.lost:
                made.derived[name] = subject.lost
        else:
            subject.resize(former, world_size, made)
        if subject.lost:
            ranks = ", ".join(map(str, subject.lost))
            subject.note(f"`{name}` of rank {ranks} was lost with its host, and is derived from that of the other ranks")
    return made


class _Object:
    def __init__(self, name: str, want: Wanted, now: dict[int, Record], before: dict[int, Record], notes: list[Note]):
        self._name, self._want, self._now, self._before, self._notes = name, want, now, before, notes
        self._step = next(iter(now.values())).step
        values = [{rank: r.values[name] for rank, r in of.items() if r.committed and name in r.values} for of in (now, before)]
        self._committed = sorted(values[0])
        self._alike = not want.differs and all(len(set(each.values())) <= 1 for each in values)
        self._compared = max(map(len, values)) > 1
        # Ranks run the same script, so what has surprised one has probably happened on a rank that could not tell.
        self._surprises = name != validation.SCRIPT and any(r.committed and r.settled.get(name) is False for r in now.values())
        self.lost: list[int] = []

    def note(self, text: str, is_doubt: bool = False) -> None:
        self._notes.append(Note(text, is_doubt))

    def source(self, rank: int, rolls_back: bool = False) -> int | None:
        """At the same world size."""
        name, kind, record = self._name, self._want.kind, self._now.get(rank)
        if rank in self._want.without:
            return None
        if rank in self._committed:
            return rank
        value = record.values.get(name) if record else None
        settled = record.settled.get(name) if record else None
        if self._surprises and value is not None and settled is not False:
            if rolls_back or kind is Kind.DEFAULTS:
                settled = False
            elif self._want.early:
                self.note(f"rank {rank} failed during step {self._step} and may lack a change of `{name}` in that step", is_doubt=True)
        if kind is Kind.DEFAULTS:
            if settled is False and rolls_back:
                raise LostError(f"rank {rank} failed before it had drawn all random numbers of step {self._step}")
            if value is None:
                self.note(f"rank {rank} recorded no random number state at step {self._step}; its own generators start fresh")
            elif settled is False:
                self.note(f"rank {rank} failed during step {self._step} and may draw some random numbers again", is_doubt=True)
            return None if value is None else rank
        if kind is Kind.LATER and record is None:
            self.note(f"rank {rank} recorded nothing at step {self._step}; objects registered after run.restore start fresh")
        if kind is Kind.LATER and (value is None or settled):
            return None if value is None else rank
        completes = name == validation.SCRIPT  # a record from before the update, by itself
        if self._want.early and kind is Kind.BOUND and value is not None and (settled is not False or completes):
            return rank
        if self._want.early and self._want.resizes and record is None and not (rolls_back and rank in self._before):
            self.lost.append(rank)
            return None
        if kind is Kind.GUESSED and self._alike:
            known = {r.values.get(name) for r in self._now.values() if r.committed}
            known |= {r.values.get(name) for r in self._before.values() if r.committed}
            if not settled or value in known:
                if not self._compared:
                    self.note(f"rank {rank} recorded no `{name}` and takes another rank's; muster.PerRank prevents that")
                return None
        if settled and self._want.early:
            return rank
        if settled and not rolls_back:
            self.note(f"rank {rank} failed during step {self._step}; `{name}` resumes from its last backward pass")
            return rank
        raise LostError(f"rank {rank} recorded no state of `{name}` at step {self._step}")

    def resize(self, former: int, world_size: int, made: Plan) -> None:
        name, kind = self._name, self._want.kind
        change = f"the world size changes from {former} to {world_size}"
        if self._want.resizes:
            for rank in range(former):
                self.source(rank)
            made.resized.append(name)
        elif kind is Kind.GUESSED and self._alike:
            return
        elif kind in (Kind.SOURCE, Kind.GENERATOR) and self._alike and self._committed:
            made.sources[name] = [self._committed[0]] * world_size
            self.note(f"{change}: all ranks take `{name}` from rank {self._committed[0]}")
        elif kind in (Kind.SOURCE, Kind.BOUND):
            raise validation.StateError(
                f"{change}, and each rank has its own state of `{name}`: records would be lost or read twice. The run stops"
                f" and its checkpoints are kept. Resume with {former} ranks, or pass muster.PerRank({name}, resize=...)"
            )
        else:
            made.sources[name] = [rank if rank in self._committed else None for rank in range(world_size)]
            kept = sum(source is not None for source in made.sources[name])
            self.note(f"{change}: {kept} ranks keep their `{name}`; what the others had is not restored")
