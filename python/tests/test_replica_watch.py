"""Replicas that differ by a fault, and ranks that differ on purpose, in real groups with a fake agent."""

from __future__ import annotations

import contextlib
import random
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import pytest
import torch
import torch.distributed as dist
from muster._checks import replica_watch
from muster._checks.digest_exchange import Participant
from muster._checks.digests import COLUMNS, Name, Piece, Tensors, checksum, read, slices
from muster._checks.peers import Entry, Peers
from muster._checks.replica_verdicts import Verdicts
from muster._groups import handover
from muster._groups.spread import gather, gather_alike
from muster._state.state import State
from muster.run import GroupEnded
from processes import ranks

pytestmark = pytest.mark.slow

PERIOD = 10


def flip(tensor: torch.Tensor, index: int = 5, bit: int = 0) -> None:
    tensor.data.view(-1).view(torch.uint8)[index * tensor.element_size() + bit // 8] ^= 1 << bit % 8


def average(tensors: list[torch.Tensor], group: Any = None) -> None:
    if tensors:
        flat = torch.cat([tensor.reshape(-1) for tensor in tensors])
        dist.all_reduce(flat, group=group)
        for tensor, total in zip(tensors, flat.split([tensor.numel() for tensor in tensors])):
            tensor.copy_(total.view_as(tensor) / dist.get_world_size(group))


class Job:
    """One entry of one rank. It averages gradients by hand, so that a test can leave some out."""

    def __init__(self, folder: Path, former: Job | None = None, step: int = 0, every: int = 0, **form: Any) -> None:
        self.rank = dist.get_rank()
        self.agent = mock.MagicMock(folder=str(folder), checks={"replicas": str(PERIOD)}, save_every=0 if self.rank else every)
        self.agent.over.return_value = self.agent.halts.return_value = False
        self.saver = mock.MagicMock()
        self.saved: list[int] = []
        self.saver.after.side_effect = lambda run, _: self.saved.append(run.step)
        generation = former.run.generation + 1 if former else 1
        where = {"rank": self.rank, "localRank": self.rank, "worldSize": dist.get_world_size(), "sourceRank": 0, "needState": []}
        self.run = muster.Run({**where, "generation": generation, "startStep": step, **form}, self.agent, self.saver, former and former.run)
        torch.manual_seed(0)
        self.model = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.BatchNorm1d(16), torch.nn.Linear(16, 1))
        self.model.frozen = torch.nn.Parameter(torch.ones(100), requires_grad=False)
        self.optimizer = torch.optim.Adam([p for p in self.model.parameters() if p.requires_grad], lr=0.01)
        self.averaged = list(self.optimizer.param_groups[0]["params"])
        self.group: Any = None

    def train(self, total: int, after_update: Callable[[Job, int], Any] = lambda *_: None) -> list[dict[str, Any]]:
        """Returns the anomalies that any rank has sent."""
        with contextlib.suppress(GroupEnded), mock.patch.object(replica_watch, "EXCHANGE_NS", 1 << 60):
            self.run.restore(model=self.model, optimizer=self.optimizer)
            for step in self.run.steps(total):
                self.optimizer.zero_grad()
                self.model(torch.randn(4, 8, generator=torch.Generator().manual_seed(10 * step + self.rank))).square().mean().backward()
                average([parameter.grad for parameter in self.averaged], self.group)
                self.optimizer.step()
                after_update(self, step + 1)
        self.run.leaves()
        return [each for told in gather(self.sent("anomaly")) for each in told]

    def sent(self, kind: str) -> list[dict[str, Any]]:
        return [named for (first,), named in self.agent.link.send.call_args_list if first == kind]


def at(when: int, rank: int, act: Callable[[Job], Any]) -> Callable[[Job, int], Any]:
    return lambda job, step: (step, job.rank) == (when, rank) and act(job)


