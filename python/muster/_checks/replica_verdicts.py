"""What happens when the digests of replicas differ: the search for the cause, the report, and the blame after a rollback."""

from __future__ import annotations

import copy
import os
from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, NamedTuple

from .._agent.agent import Agent
from .._data.run_view import RunView
from .._groups.reductions import hashed, highest
from .._groups.spread import gather, gather_alike, spread_object
from .._state.rankplan import STATE_LOST
from .._tensors.memory import size_of
from . import differences
from .differences import Difference
from .digest_notes import DigestNotes
from .digests import Piece, Tensors, read
from .peers import Entry, Peers, Split
from .writes import Writes

if TYPE_CHECKING:
    from .peers import Report

SHARDS_MAX = 64  # whose reports each rank reads, to find single tensors that different shards share


class Dispute(NamedTuple):
    """A difference that has caused a rollback. When training reaches the step again, the result shows whether the script is the cause.

    processes: by rank, in the group that had the difference
    blamed: the ranks against whose devices the difference has been counted
    seeks_blame: there was no majority, and the state at the step's commit can show which side was wrong
    """

    step: int
    difference: Difference
    processes: list[str]
    blamed: list[int]
    seeks_blame: bool


class Findings:
    """A process's knowledge about replicas, which outlives groups.

    sound_step: the newest step at which all replicas were equal
    notes: this rank's digest notes, from the group whose state it holds
    taint: why that state must not be saved
    overwritten: a parameter has changed before the update of a suspect step, so this process could not keep its state
    scripted: the sides of ranks between which the script makes differences that PyTorch does not count, as through `.data`
    """

    def __init__(self, generation: int, peers: Peers, sound_step: int, dispute: Dispute | None = None) -> None:
        self.generation = generation
        self.peers = peers
        self.sound_step = sound_step
        self.dispute = dispute
        self.notes: DigestNotes | None = None
        self.taint: str | None = None
        self.overwritten = False
        self.scripted: list[list[list[int]]] = []

    def noted_difference(self) -> tuple[str, dict[str, str]] | None:
        """A difference between replicas that has not been reported yet, if any."""
        return self.notes.difference(self.peers, self.sound_step) if self.notes and not self.taint else None


class _Arrival(NamedTuple):
    """Each rank's report before a restore; all new processes report the same.

    newest: orders the findings of processes
    role: the rank and the world size with which the process has trained the state that it holds
    """

    newest: tuple[int, int]
    role: tuple[int, int] | None
    noted: tuple[str, dict[str, str]] | None
    overwritten: bool


