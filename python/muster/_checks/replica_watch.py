"""Decides when replicas are compared.

A large state is digested in slices, one in every few steps, and a small state as a whole. The ranks exchange hashes of these digests
about once a second, and at least once in each pass. Only the ranks that take snapshots know when the next snapshot is due, so the
exchange also carries that interval, and a step may be saved only if all ranks have compared it in full.
"""

from __future__ import annotations

import time
from typing import Any

import torch
import torch.distributed as dist

from .._agent.agent import Agent
from .._data.run_view import RunView
from .._groups import completion
from .._groups.spread import fingerprint, gather
from .._groups.transfer import there
from .._overhead.budget import CHECKS, budget, charged
from .._private_names.torch import REPLICA_CHECK
from .._state.state import State
from . import ddp
from .digest_exchange import Exchange, Pace, Participant
from .digests import Name, Piece, Stacks, Tensors, begin_reading, read, slices, values_in
from .peers import Peers
from .replica_verdicts import Verdicts

SMALL_BYTES, SMALL_TENSORS = 4 << 20, 256
EXCHANGE_NS, PACED_EXCHANGE_NS = 500_000_000, 1_500_000_000  # within the notice that the master gives of an extra snapshot
FIRST_GAPS = (1, 1, 2)  # steps before each of the first comparisons, which show the tensors that the script synchronizes
NOTES_SHARE = 0.6  # of the budget for checks, for the digests of a small state between two exchanges
SLICES_SHARE = 0.35  # likewise, for the slices of a large state
PACED_PERIOD_MIN = 50  # the default; a user who asks for a shorter pass gets a slice in every step
WIDE_RANKS_MIN = 65  # From this world size on, ranks that each hold another shard do not search for single tensors that they share.


