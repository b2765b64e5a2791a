"""The state that belongs to this rank: random number generators, loaders, samplers, metrics. It is recorded in the
host's shared memory in every step, without a collective, and goes into each snapshot."""

from __future__ import annotations

import os
import time
from typing import Any, NamedTuple

import torch
from torch.utils.data import DataLoader, IterableDataset

from .._agent.agent import Agent
from .._data.run_view import RunView
from .._groups import completion
from .._groups.mirror import Mirror
from .._groups.reductions import differ, sets_agree
from .._groups.spread import distinct, gather
from .._tensors.readback import Contents
from . import large_values, later, rankplan, records, rng, running_statistics, shared_generators, tail, unfinished, validation, zero
from .large_values import LargeValue, Value, digest, loads
from .perrank import Kind, Own, large_per_rank
from .plain import PlainState, ReplacedTuple
from .rankplan import STATE_LOST, LostError, Note, Wanted
from .record_files import RecordFiles
from .record_transfer import broadcast
from .records import Record

RANDOM = "muster.random"

PEER_SECONDS = 2.0  # that a snapshot waits for the other ranks of its node to commit, at least
POLL_SECONDS = 0.0002
REPORTED_BYTES = 64 << 20  # of an object
STILL_STEPS = 3  # after which a dataset that has not moved is reported


class _Offer(NamedTuple):
    """A rank's report at a recovery. At step 0 `node` and `built` stay empty, so that all ranks usually report the same.

    own: the rank's per-rank objects, with their kind, whether they can be resized, and whether they are final early
    named: all other names that the rank has passed to `run.restore`
    built: digests of the rank's objects as the script has built them
    seen: the records that the rank can read, with digests for values
    generation: the generation of the records in the snapshot that the rank has read
    shared: per-rank objects that this snapshot has only once, for all ranks
    tails: for the committed records in that snapshot, whether they are from before the step's tail
    """

    node: str
    own: dict[str, tuple[Kind, bool, bool]]
    named: list[str]
    built: dict[str, Value]
    seen: list[Record]
    generation: int | None
    shared: dict[str, Value]
    tails: set[bool]