class Verdicts:
    """Judges the differences between the replicas of one group. All ranks call each method, and come to the same result.

    findings: the findings of the former group until `restored`
    """

    def __init__(self, run: RunView, agent: Agent, findings: Findings | None) -> None:
        self._run, self._agent = run, agent
        self.findings = findings or Findings(0, Peers(1), run.step)
        self._next = self.findings
        self._blame: tuple[list[int], str, dict[str, str]] | None = None  # waits for `report_blame`
        self.writes = Writes()

    def before_restore(self, held: Tensors | None) -> None:
        """Compares the ranks that hold the state, before the state is copied to other ranks."""
        run, own = self._run, self.findings
        role = (own.notes.rank, own.peers.world_size) if held and own.notes else None
        (token,) = highest([hashed(os.urandom(8))])
        noted = own.noted_difference() if held else None
        arrivals = gather(_Arrival((own.generation, own.sound_step), role, noted, own.overwritten))
        own.overwritten = False
        source = max(range(len(arrivals)), key=lambda rank: arrivals[rank].newest)
        if arrivals[source].newest[0]:
            shared = copy.copy(own)
            shared.notes = shared.taint = None
            newest = spread_object(shared, source)
            own.scripted = newest.scripted
            sound_step = self._compare_holders(held, arrivals, newest)
        else:
            newest, sound_step = own, run.step
        peers = newest.peers.resized(run.world_size)
        peers.moved |= own.peers.moved & peers.labels.keys()
        dispute = newest.dispute if newest.dispute and newest.dispute.step > run.step else None
        self._next = Findings(run.generation, peers, sound_step, dispute)
        self._next.scripted = own.scripted
        self._doubt_copies(peers.parted)
        self._next.notes = DigestNotes(self._agent.folder, token.to_bytes(8, "big"), run.rank)

    def _doubt_copies(self, parted: dict[str, int]) -> None:
        """A state that is not sharded is saved and copied from one rank."""
        run = self._run
        lost = [name for name, step in parted.items() if step < run.step]
        if lost and not (run.sharded or run.rank) and (run.form.get("restoreFrom") or run.form.get("needState")):
            text = f"ranks have resumed from step {run.step} with another rank's {min(lost)}, which the script makes differ between them"
            run.doubt(STATE_LOST, f"{text}. Change it on all ranks alike, or pass its module as muster.PerRank")

    def _compare_holders(self, held: Tensors | None, arrivals: list[_Arrival], newest: Findings) -> int:
        """Returns the newest sound step. The state of a lone holder cannot be compared, so its step is not sound."""
        run, peers = self._run, newest.peers
        roles = [each.role[0] if each.role and each.role[1] == peers.world_size else -1 for each in arrivals]
        holders = sum(role >= 0 for role in roles) if peers.has_replicas() else 0
        if holders > 1:
            names = peers.of(roles[run.rank]) if roles[run.rank] >= 0 else {}
            reports = gather_alike(_report(held, [Piece(name) for name in names], peers, {})[1] if held else {})
            self._judge(held, peers.splits(reports, roles), reports, newest.sound_step, None, at_commit=False)
        overwritten = [rank for rank, each in enumerate(arrivals) if each.overwritten]
        if overwritten and holders:
            text = f"Replicas differ in step {run.step + 1}: its gradients are suspect, and rank {overwritten[0]} changed outside an update"
            self._differ(text, {"rank": str(overwritten[0])}, ranks=overwritten, sound_step=newest.sound_step)
        for each in arrivals:
            if each.noted:
                self._differ(*each.noted, ranks=[], sound_step=newest.sound_step)
        return int(run.step if holders > 1 or run.form.get("restoreFrom") else min(run.step, newest.sound_step))

    def restored(self) -> None:
        """This rank holds the state of this group."""
        self.findings = self._next

    def investigate(self, tensors: Tensors, pieces: list[Piece], at_commit: bool) -> dict[Piece, int] | None:
        """Compares each tensor. Returns the digests, or None while the disputed step is awaited. Does not return if it finds a fault."""
        run, peers = self._run, self.findings.peers
        digests, report = _report(tensors, pieces, peers, self.writes.counts(tensors))
        if run.sharded and learn_shards(peers, report):
            return digests
        reports = gather_alike(report)
        splits = peers.splits(reports, range(run.world_size))
        if not self._judge(tensors, splits, reports, self.findings.sound_step, self.findings.dispute, at_commit):
            return None
        peers.learn(reports)
        peers.parted = {**{split.name.parameter: self.findings.sound_step for split in splits if not split.name.key}, **peers.parted}
        parted = sorted({split.name for split in splits if split.synchronized})
        if parted:
            run.say(
                f"after step {run.step} the ranks differ in {len(parted)} of the tensors that they used to share, such as {parted[0]}. That"
                " does not look like a bit flip, so Muster takes it as intended and stops comparing these tensors between those ranks"
            )
        return digests

    def _judge(
        self, tensors: Tensors | None, splits: list[Split], reports: Sequence[Report], sound_step: int, dispute: Dispute | None, at_commit: bool
    ) -> bool:
        """Returns True if the script explains all differences, and False if only the disputed step can show that."""
        written = differences.written(splits, reports)
        if dispute and dispute.difference.split.name.parameter in written:
            self._acquit(dispute)
        splits = [split for split in splits if split.name.parameter not in written]
        run, searched = self._run, differences.candidates(splits)
        processes = _processes() if searched else []
        located = differences.locate(tensors, searched, run.rank) if searched else []
        distinct = {id(report): report for report in reports}.values()
        trained = len({name for report in distinct for name, entry in report.items() if entry.moved and not name.key})
        found = differences.faults(splits, located, trained, at_commit)
        found = [each for each in found if sorted(each.split.sides) not in self.findings.scripted]
        if found and dispute and at_commit and run.step < dispute.step and _concerns(dispute, found):
            return False
        if found and dispute and run.step == dispute.step and any(differences.recurs(dispute.difference, each) for each in found):
            self._acquit(dispute)
        elif found:
            ranks = differences.minority(found)
            self.findings.dispute = Dispute(run.step, differences.clearest(found), processes, ranks, at_commit and not ranks)
            self._differ(*differences.describe(found, run.step), ranks=ranks, sound_step=sound_step)
        return True

    def _acquit(self, dispute: Dispute) -> None:
        split, self._blame = dispute.difference.split, None
        self.findings.dispute, self.findings.scripted = None, [*self.findings.scripted, sorted(split.sides)]
        if self._run.rank == 0:
            text = f"{split.name} differs again when the steps up to {dispute.step} are redone, so the script is the cause and no device"
            self._send("difference-confirmed", dispute.blamed, self._run.step, text, {"tensor": str(split.name)})

    def _differ(self, text: str, evidence: dict[str, str], ranks: list[int], sound_step: int) -> None:
        """Does not return."""
        self.findings.taint = text
        if self._run.rank == 0:
            self._send("replicas-differ", ranks, max(0, min(sound_step, self._run.step - 1)), text, evidence)
        self.report_blame()
        self._run.await_remedy()

    def refuse_if_tainted(self) -> None:
        """Called by one rank without a group; raises OSError if the state that it holds must not be saved."""
        noted = self.findings.noted_difference()
        if noted:
            self.findings.taint = noted[0]
            self._send("replicas-differ", [], self.findings.sound_step, *noted)
        if self.findings.taint:
            raise OSError(f"{self.findings.taint}. This state is not saved, and earlier ones are kept")

    def decide_dispute(self, tensors: Tensors) -> None:
        """The disputed step was computed again. Only the elements on which both sides agree this time count."""
        run, dispute = self._run, self.findings.dispute
        if not (dispute and dispute.seeks_blame) or len(dispute.processes) != run.world_size:  # another world size rounds differently
            return
        difference = dispute.difference
        flat = differences.flattened(tensors, difference.split)
        processes = _processes()
        by_rank = gather([] if flat is None else differences.values_at(flat, difference.indices))
        both = zip(*(by_rank[side[0]] for side in difference.split.sides[:2]))
        recomputed = {at: one for at, (one, other) in enumerate(both) if one == other}
        side = differences.wrong_side(difference, recomputed)
        if side is None or run.rank != 0:
            return
        wrong = {dispute.processes[rank] for rank in difference.split.sides[side]}
        ranks = [rank for rank, process in enumerate(processes) if process in wrong]
        at = min(recomputed)
        evidence = {
            "tensor": str(difference.split.name),
            "tensorIndex": str(difference.indices[at]),
            "value": repr(difference.values[side][at]),
            "otherValue": repr(difference.values[1 - side][at]),
            "recomputed": repr(recomputed[at]),
        }
        if len(wrong) == len(ranks) == 1:
            text = (
                f"Rank {ranks[0]} held the wrong replica after step {run.step}: element {difference.indices[at]} of {evidence['tensor']} was"
                f" {evidence['value']} there and {evidence['otherValue']} on the other rank, and is {evidence['recomputed']} when"
                " computed again"
            )
            self._blame = ranks, text, evidence

    def report_blame(self) -> None:
        """Called once the disputed step has been compared. The blame may get the wrong rank killed, and nothing could then
        show that its fault has recurred and reached the other rank's state."""
        if self._blame:
            (ranks, text, evidence), self._blame = self._blame, None
            self._send("device-wrong", ranks, self._run.step, text, evidence)

    def _send(self, kind: str, ranks: list[int], sound_step: int, text: str, evidence: dict[str, str]) -> None:
        where = {"generation": self._run.generation, "step": self._run.step}
        self._agent.link.send("anomaly", **where, kind=kind, ranks=ranks, soundStep=sound_step, text=text, evidence=evidence)