class ReplicaWatch:
    """Compares replicas during one entry into the training function. All ranks call each method, unless it says otherwise.

    took_ns: the time that the full comparison of the newest step has taken
    """

    def __init__(self, run: RunView, agent: Agent, former: ReplicaWatch | None) -> None:
        self._run, self._agent = run, agent
        self._period = int(dict(agent.checks).get("replicas", 0)) if agent and REPLICA_CHECK.works else 0
        self._verdicts: Verdicts = Verdicts(run, agent, former._verdicts.findings if former and self._period else None)
        self._tensors: Tensors | None = None  # None: nothing is compared
        self._participant = Participant(Peers(1), 0)
        self._slices: list[list[Piece]] = []  # empty for a small state
        self._rolled = 0  # slices since the last full comparison
        self._pending: Stacks = []  # since the last exchange
        self._sent: Exchange | None = None  # in this step, ahead of its update
        self._at_commit: dict[Piece, int] = {}  # only while a dispute is open
        self._intervals: frozenset[int] = frozenset()  # between the snapshots of any rank
        self._due = 0  # the step of the next exchange
        self._stride = 1  # as in `Pace`
        self._slice_ns, self._step_ns = 0, EXCHANGE_NS  # averages
        self._verified = -1  # the newest step that this group has compared in full
        self._exchanged = (run.step, time.monotonic_ns())
        self._digest_ns = self._exchange_ns = self.took_ns = 0  # the first two are the shortest times seen
        self._on_nccl = False
        self._uncompared: Tensors | None = None  # training has ended after the last comparison
        if self._period:
            ddp.watch()

    def before_restore(self, former: Any) -> None:
        """Does not return if the ranks that hold the state differ.

        former: the `Run` that this process has left"""
        run = self._run
        if self._period and (run.world_size > 1 or self._verdicts.findings.generation):
            holds = former and run.step and former.holds(run.step) and not run.form.get("restoreFrom")
            self._verdicts.before_restore(Tensors(former.state) if holds else None)

    def restored(self, state: State) -> None:
        """The first exchange follows the next commit."""
        self._verdicts.restored()
        peers = self._verdicts.findings.peers
        if self._period and self._run.world_size > 1 and (peers.has_replicas() or not peers.comparisons):
            self._tensors = Tensors(state)
            # The gloo half of a mixed backend may be in use by the thread of an asynchronous save.
            self._on_nccl = "nccl" in str(dist.get_backend()) and any(each.is_cuda for each in state.trained())
            self._plan()
            self._remember()

    def _plan(self) -> None:
        peers = self._verdicts.findings.peers
        self._participant = Participant(peers, self._run.rank)
        is_large = sum(peers.sizes.values()) > SMALL_BYTES or len(peers.sizes) > SMALL_TENSORS
        self._slices = slices(peers.sizes, self._period) if is_large else []

    @charged(CHECKS)
    def committed(self) -> bool:
        """Returns whether this step may be saved. Does not return if replicas differ."""
        self.took_ns = 0
        if self._tensors and ddp.joins():
            self.close()
        if not self._tensors:
            return True
        step, findings = self._run.step, self._verdicts.findings
        whole = not self._slices or findings.peers.comparisons < len(FIRST_GAPS)
        if findings.dispute and findings.dispute.step < step:  # a dispute stays open through the tail of its step
            findings.dispute = None
        disputed = findings.dispute is not None and findings.dispute.step == step
        if disputed:
            self._verdicts.decide_dispute(self._tensors)
        if disputed or self._is_saved(step) or (whole and step >= self._due):
            self._compare_all(self._tensors, at_commit=True)
            self._verdicts.report_blame()
        elif self._slices:
            self._roll(self._tensors)
        elif step % self._stride == 0:
            self._note(step)
        self._remember()
        return self._verified == step

    def replicated(self, bytes_min: int) -> dict[Name, torch.Tensor] | None:
        """After `committed`, without communication: the tensors that are equal on all ranks. None on all ranks if these tensors
        total less than `bytes_min`, or if no snapshot is due."""
        peers, tensors, step = self._verdicts.findings.peers, self._tensors, self._run.step
        if not (tensors and self._verified == step and self._is_saved(step)):
            return None
        everywhere = {labels for labels in peers.groupings if not any(labels)}
        sizes = {name: size for name, size in peers.sizes.items() if peers.labels[name] in everywhere}
        if sum(sizes.values()) < bytes_min:
            return None
        return {name: tensor for name in sizes if (tensor := tensors.get(name)) is not None}

    def barrier(self) -> None:
        """Waits for all ranks, on the backend of the comparisons."""
        self._exchange({}, self._run.step, waits=True)

    def _remember(self) -> None:
        """A fault that recurs spoils the recomputation that is to decide a dispute. So until then, each rank also checks that
        its own tensors do not change between a commit and the next update."""
        dispute = self._verdicts.findings.dispute
        self._at_commit = self._digests() if dispute and dispute.seeks_blame else {}
        if self._tensors and dispute:
            self._verdicts.writes.after_commit(self._tensors, dispute.difference)
        else:
            self._verdicts.writes.close()

    def before_update(self) -> None:
        """Does not communicate."""
        if self._at_commit:
            changed = self._digests().items() - self._at_commit.items()
            self._verdicts.findings.peers.unsteady |= {piece.name for piece, _ in changed}
        self._verdicts.writes.before_update()

    def _digests(self) -> dict[Piece, int]:
        return read(self._tensors.digests(map(Piece, self._participant.compared))) if self._tensors else {}

    def _is_saved(self, step: int) -> bool:
        return step == self._run.extra_snapshot or any(step % interval == 0 for interval in self._intervals)

    @charged(CHECKS)
    def before_wait(self) -> None:
        """Begins a due exchange ahead of the update, so that it needs no wait of its own. It covers the slices of earlier commits."""
        step = self._run.step + 1
        if self._tensors and self._slices and step >= self._due and not (self._sent or ddp.joins()):
            self._sent = self._exchange(self._take_pending(), step)

    def _take_pending(self) -> dict[Piece, int]:
        pending, self._pending = self._pending, []
        return values_in(pending)

    def _roll(self, tensors: Tensors) -> None:
        step, began = self._run.step, budget.checks_ns()
        if step % self._stride == 0:
            pieces = self._slices[self._rolled % len(self._slices)]
            self._rolled += 1
            self._pending += begin_reading(tensors.digests(piece for piece in pieces if piece.name in self._participant.compared))
            self._slice_ns += (budget.checks_ns() - began - self._slice_ns) // min(self._rolled, len(self._slices))
        if self._sent or step >= self._due:
            exchange, self._sent = self._sent or self._exchange(self._take_pending(), step, waits=True), None
            agree = self._agree(exchange)
            if agree:
                self._verdicts.findings.peers.agreed_on(exchange.digests)
            if not agree or self._is_saved(step):
                self._compare_all(tensors, at_commit=True)

    def _has_only_shards(self, tensors: Tensors, pieces: list[Piece]) -> bool:
        """Comparing the reports of that many ranks would take each of them seconds."""
        run = self._run
        if not run.sharded or run.world_size < WIDE_RANKS_MIN:
            return False
        layouts = [(piece.name, tensors.layout(piece.name)) for piece in pieces if tensors.get(piece.name) is not None]
        return len(set(gather(fingerprint(layouts)))) == run.world_size

    def _compare_all(self, tensors: Tensors, at_commit: bool) -> None:
        findings, began = self._verdicts.findings, time.monotonic_ns()
        peers = findings.peers
        pieces = [Piece(name) for name in tensors.names() if name in self._participant.compared or name not in peers.labels]
        if not peers.comparisons and self._has_only_shards(tensors, pieces):
            pieces = []
        self._verdicts.writes.begin(tensors, self._run.step)
        digests = read(tensors.digests(pieces))
        digest_ns = time.monotonic_ns() - began
        self._digest_ns = min(digest_ns, self._digest_ns or digest_ns)
        if not self._agree(self._exchange(digests, self._run.step, waits=True)):
            judged = self._verdicts.investigate(tensors, pieces, at_commit)
            if judged is None:
                self._pending, self._sent = [], None
                return
            digests = judged
            self._plan()
        peers.agreed_on(digests)
        peers.unsteady = set()
        peers.comparisons += 1
        if peers.comparisons < len(FIRST_GAPS):
            self._due = self._run.step + FIRST_GAPS[peers.comparisons]
        self._verified = findings.sound_step = self._run.step
        self._pending, self._sent, self._rolled = [], None, 0
        self.took_ns = digest_ns + self._exchange_ns
        if not peers.has_replicas():
            self.close()
            if self._run.sharded:
                self._run.say("no two ranks hold the same shard of a model, so Muster cannot compare them to find silent corruption")

    def _exchange(self, digests: dict[Piece, int], step: int, waits: bool = False) -> Exchange:
        began = time.monotonic_ns()
        if step > self._exchanged[0]:
            self._step_ns = max(1, (began - self._exchanged[1]) // (step - self._exchanged[0]))
        stride = 1 << (budget.stride(self._digest_ns, NOTES_SHARE) - 1).bit_length()
        gap = EXCHANGE_NS // self._step_ns
        if self._slices and self._period >= PACED_PERIOD_MIN:
            stride, gap = budget.stride(self._slice_ns, SLICES_SHARE), PACED_EXCHANGE_NS // (budget.step_ns or self._step_ns)
        elif self._slices:
            stride = 1
        intervals = frozenset({int(self._agent.save_every)} - {0})
        pace = Pace(intervals, gap, stride, self._run.gradients.affordable_stride())
        device = torch.device("cuda") if self._on_nccl else there()
        exchange = Exchange(self._participant, digests, pace, device)
        if waits:
            exchange.wait()
        if waits and device.type == "cuda":
            completion.arrived()
        self._exchanged = (step, time.monotonic_ns())
        if waits:  # the minimum leaves out the wait for slower ranks
            self._exchange_ns = min(self._exchanged[1] - began, self._exchange_ns or self._exchanged[1] - began)
        return exchange

    def _agree(self, exchange: Exchange) -> bool:
        """Follows the pace of all ranks from now on. Returns whether all peers agree, and no rank has a new tensor."""
        pace, agree = exchange.result()
        self._intervals, self._stride = pace.intervals, max(1, pace.stride)
        self._run.gradients.follow(pace.norm_stride)
        self._due = self._run.step + max(1, min(pace.gap, self._period))
        return agree

    def _note(self, step: int, left: bool = False) -> None:
        notes = self._verdicts.findings.notes
        if notes:
            notes.write(step, self._digests(), left)

    def last(self) -> None:
        """No step follows in this group. Does not return if replicas differ."""
        if self._tensors and self._run.begun and self._verified != self._run.step:
            self._compare_all(self._tensors, at_commit=False)

    def ends_alone(self) -> None:
        """The training function has returned, and other ranks may have done so long ago."""
        self._uncompared = self._uncompared or (self._tensors if self._verified != self._run.step else None)
        self.close()

    def must_agree(self) -> bool:
        """After `ends_alone`: whether only a fault since the last comparison could make the ranks' final parameters differ."""
        tensors, self._uncompared = self._uncompared, None
        verdicts = self._verdicts
        return bool(tensors and not verdicts.findings.peers.parted and verdicts.writes.are_regular(tensors, self._run.step))

    def leaves(self, held: int) -> None:
        """Called by one rank. If the job is ending, this rank leaves its digests for the rank that saves the state."""
        self._verdicts.findings.overwritten = bool(self._tensors and held < 0 and self._run.gradients.awaits_replay())
        if self._tensors and held > max(0, self._verified) and self._agent.halts(self._run.generation):
            self._note(held, left=True)
        self._uncompared = None
        self.close()

    def close(self) -> None:
        """Ends the comparisons, and lets go of the model."""
        self._tensors, self._pending, self._sent = None, [], None
        self._verdicts.writes.close()

    def refuse_if_tainted(self) -> None:
        """Called by one rank that has left its group; raises OSError if its state must not be saved."""
        self._verdicts.refuse_if_tainted()