@pytest.mark.parametrize("dtype", [torch.float64, torch.float32, torch.bfloat16, torch.float16, torch.complex128, torch.int8])
@pytest.mark.parametrize("crc_bytes", [0, 1 << 10])
def test_each_flipped_bit_changes_the_digest_of_exactly_one_slice(dtype: torch.dtype, crc_bytes: int, monkeypatch: Any) -> None:
    monkeypatch.setattr("muster._checks.digests.CRC_BYTES_MAX", crc_bytes)
    model = torch.nn.ParameterList(torch.nn.Parameter(torch.ones(shape, dtype=dtype), requires_grad=False) for shape in [(7, 1), (), (3,)])
    tensors = Tensors(State({"model": model}))
    pieces = [piece for each in slices({name: 1 + index for index, name in enumerate(tensors.names())}, 5) for piece in each]
    before = read(tensors.digests(pieces))
    for parameter in model:
        for bit in range(8 * parameter.element_size() * parameter.numel()):
            flip(parameter, 0, bit)
            changed = read(tensors.digests(pieces)).items() - before.items()
            assert len(changed) == 1 or (changed and not parameter.dim())  # a scalar is not cut
            flip(parameter, 0, bit)


@pytest.mark.parametrize("elements", [64, 10_000])
def test_flips_of_one_bit_in_both_directions_do_not_cancel(elements: int) -> None:
    for bit in range(32):
        tensor = torch.zeros(elements)
        flip(tensor, 3, bit)
        before = checksum(tensor)
        flip(tensor, 3, bit)
        flip(tensor, 35, bit)
        assert checksum(tensor) != before


@pytest.mark.parametrize("rows", [1, 8, 19])
def test_a_digest_covers_every_row(rows: int) -> None:
    tensor = torch.randn(rows * COLUMNS + 7, generator=torch.Generator().manual_seed(rows))
    for index in range(3, len(tensor), COLUMNS):
        before = checksum(tensor)
        flip(tensor, index)
        assert checksum(tensor) != before


def test_a_digest_does_not_depend_on_strides() -> None:
    tensor = torch.randn(8, 8, 9, 9)
    assert checksum(tensor) == checksum(tensor.contiguous(memory_format=torch.channels_last))


def test_slices_are_of_the_same_size() -> None:
    first, second = Name("a"), Name("b")
    assert slices({first: 30, second: 10}, 2) == [[Piece(first, 0, 2 / 3)], [Piece(first, 2 / 3, 1), Piece(second, 0, 1)]]


@pytest.mark.parametrize("small_bytes", [0, 1 << 20])
def test_the_minority_is_named_within_two_passes(tmp_path: Path, small_bytes: int) -> None:
    faults: dict[str, Callable[[Job], Any]] = {
        "model.0.weight": lambda job: flip(job.model[0].weight, bit=8),
        "model.frozen": lambda job: flip(job.model.frozen),
        "model.2.bias": lambda job: flip(job.model[2].bias, 0, 20),
        "model.1.weight": lambda job: flip(job.optimizer.state[job.model[1].weight]["exp_avg_sq"], bit=24),
    }

    def work(_: int) -> None:
        replica_watch.SMALL_BYTES = small_bytes
        for name, fault in faults.items():
            (told,) = Job(tmp_path).train(100, at(7, 1, fault))
            assert (told["kind"], told["ranks"], told["soundStep"]) == ("replicas-differ", [1], 4)
            assert told["step"] <= 7 + 2 * PERIOD
            evidence = told["evidence"]
            assert (evidence["tensor"], evidence["elements"], evidence["tensorIndex"]) == (name, "1", "0" if "bias" in name else "5")
            assert evidence["value"] != evidence["otherValue"]
        (told,) = Job(tmp_path).train(100, at(7, 2, lambda job: job.model[0].weight.data.add_(1e-3)))
        assert (told["ranks"], told["evidence"]["elements"]) == ([2], "more than 32")

    assert ranks(3, work) == [0, 0, 0]