def learn_shards(peers: Peers, report: Report) -> bool:
    """Called by all ranks. Where there are many shards, and all their replicas agree, the replicas become peers for every tensor."""
    if peers.labels or peers.world_size <= SHARDS_MAX:
        return False
    names = sorted(report)
    entries = [report[name] for name in names]
    hashes = gather((hashed(names), hashed([each.layout for each in entries]), hashed([each.digest for each in entries])))
    first: dict[int, int] = {}
    labels = [first.setdefault(layouts, rank) for rank, (_, layouts, _) in enumerate(hashes)]
    if len(first) <= SHARDS_MAX or len(set(hashes)) > len(first) or len({each[0] for each in hashes}) > 1:
        return False
    peers.assign(labels, dict(zip(names, highest([each.size_bytes for each in entries]))))
    return True


def _concerns(dispute: Dispute, found: list[Difference]) -> bool:
    disputed = dispute.difference.split
    return any(each.split.name.parameter == disputed.name.parameter and sorted(each.split.sides) == sorted(disputed.sides) for each in found)


def _processes() -> list[str]:
    return gather(f"{os.environ.get('MUSTER_WORKER')} {os.getpid()}")


def _report(tensors: Tensors, pieces: list[Piece], peers: Peers, writes: dict[str, int]) -> tuple[dict[Piece, int], Report]:
    digests = read(tensors.digests(pieces))
    report = {}
    for piece, digest in digests.items():
        name = piece.name
        tensor: Any = tensors.get(name)
        changes = name in peers.moved, name in peers.unsteady, writes.get(name.parameter, 0)
        report[name] = Entry(tensors.layout(name), digest, tensor.numel(), size_of(tensor), *changes)
    return digests, report