class RankState:
    """This rank's own state during one entry into the training function.

    disk: the folder for large values if memory is short"""

    def __init__(self, run: RunView, agent: Agent, own: dict[str, Own], disk: str | None = None) -> None:
        self._run, self._agent = run, agent
        self.later = later.LaterObjects()
        self.tail_pending = False  # of the step that was restored
        self.common: set[str] = set()  # the names in `run.restore` that all ranks have
        outer = {name: value for name, value in run.outer_generators.items() if not any(value is each.given for each in own.values())}
        self._own = {**own, RANDOM: Own(rng.Defaults(run.device, outer), Kind.DEFAULTS), later.NAME: Own(self.later, Kind.LATER)}
        self._noted = [name for name, each in self._own.items() if not isinstance(each.value, zero.ZeroShard)]
        self.large_values = large_values.in_folder(agent.folder, disk)
        self.large_values.files.remove_dead_holders()
        self._files = RecordFiles(agent.folder)
        self._unreported = own.keys() & self._noted  # a ZeRO shard has its own line
        self._built = self._values([name for name, each in own.items() if not _is_costly(each)])
        self._wanted: dict[str, Wanted] = {}
        self._neighbors = [run.rank]  # the ranks of this node
        self._mirror: Mirror | None = None
        self._committed: Record | None = None
        self._before_tail: Record | None = None  # if `_committed` is from after the tail
        self._open: list[Record] = []  # taken during this step
        self._settled: list[dict[str, bool]] = []  # by position in `_open`
        self._last_backward: Record | None = None  # among `_open`
        self._early: dict[str, bool] = {}  # whether objects have kept the promise to be final in the last backward pass
        self._pending: dict[str, bytes] = {}  # generators, which are set just before the next step
        self._lacks_random = False  # some ranks have a record of their default generators, and others none
        self._former_world_size = 0  # of those records
        self._restored = _digests(self._built)
        self._first: dict[str, Value] | None = None  # digests of the data sources when the first step began
        self._ahead: list[str] = []  # sources from which the next batch is fetched before the commit
        self._steps = self._snapshots = 0
        self._all_stand = False  # after the committed step and its tail

    # ---- recovery

    def agree_on_tail(self, former: RankState | None, stage: tail.Stage | None) -> bool:
        """Called by all ranks before a state is taken from live processes: whether the tail of the step runs again.

        stage: the stage of the state that this process holds"""
        seen = [record._replace(values={}, settled={}) for record in self._visible(former) if record.step == self._run.step]
        self.tail_pending = tail.is_pending(gather(tail.Report(stage, seen)))
        return self.tail_pending

    def restore(self, former: RankState | None, saved: list[Record], shared: dict[str, Any], dropped: list[str]) -> None:
        """Called by all ranks, after the shared state is restored. Raises LostError or StateError on all ranks.

        saved, shared: from the snapshot that this rank has read"""
        run = self._run
        if former:
            self._follow(former)
        mine = self._visible(former) + saved if run.step else []
        node, built = os.environ.get("MUSTER_WORKER", "").rpartition("/")[0], _digests(self._built)
        offers = gather(
            _Offer(
                node if run.step else "",
                {name: (own.kind, own.resize is not None, own.early) for name, own in self._own.items()},
                [*run.state.objects, *dropped],
                built if run.step else {},
                [record._replace(values=_digests(record.values)) for record in mine],
                saved[0].generation if saved else None,
                {name: records.dumps(state) for name, state in shared.items()},
                {record.tail for record in saved if record.committed},
            )
        )
        self.common = set(offers[0].named).intersection(*(offer.named for offer in distinct(offers)))
        objects = {name: own for offer in offers for name, own in offer.own.items()}
        if run.step:
            nodes = [offer.node for offer in offers]
            differing = [len({offer.built.get(name) for offer in offers if name in offer.own}) > 1 for name in objects]
        else:
            hosts = run.form.get("hostOf") or [0] * len(offers)
            nodes = hosts if len(offers) == 1 or sets_agree(hosts, run.rank, node) else gather(node)  # a host may have several nodes
            differing = differ([bytes(built.get(name, b"")) if name in self._own else None for name in objects])
        self._neighbors = [rank for rank, each in enumerate(nodes) if each == nodes[run.rank]]
        for (name, (kind, resizes, _)), differs in zip(objects.items(), differing):
            early = all(offer.own[name][2] for offer in distinct(offers) if name in offer.own)
            without = frozenset(rank for rank, offer in enumerate(offers) if name not in offer.own)
            self._wanted[name] = Wanted(kind, differs, resizes, without, early)
            if differs and kind is Kind.GUESSED and not run.step:
                run.say(f"`{name}` differs between ranks, so each rank keeps its own")
        if len(run.form.get("hosts") or ()) > 1 and not run.sharded and any(want.early for want in self._wanted.values()):
            self._mirror = Mirror(run.rank, run.form["hostOf"])
        if run.step:
            self._resume(offers, mine)

    def _follow(self, former: RankState) -> None:
        """Objects that have outlived the former entry are no longer as the script has built them."""
        former.later.reset()
        for name in self._built.keys() & former._built.keys():
            own = self._own[name]
            if isinstance(own.value, PlainState) or (name in former._own and former._own[name].given is own.given):
                self._built[name] = former._built[name]
                if not self._run.step:
                    validation.load(name, own.value, loads(self._built[name]))

    def _visible(self, former: RankState | None) -> list[Record]:
        found = self._files.read(None if self._run.local_rank == 0 else self._run.rank)
        if former and former._committed:
            found += [record for record in (former._committed, former._before_tail, *former._open[-1:]) if record and _is_complete(record)]
        return [record for record in found if record.step in (self._run.step, self._run.step - 1)]

    def _resume(self, offers: list[_Offer], mine: list[Record]) -> None:
        run = self._run
        tails = {each for offer in offers for each in offer.tails}
        if len(tails) > 1:
            raise LostError(f"the ranks have saved step {run.step} at different points after its update")
        self.tail_pending = self.tail_pending or True in tails
        seen = tail.at_stage([record for offer in offers for record in offer.seen], run.step, self.tail_pending)
        generation = next((offer.generation for offer in offers if offer.generation is not None), None)
        now = rankplan.newest(seen, run.step, generation)
        names = {name for record in now.values() for name in record.values}
        unused = names - {running_statistics.NAME} - {name for offer in offers for name in (*offer.own, *offer.named)}
        if unused:
            raise validation.removed(min(unused))
        values = self._unrecorded(names, {name: value for offer in offers for name, value in offer.shared.items()})
        generation = run.generation
        if now:
            plan = rankplan.plan(self._wanted, now, rankplan.newest(seen, run.step - 1), run.world_size, run.can_roll_back())
            for note in (*plan.notes, *self._judge_unfinished(now)):
                if not note.is_doubt:
                    run.say(note.text)
                elif run.rank == 0:
                    run.doubt(STATE_LOST, note.text)
            self._lacks_random = {source is None for source in plan.sources.get(RANDOM, ())} == {False, True}
            values.update(self._fetch(plan, now, offers, mine))
            first = next(iter(now.values()))
            self._former_world_size = first.world_size
            generation = first.generation if first.world_size == run.world_size else generation
        self._load(values, generation)

    def _judge_unfinished(self, now: dict[int, Record]) -> list[Note]:
        run, ranks = self._run, unfinished.ranks(now)
        if not ranks:
            return []
        notes = self._files.read(only_notes=True) if run.local_rank == 0 else []
        noted = {(note.rank, note.generation) for note in notes if note.step == run.step and note.rank in ranks}
        reports = distinct(gather(unfinished.Report(run.late_code(), noted)))
        line = unfinished.judge(now, reports, run.can_roll_back(), bool(run.form.get("restoreFrom")))
        return [line] if line else []

    def _unrecorded(self, recorded: set[str], shared: dict[str, Value]) -> dict[str, Value]:
        """Objects of which no rank has a record: they are new, or were saved as part of the shared state."""
        run = self._run
        for name in sorted(self._own.keys() - recorded - {later.NAME, running_statistics.NAME, validation.SCRIPT}):
            if name == RANDOM:
                run.say("the saved state has no random number generators; they keep their initial state")
            elif name in shared and run.world_size > 1:
                run.say(f"the saved state has no record of each rank's `{name}`; ranks take the one that was saved")
            elif name not in shared and self._own[name].kind is not Kind.GUESSED:
                run.say(validation.fresh(name))
        return {name: value for name, value in shared.items() if name not in recorded}

    def _fetch(self, plan: rankplan.Plan, now: dict[int, Record], offers: list[_Offer], mine: list[Record]) -> dict[str, Value]:
        """This rank's values. A record travels only if a rank that needs it cannot read it."""
        run = self._run
        chosen = [{record.rank for record in offer.seen if now.get(record.rank) == record} for offer in offers]
        held = {r.rank: r for r, digested in zip(mine, offers[run.rank].seen) if now.get(r.rank) == digested}
        lacking: set[int] = set()
        for rank, has in enumerate(chosen):
            lacking |= _needed(plan, now, rank) - has
        wanted = _needed(plan, now, run.rank) - chosen[run.rank]
        for holder, has in enumerate(chosen):
            if lacking & has:
                sent = [held[rank] for rank in has & lacking] if holder == run.rank else []
                held.update({record.rank: record for record in broadcast(sent, holder, wanted, self.large_values)})
                lacking -= has
        sources = {name: by_rank[run.rank] for name, by_rank in plan.sources.items() if name in self._own}
        values = {name: held[source].values[name] for name, source in sources.items() if source is not None}
        derived = [name for name, ranks in plan.derived.items() if run.rank in ranks]
        for name in sorted(self._own.keys() & {*plan.resized, *derived}):
            resize: Any = self._own[name].resize
            states = [loads(held[rank].values[name]) for rank in sorted(now) if name in held[rank].values]
            values.update(records.dumps_each({name: resize(states)}, {}, self.large_values))
        return values

    def _load(self, values: dict[str, Value], generation: int) -> None:
        for name, value in values.items():
            own = self._own[name]
            if name != RANDOM:
                state = loads(value)
                validation.check(name, own.value, state, None)
                validation.load(name, own.value, state)
            if isinstance(value, LargeValue) and type(own.value) is not ReplacedTuple:
                self.large_values.newest[name] = value
            if isinstance(own.value, (rng.Defaults, rng.Generator)):
                self._pending[name] = bytes(value)
        restored = {*values, RANDOM} if self._lacks_random else values  # initial generators must not pass for a record
        others = [name for name, own in self._own.items() if name not in restored and not isinstance(own.given, DataLoader)]
        self._restored = _digests(self._values([name for name in self._built if self._own[name].kind is Kind.SOURCE]))
        self._files.replace(self._commit({**self._values(others), **values}, self._run.step, generation, self.tail_pending, {}))

    def resumes(self) -> None:
        """The next step follows: the script's draws since `restore`, as for a loader's seed, do not count."""
        if self._first is None:
            sources = [n for n, own in self._own.items() if own.kind is Kind.SOURCE or isinstance(own.given, DataLoader)]
            self._first = _digests(self._values(sources))  # first: a StatefulDataLoader draws a seed when it is asked
            self._share_generators()
        for name, value in self._pending.items():
            self._own[name].value.load_state_dict(loads(value))
        self._pending = {}

    def _share_generators(self) -> None:
        run, defaults, restored = self._run, self._own[RANDOM].value, self._pending.get(RANDOM)
        shared_generators.note_origin(defaults, restored, run.rank)
        if self._lacks_random:
            self._pending[RANDOM], shared = shared_generators.continued(defaults, restored, self._former_world_size)
            if shared:
                run.say(f"new ranks continue the random number generators that are equal on all ranks: {', '.join(shared)}")

    def objects(self) -> list[Any]:
        """The per-rank objects, both as the script has given them and as they are recorded."""
        return [each for own in self._own.values() for each in (own.given, own.value)]

    def release_replaced(self, own: dict[str, Own]) -> None:
        """Lets go of the large objects that the next entry has built again, before their records are loaded too."""
        for name in self._own.keys() & own.keys() & self.large_values.newest.keys():
            if self._own[name].given is not own[name].given:
                del self._own[name]

    def release(self) -> None:
        """Called after the training function was left: keeps the records, and lets go of the objects."""
        self._own, self._noted = {}, []

    # ---- steps

    def note(self, backward: bool, on_host: Contents | None = None) -> None:
        """Records the state before this rank lets other ranks complete the step: they may commit it although this rank dies.

        on_host: the GPU tensors that have been read"""
        final = {} if backward else self._final_since_backward()
        names = [name for name in self._noted if name not in final]
        run, position = self._run, len(self._open)
        settled = self._settled[position] if position < len(self._settled) else {}
        if backward:  # steps may differ in their number of backward passes, so the position says nothing
            settled = {**{name: kept for name, kept in settled.items() if not self._own[name].early}, **self._early}
        record = Record(run.rank, run.world_size, run.step + 1, run.generation, False, {**final, **self._values(names, on_host)}, settled)
        if self._open[-1:] != [record]:
            if not backward:  # its values may have come through a collective
                completion.require_alive()
            self._files.write(record)
        self._open.append(record)
        if backward:
            self._last_backward = record

    def _final_since_backward(self) -> dict[str, Value]:
        """The values that need no second reading before the update. The commit still compares them."""
        has_one_pass = (len(self._open), len(self._settled)) == (1, 2)  # of several, the last may miss the hooked parameter
        if not (self._last_backward and self._run.is_final_in_backward and has_one_pass):
            return {}
        return {name: value for name, value in self._last_backward.values.items() if self._early.get(name)}

    def withdraw_note(self) -> None:
        """The next note replaces the last note, after which no rank has updated."""
        del self._open[-1:]

    def has_noted_backward(self) -> bool:
        """Whether this step has a record from a backward pass."""
        return self._last_backward is not None

    def mirror(self) -> bool:
        """Called by all ranks after the last `note` of a step, and before they agree to update. A record that is final by then
        makes up for a lost host; the snapshots of a sharded state are copied to other hosts anyway.

        Returns False if a part of the record travels only in `keep_mirrored`."""
        return self._mirror.begin(records.encode(self._open[-1])) if self._mirror and self._open else True

    def keep_mirrored(self, was_aborted: bool = False) -> None:
        """Called by all ranks after `mirror`."""
        if self._mirror:
            for content in self._mirror.salvage() if was_aborted else self._mirror.finish():
                self._files.write_mirrored(records.decode(content))

    def commit(self, step: int, with_tail: bool = False) -> None:
        """This step is complete on this rank, except for its tail."""
        values = self._values(list(self._own))
        self._steps += 1
        if self._open:
            self._watch_sources(values)
            values.update({name: self._open[-1].values[name] for name in self._ahead})
        self._settled[: len(self._open)] = [_settled(record, values) for record in self._open]
        surprises = {}
        if self._open:
            noted = self._last_backward or self._open[-1]
            settled = _settled(noted, values) if self._last_backward else self._settled[len(self._open) - 1]
            surprises = {name: False for name, kept in settled.items() if not kept and noted.settled.get(name, True)}
            if self._last_backward:
                self._early = {name: kept for name, kept in settled.items() if self._own[name].early}
        self._files.write(self._commit(values, step, self._run.generation, with_tail, surprises))
        if self.large_values.files.roots:
            self.large_values.free_unused()
            self._report_large(values)

    def _report_large(self, values: dict[str, Value]) -> None:
        for name in sorted(self._unreported):
            size = len(values.get(name, b""))
            if size >= REPORTED_BYTES:
                self._unreported.remove(name)
                self._run.say(large_per_rank(name, self._own[name].kind, size))

    def tail_ends(self) -> None:
        """The tail of the committed step is complete on this rank."""
        before = self._committed
        if before:
            values = {**self._values(list(self._own)), **{name: before.values[name] for name in self._ahead}}
            self._committed, self._before_tail = before._replace(values=values, tail=False), before
            self._files.write_after_tail(self._committed)

    def hand_over(self, leaving_ranks: list[int]) -> None:
        """Called by all ranks after the last step before a drain. Every host keeps the records of the ranks that leave, whose
        successors then continue with the same random numbers and data."""
        for rank in leaving_ranks:
            wanted = [rank] if self._run.local_rank == 0 else []
            for record in broadcast([self._committed] if self._committed else [], rank, wanted, self.large_values):
                self._files.write_handed(record)
        gather(None)
        self._all_stand = True

    def is_tail_done(self) -> bool:
        """Whether the tail is done on all ranks, as far as this host can tell."""
        if self._all_stand:
            return True
        own = self._committed
        return own is not None and tail.all_done([r for r in self._files.read() if (r.step, r.generation) == (own.step, own.generation)])

    def undo_tail(self) -> None:
        """Returns to the record from before the tail, for a snapshot after the training function was left."""
        self._committed, self._before_tail = self._before_tail or self._committed, None

    def _watch_sources(self, values: dict[str, Value]) -> None:
        for name, first in (self._first or {}).items():
            value = self._own[name].value
            fetched = isinstance(self._own[name].given, DataLoader) or first != self._restored.get(name)
            if self._steps == 1 and fetched and first == digest(self._open[-1].values[name]) != digest(values[name]):
                self._ahead.append(name)  # as in zip(loader, run.steps()): the batch is the next step's
            if self._steps in (1, STILL_STEPS) and isinstance(value, IterableDataset) and first == digest(values[name]):
                self._report_still(name, value)

    def _report_still(self, name: str, stream: Any) -> None:
        run, advice = self._run, "pass the DataLoader to run.restore instead"
        if self._steps == STILL_STEPS:
            text = f"the state of `{name}` has not changed in {STILL_STEPS} steps. If DataLoader workers read copies of it"
            run.say(f"{text}, a recovery reads records again: {advice}")
        elif run.loses_position_in(stream):
            text = f"after step {run.step} the records of `{name}` are read again, because only DataLoader workers knew its position"
            run.doubt(STATE_LOST, f"{text}; {advice}")

    def _commit(self, values: dict[str, Value], step: int, generation: int, with_tail: bool, surprises: dict[str, bool]) -> Record:
        run = self._run
        self._committed = Record(run.rank, run.world_size, step, generation, True, values, surprises, with_tail)
        self._open, self._last_backward, self._before_tail = [], None, None
        return self._committed

    def _values(self, names: list[str], on_host: Contents | None = None) -> dict[str, Value]:
        values: dict[str, Value] = {}
        states = {}
        for name in names:
            if name == later.NAME and not self.later:
                continue
            value = self._own[name].value
            if type(value) in (rng.Defaults, ReplacedTuple):
                values[name] = value.pickled()
            else:
                states[name] = value.state_dict()
        return {**values, **records.dumps_each(states, on_host or {}, self.large_values)} if states else values

    # ---- snapshots

    def tensors(self, step: int) -> dict[str, torch.Tensor]:
        """The records for this rank's snapshot: its own record if each rank makes a snapshot, else the records of its node. Raises
        OSError if the snapshot could not be restored for lack of a record."""
        own, run = self._committed, self._run
        if own is None or own.step != step:
            return {}
        ranks = [own.rank] if run.sharded else self._neighbors
        deadline = time.monotonic() + max(PEER_SECONDS, 2 * run.step_ns / 1e9)
        found = [own if rank == own.rank else self._await(rank, own, deadline) for rank in ranks]
        now = {record.rank: record for record in found if record}
        for rank in ranks:
            self._require(rank, now.get(rank), own)
        if not run.sharded and len(ranks) < run.world_size:
            self._snapshots += 1
            for record in now.values():
                self._files.pin(record, self._snapshots)
        tensors: dict[str, Any] = records.as_tensors(list(now.values()), self.large_values, len(self._neighbors) // len(ranks))
        return tensors

    def _require(self, rank: int, record: Record | None, own: Record) -> None:
        """An uncommitted record will do only for the last snapshot of a rank, which has no later record."""
        if record and record.committed:
            return
        if not self._run.left and self._agent.over(self._run.generation):
            raise OSError(f"rank {rank} has not committed step {own.step}")
        for name, want in self._wanted.items():
            needed = name in own.values and (want.differs or want.kind not in (Kind.DEFAULTS, Kind.GUESSED))
            if needed and not (self._run.left and record and record.settled.get(name)):
                raise OSError(f"rank {rank} recorded no state of `{name}` at step {own.step}")

    def _await(self, rank: int, own: Record, deadline: float) -> Record | None:
        while time.monotonic() < deadline and not self._agent.over(self._run.generation):
            record = self._files.committed(rank, own.step, own.tail)
            if record and record.generation == own.generation and record.step >= own.step:
                return record if record.step == own.step else None
            time.sleep(POLL_SECONDS)
        return rankplan.newest(tail.at_stage([own, *self._files.read(rank)], own.step, own.tail), own.step, own.generation).get(rank)


def _settled(record: Record, committed: dict[str, Value]) -> dict[str, bool]:
    return {name: record.settled.get(name, True) and value == committed.get(name) for name, value in record.values.items()}


def _needed(plan: rankplan.Plan, now: dict[int, Record], rank: int) -> set[int]:
    """The former ranks whose records this rank takes values from."""
    if plan.resized or any(rank in ranks for ranks in plan.derived.values()):
        return set(now)
    return {source for sources in plan.sources.values() if (source := sources[rank]) is not None}


def _is_complete(record: Record) -> bool:
    return all(value.is_complete() for value in records.split(record)[1].values())


def _is_costly(own: Own) -> bool:
    return isinstance(own.given, DataLoader) or isinstance(own.value, zero.ZeroShard)


def _digests(values: dict[str, Value]) -> dict[str, Value]:
    return {name: digest(value) for name, value in values.items()}