def test_slices_that_take_too_long_are_spread_over_more_steps(tmp_path: Path) -> None:
    def work(_: int) -> None:
        replica_watch.SMALL_BYTES, replica_watch.PACED_PERIOD_MIN, replica_watch.SLICES_SHARE = 0, PERIOD, 1e-12
        job = Job(tmp_path, every=64)
        with mock.patch.object(replica_watch, "begin_reading", wraps=replica_watch.begin_reading) as digested:
            (told,) = job.train(100, at(30, 1, lambda job: flip(job.model.frozen)))
        assert digested.call_count <= PERIOD
        assert (told["step"], told["ranks"], job.saved) == (64, [1], [1, 2, 4])

    assert ranks(3, work) == [0, 0, 0]


def test_all_ranks_measure_gradients_as_seldom_as_the_slowest_can_afford(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        job = Job(tmp_path)
        job.run.gradients.affordable_stride = lambda: 3 + rank
        assert (job.train(3), job.run.gradients._history.stride) == ([], 4)

    assert ranks(2, work) == [0, 0]


def test_an_exchange_ahead_of_the_update_finds_a_flip_and_the_next_snapshot(tmp_path: Path) -> None:
    def as_on_nccl(job: Job, step: int) -> None:
        job.run._replicas._on_nccl = True
        at(25, 1, lambda job: flip(job.model.frozen))(job, step)
        if step == 13 and job.rank == 0:
            job.agent.save_every = 14

    def work(_: int) -> None:
        replica_watch.SMALL_BYTES, job = 0, Job(tmp_path)
        with mock.patch.object(replica_watch, "torch", mock.Mock(**{"device.return_value": torch.device("cpu")})):
            (told,) = job.train(100, as_on_nccl)
        assert (told["step"], told["ranks"], job.saved) == (28, [1], [1, 2, 4, 14])

    assert ranks(3, work) == [0, 0, 0]


def test_the_reports_of_replicas_travel_once_and_are_compared_once() -> None:
    def work(rank: int) -> None:
        told = gather_alike({"digest": rank // 3})
        assert told == [{"digest": 0}] * 3 + [{"digest": 1}] and told[0] is told[2]
        assert gather_alike(rank) == [0, 1, 2, 3]

    assert ranks(4, work) == [0] * 4
    names = [Name(f"layer{number}.weight") for number in range(10)]
    shards = [{name: Entry(f"shard {shard}", shard, 1, 4, True, False) for name in names} for shard in range(2)]
    peers, reports = Peers(1024), shards * 512
    with mock.patch.object(peers, "_set_of", wraps=peers._set_of) as asked:
        assert peers.splits(reports, range(1024)) == []
        peers.learn(reports)
    assert asked.call_count == 2 * len(shards) * len(names)
    assert (peers.groupings, Participant(peers, 7).slots) == ([(0, 1) * 512], 2)
    reports[7] = {**shards[1], names[3]: shards[1][names[3]]._replace(digest=9)}
    assert [(split.name, split.minority()) for split in peers.splits(reports, range(1024))] == [(names[3], [7])]


def test_many_ranks_with_different_shards_gather_no_reports(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        replica_watch.WIDE_RANKS_MIN, job = 2, Job(tmp_path)
        job.run.sharded = True
        with mock.patch.object(Tensors, "layout", return_value=f"shard {rank}"), mock.patch.object(Verdicts, "investigate") as gathered:
            assert job.train(3) == []
        gathered.assert_not_called()
        assert rank or "no two ranks hold the same shard" in job.sent("tuned")[0]["text"]

    assert ranks(2, work) == [0, 0]


def test_no_snapshot_and_no_last_step_is_taken_from_replicas_that_differ(tmp_path: Path) -> None:
    def work(_: int) -> None:
        replica_watch.SMALL_BYTES = 0
        job = Job(tmp_path, every=3)
        (told,) = job.train(100, at(9, 0, lambda job: flip(job.model.frozen)))
        assert (told["step"], told["soundStep"], job.saved) == (9, 6, [1, 2, 3, 6])
        with pytest.raises(OSError, match="Replicas differ after step 9"):
            job.run.tensors(9)
        job = Job(tmp_path)
        assert [told["step"] for told in job.train(6, at(6, 0, lambda job: flip(job.model[0].weight)))] == [6]
        job.saver.last.assert_not_called()

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("wrong", [0, 1])
def test_of_two_replicas_the_recomputation_blames_the_wrong_one(tmp_path: Path, wrong: int) -> None:
    def work(_: int) -> None:
        first = Job(tmp_path)
        (told,) = first.train(30, at(7, wrong, lambda job: flip(job.model[0].weight, bit=21)))
        assert told["ranks"] == []
        (blame,) = Job(tmp_path, first).train(30)
        assert (blame["kind"], blame["ranks"], blame["step"], blame["soundStep"]) == ("device-wrong", [wrong], told["step"], told["step"])

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("wrong", [0, 1])
def test_of_two_replicas_a_fault_that_recurs_in_the_recomputation_is_blamed_too(tmp_path: Path, wrong: int) -> None:
    def work(rank: int) -> None:
        first = Job(tmp_path)
        (disputed,) = first.train(30, at(7, wrong, lambda job: flip(job.model[0].weight, bit=21)))
        second = Job(tmp_path, first)
        if rank == wrong:
            second.model.register_forward_pre_hook(lambda *_: flip(second.model[0].weight, bit=9) if second.run.step == 2 else None)
        (told,) = second.train(30)
        assert (told["kind"], told["ranks"], told["step"]) == ("replicas-differ", [wrong], disputed["step"])
        assert told["evidence"]["rank"] == str(wrong)

    assert ranks(2, work) == [0, 0]


def test_a_new_difference_is_reported_before_the_blame_that_may_kill_its_rank(tmp_path: Path) -> None:
    def work(_: int) -> None:
        first = Job(tmp_path)
        (disputed,) = first.train(30, at(7, 1, lambda job: flip(job.model[0].weight, bit=21)))
        told = Job(tmp_path, first).train(30, at(disputed["step"], 1, lambda job: flip(job.model.frozen)))
        assert [each["kind"] for each in told] == ["replicas-differ", "device-wrong"]

    assert ranks(2, work) == [0, 0]


def test_a_rank_that_was_overwritten_in_a_suspect_step_does_not_just_take_the_state_that_it_has_tainted(tmp_path: Path) -> None:
    def overwrite(job: Job, step: int) -> None:
        if step == 6:
            job.run.commit_step()
            job.run.begin_step()
            job.run.gradients._history.replays(7, float("inf"))
            if job.rank == 1:
                job.run.guard_parameters()
                flip(job.model[0].weight, bit=30)
            raise GroupEnded()

    def work(_: int) -> None:
        first = Job(tmp_path)
        first.train(30, overwrite)
        (told,) = Job(tmp_path, first, step=6, needState=[1]).train(30)
        assert (told["kind"], told["ranks"], told["soundStep"]) == ("replicas-differ", [1], 4)

    assert ranks(2, work) == [0, 0]


def test_a_state_that_differs_is_neither_a_source_of_a_recovery_nor_saved_at_a_stop(tmp_path: Path) -> None:
    def cut_short(halts: bool = False) -> Job:
        job = Job(tmp_path)
        job.agent.halts.return_value = halts
        job.agent.over.side_effect = lambda _: job.run.step == 8
        assert job.train(30, at(7, 0, lambda job: flip(job.model[0].weight, bit=20))) == []
        return job

    def work(rank: int) -> None:
        (told,) = Job(tmp_path, cut_short(), 8).train(30)
        assert (told["step"], told["soundStep"], told["evidence"]["tensorIndex"]) == (8, 4, "5")
        with pytest.raises(OSError, match=r"different digests of model\.0\.weight"):
            cut_short(halts=True).run.tensors(8)
        replica_watch.NOTES_SHARE = 1e9
        survivor = cut_short()
        (told,) = Job(tmp_path, None if rank else survivor, 8, needState=[1]).train(30)
        assert (told["step"], told["evidence"]["tensor"]) == (8, "model.0.weight")

    assert ranks(2, work) == [0, 0]


def local_sgd(job: Job, step: int) -> None:
    job.averaged = []
    average([parameter.data for parameter in job.model.parameters() if step % 2 == 0])


def swaps_weights(job: Job, step: int) -> None:
    if job.rank == 0 and step == 30:
        for parameter in job.model.parameters():
            parameter.data.mul_(0.9)


@pytest.mark.parametrize("size", [2, 3])
def test_ranks_that_differ_on_purpose_train_on(tmp_path: Path, size: int) -> None:
    def work(_: int) -> None:
        scripts: list[tuple[int, Callable[[Job, int], Any], int]] = [  # averaged parameters, the script, lines for the user
            (6, lambda *_: None, 0),
            (0, lambda *_: None, 0),
            (4, lambda *_: None, 0),
            (0, local_sgd, 0),
            (6, lambda job, step: step == 12 and job.averaged.clear(), 1),
            (6, lambda job, step: step > 12 and job.rank == 0 and job.model.frozen.data.mul_(0.99), 0),
            (6, swaps_weights, 1),
        ]
        for averaged, script, lines in scripts:
            job = Job(tmp_path, every=8)
            del job.averaged[averaged:]
            assert job.train(30, script) == []
            assert job.run.step == 30
            assert {8, 16, 24} <= set(job.saved)
            assert len(job.sent("tuned")) == (0 if job.rank else lines)

    assert ranks(size, work) == [0] * size


def clamps(job: Job, step: int) -> None:
    if job.rank == 0:
        with torch.no_grad():
            job.model[2].bias.clamp_(max=-0.5 if step > 8 else 10)


def clamps_data(job: Job, step: int) -> None:
    if job.rank == 0 and step > 8:
        job.model[2].bias.data.clamp_(max=-0.5)
    if job.rank == 0 and step > 20:
        job.model[0].weight.data[0, 0] = 0


def adds_unseeded_noise(job: Job, step: int) -> None:
    if job.rank == 0 and step > 8:
        job.model[2].bias.data.add_(random.SystemRandom().random())


def resets_once(job: Job, step: int) -> None:
    if (job.rank, step) == (0, 9):
        torch.nn.init.zeros_(job.model[2].bias)


@pytest.mark.parametrize("size", [2, 3])
def test_a_script_that_changes_a_parameter_on_one_rank_costs_one_rollback_at_most_and_no_blame(tmp_path: Path, size: int) -> None:
    def work(_: int) -> None:
        first = Job(tmp_path, every=8)
        assert first.train(30, clamps) == []
        assert {8, 16, 24} <= set(first.saved)
        for script in (clamps_data, adds_unseeded_noise, resets_once):
            first = Job(tmp_path)
            (found,) = first.train(30, script)
            second = Job(tmp_path, first)
            (confirmed,) = second.train(30, script)
            assert (confirmed["kind"], confirmed["ranks"], second.run.step) == ("difference-confirmed", found["ranks"], 30)

    assert ranks(size, work) == [0] * size


def test_beside_a_clamp_a_flip_is_still_found_and_a_copied_state_is_in_doubt(tmp_path: Path) -> None:
    def work(_: int) -> None:
        flips = at(20, 1, lambda job: flip(job.model[0].weight, bit=21))
        (told,) = Job(tmp_path).train(40, lambda job, step: (clamps(job, step), flips(job, step)))
        assert (told["kind"], told["evidence"]["tensor"]) == ("replicas-differ", "model.0.weight")
        first = Job(tmp_path)
        first.agent.over.side_effect = lambda _: first.run.step == 20
        first.train(30, clamps)
        (told,) = Job(tmp_path, first, 20, needState=[1]).train(30, clamps)
        assert told["kind"] == "state-lost" and "model.2.bias" in told["text"]

    assert ranks(2, work) == [0, 0]


def test_a_bit_that_is_stuck_is_not_taken_for_the_script(tmp_path: Path) -> None:
    def sticks(job: Job) -> None:
        job.model[0].weight.data.view(-1).view(torch.int32)[5] |= 1 << 15

    def work(rank: int) -> None:
        first = Job(tmp_path)
        first.train(30, at(7, 1, lambda job: flip(job.model[0].weight, bit=21)))
        second = Job(tmp_path, first)
        second.model.register_forward_pre_hook(lambda *_: sticks(second) if rank and second.run.step > 4 else None)
        assert [(told["kind"], told["ranks"]) for told in second.train(30)] == [("replicas-differ", [1])]

    assert ranks(2, work) == [0, 0]


def test_final_parameters_must_agree_only_if_nothing_but_a_fault_explains_a_difference(tmp_path: Path) -> None:
    def work(_: int) -> None:
        def loads_best(job: Job) -> None:
            job.model.load_state_dict(job.model.state_dict())

        for script, epilogue, must_agree in ((None, None, True), (clamps, None, False), (None, loads_best, False)):
            job = Job(tmp_path)
            job.run._replicas.last = job.run.leaves = lambda: None  # as in a loop that is left by `break`
            job.train(12, script or (lambda *_: None))
            job.run._replicas.ends_alone()
            if epilogue:
                epilogue(job)
            assert gather(job.run._replicas.must_agree())[0] == must_agree

    assert ranks(2, work) == [0, 0]


def test_ranks_are_compared_with_those_that_hold_the_same_shard(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        replica_watch.SMALL_BYTES = 0
        job = Job(tmp_path)
        job.group = [dist.new_group([0, 2]), dist.new_group([1, 3])][rank % 2]
        (told,) = job.train(60, at(25, 3, lambda job: flip(job.model[0].weight, bit=20)))
        assert told["step"] >= 25
        assert {told["evidence"]["rank"], told["evidence"]["otherRank"]} == {"1", "3"}

    assert ranks(4, work) == [0] * 4


def test_only_tensors_that_are_equal_everywhere_go_into_stripes(tmp_path: Path) -> None:
    def work(rank: int) -> None:
        job, offered = Job(tmp_path, every=6), {}
        del job.averaged[-2:]  # each rank trains its own head
        job.saver.after.side_effect = lambda run, replicas: offered.update({run.step: replicas.replicated(0)})
        assert job.train(7) == []
        assert [step for step, tensors in offered.items() if tensors] == [6]
        assert {name.layer() for name in offered[6] if not name.key} == {"model", "model.0", "model.1"}
        assert offered[6][Name("model.0.weight", "exp_avg")] is job.optimizer.state[job.model[0].weight]["exp_avg"]

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("differing", [None, "0.weight", "1.running_var"])
def test_an_initial_model_is_sent_only_if_it_differs(tmp_path: Path, differing: str | None, monkeypatch: Any) -> None:
    monkeypatch.setattr("muster._in_place.restorer.COMPARED_BYTES_MIN", 0)

    def work(rank: int) -> None:
        job = Job(tmp_path)
        initial = {name: tensor.clone() for name, tensor in job.model.state_dict().items()}
        if differing and rank == 2:
            flip(job.model.state_dict()[differing])
        with mock.patch.object(handover, "give", wraps=handover.give) as give:
            job.run.restore(model=job.model, optimizer=job.optimizer)
        assert all(torch.equal(tensor, initial[name]) for name, tensor in job.model.state_dict().items())
        assert rank or ("model/0.weight" in give.call_args[0][2]) == bool(differing)

    assert ranks(3, work) == [0, 0, 0]
