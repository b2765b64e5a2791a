"""Each kind of loader continues after each batch with the same batches and the same random numbers."""

from __future__ import annotations

import pickle
import random
import types
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import datasets
import pytest
import torch
from accelerate import Accelerator
from accelerate.data_loader import prepare_data_loader
from muster._frameworks.tensorboard import purge
from muster._position.marks import Verdict
from muster._position.positions import DataPosition
from muster._position.reading_wait import ReadingWait
from muster._state import records, rng
from tensorboard.backend.event_processing.plugin_event_accumulator import EventAccumulator
from torch.utils.data import DataLoader, Dataset, DistributedSampler, IterableDataset
from torch.utils.tensorboard import SummaryWriter
from torchdata.stateful_dataloader import StatefulDataLoader

SAMPLES, EPOCHS = 11, 3
GENERATORS = rng.Defaults(torch.device("cpu"))
read: list[int] = []


class Augmented(Dataset):
    def __len__(self) -> int:
        return SAMPLES

    def __getitem__(self, index: int) -> torch.Tensor:
        read.append(index)
        return torch.tensor([index, random.random(), torch.rand(()).item()])


class SeedsItsWorker(Augmented):
    is_seeded = False

    def __getitem__(self, index: int) -> torch.Tensor:
        if not self.is_seeded:
            random.seed(torch.utils.data.get_worker_info().id)
            self.is_seeded = True
        return super().__getitem__(index)


class Shuffled(IterableDataset):
    def __iter__(self) -> Iterator[int]:
        return iter(random.sample(range(SAMPLES), SAMPLES))


def examples(shards: list[int]) -> Iterator[dict[str, int]]:
    for shard in shards:
        for number in range(shard, SAMPLES, 2):
            yield {"x": number}


def stream() -> Any:
    return datasets.IterableDataset.from_generator(examples, gen_kwargs={"shards": [0, 1]})


def packed() -> Any:
    table = datasets.Dataset.from_dict({"x": list(range(SAMPLES))}).to_iterable_dataset(2).filter(lambda row: row["x"] != 3)
    return table.map(lambda rows: {"x": rows["x"] + [sum(rows["x"])]}, batched=True, batch_size=3).skip(1).with_format("torch")


def masked(rows: list[dict[str, Any]]) -> torch.Tensor:
    return torch.tensor([float(row["x"]) for row in rows]) + torch.rand(())


def accelerated(loader: DataLoader, **options: Any) -> Any:
    return prepare_data_loader(loader, torch.device("cpu"), put_on_device=True, rng_types=["generator"], **options)


def shard(loader: DataLoader, **options: Any) -> Any:
    return accelerated(loader, num_processes=2, process_index=1, dispatch_batches=False, **options)


SKIPPING: dict[str, Callable[[], Any]] = {
    "shuffled": lambda: DataLoader(Augmented(), 2, shuffle=True),
    "unbatched": lambda: DataLoader(Augmented(), None, shuffle=True),
    "generator": lambda: DataLoader(Augmented(), 2, shuffle=True, generator=torch.Generator().manual_seed(3)),
    "stateful": lambda: StatefulDataLoader(Augmented(), 2, shuffle=True),
    "shard": lambda: shard(DataLoader(Augmented(), 2, shuffle=True)),
    "seedable shard": lambda: shard(DataLoader(Augmented(), 2, shuffle=True), use_seedable_sampler=True),
    "stateful shard": lambda: shard(DataLoader(Augmented(), 2, shuffle=True), use_stateful_dataloader=True),
    "stream": lambda: DataLoader(stream(), 2, collate_fn=masked),
    "packed stream": lambda: DataLoader(packed(), 2, collate_fn=masked),
    "stateful stream": lambda: StatefulDataLoader(stream(), 2, collate_fn=masked),
    "dispatched stream": lambda: accelerated(DataLoader(stream(), 2, collate_fn=masked)),
}
REREADING: dict[str, Callable[[], Any]] = {
    "shuffle buffer": lambda: accelerated(DataLoader(stream().shuffle(seed=1, buffer_size=4), 2, collate_fn=masked)),
    "stateful shuffle buffer": lambda: StatefulDataLoader(stream().shuffle(seed=1, buffer_size=4), 2, collate_fn=masked),
    "no state": lambda: DataLoader(Shuffled(), 2),
    "list": lambda: [torch.tensor(number) for number in range(5)],
}
WITH_WORKERS: dict[str, Callable[[], Any]] = {
    "workers": lambda: DataLoader(Augmented(), 2, shuffle=True, num_workers=2),
    "persistent workers": lambda: DataLoader(Augmented(), 2, shuffle=True, num_workers=2, persistent_workers=True),
    "workers that the dataset seeds": lambda: DataLoader(torch.utils.data.ConcatDataset([SeedsItsWorker()]), 2, shuffle=True, num_workers=2),
    "stateful workers": lambda: StatefulDataLoader(Augmented(), 2, shuffle=True, num_workers=2),
}


def built(make: Callable[[], Any]) -> Any:
    Accelerator(cpu=True)
    torch.manual_seed(1)
    random.seed(1)
    return make()


def entered(rank: int = 0, world_size: int = 1) -> Any:
    said: list[str] = []
    step = {"step": 0, "tail_pending": False, "_in_step": True, "skipping": mock.Mock(budget=0)}
    checks = {"findings": mock.Mock(), "reading_wait": ReadingWait(1, lambda: None, lambda: None)}
    return types.SimpleNamespace(rank=rank, world_size=world_size, said=said, say=said.append, **step, **checks)


def steps(loader: Any, position: DataPosition, run: Any, saved: Any = None) -> Iterator[tuple[Any, Any]]:
    """Yields what each step has used, and the state after it."""
    state = position.state(run).value
    if saved:
        state.load_state_dict(pickle.loads(saved[0]))
        GENERATORS.load_state_dict(saved[1])
    for epoch in range(position.epoch or 0, EPOCHS):
        for batch in position.iterate(loader, epoch):
            run.step += 1
            yield (batch.tolist(), torch.rand(()).item()), (records.dumps(state.state_dict()), GENERATORS.state_dict())


@pytest.mark.parametrize("name", [*SKIPPING, *REREADING, *WITH_WORKERS])
def test_a_new_process_continues_exactly(name: str) -> None:
    make = {**SKIPPING, **REREADING, **WITH_WORKERS}[name]
    loader = built(make)
    expected = [(batch.tolist(), torch.rand(()).item()) for _ in range(EPOCHS) for batch in loader]
    used, states = zip(*steps(built(make), DataPosition(), entered()))
    assert list(used) == expected
    said = []
    for step in (9, 12) if name in WITH_WORKERS else range(1, len(used)):
        run = entered()
        assert [each for each, _ in steps(built(make), DataPosition(), run, states[step - 1])] == expected[step:], step
        said += run.said
        assert verdicts(run) <= {Verdict.SAME} and not run.findings.say.called, step
    assert bool(said) == (name in REREADING)


def verdicts(run: Any) -> set[Verdict]:
    return {call.args[0] for call in run.findings.batches.call_args_list}


FAULTS = {"early": [0, 1, *range(SAMPLES)], "late": list(range(2, SAMPLES)), "order": list(range(SAMPLES))[::-1]}


class Listed(IterableDataset):
    def __init__(self, numbers: Any) -> None:
        self.numbers = list(numbers)

    def __iter__(self) -> Iterator[int]:
        return iter(self.numbers)


class WithState(Listed):
    """slip: by how many samples a loaded state is off"""

    def __init__(self, numbers: Any, slip: int = 0) -> None:
        super().__init__(numbers)
        self.read, self.slip = 0, slip

    def __iter__(self) -> Iterator[int]:
        while self.read < len(self.numbers):
            self.read += 1
            yield self.numbers[self.read - 1]
        self.read = 0

    def state_dict(self) -> dict[str, int]:
        return {"read": self.read}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.read = state["read"] and state["read"] + self.slip


ORDERED: dict[str, Callable[[Any], Any]] = {
    "sampler": lambda numbers: DataLoader(range(SAMPLES), 2, sampler=list(numbers)),
    "stream": lambda numbers: DataLoader(Listed(numbers), 2),
    "stream with workers": lambda numbers: DataLoader(Listed(numbers), 2, num_workers=1),
    "stream with a state": lambda numbers: DataLoader(WithState(numbers), 2),
    "stateful": lambda numbers: StatefulDataLoader(WithState(numbers), 2),
    "dispatched": lambda numbers: accelerated(DataLoader(Listed(numbers), 2)),
}


@pytest.mark.parametrize("fault", FAULTS)
@pytest.mark.parametrize("name", ORDERED)
def test_data_that_is_early_or_late_or_in_another_order_is_found(name: str, fault: str) -> None:
    states = [state for _, state in steps(built(lambda: ORDERED[name](range(SAMPLES))), DataPosition(), entered())]
    run = entered()
    next(steps(built(lambda: ORDERED[name](FAULTS[fault])), DataPosition(), run, states[3]))
    assert verdicts(run) == {Verdict.DIFFERENT}
    assert run.findings.batches.call_args.args[2] == 4 * 2


@pytest.mark.parametrize("slip", [-2, 2])
@pytest.mark.parametrize("kind", [DataLoader, StatefulDataLoader])
def test_a_state_that_leads_elsewhere_is_given_up_for_reading_again(kind: type, slip: int) -> None:
    def make() -> Any:
        return kind(WithState(range(SAMPLES), slip), 2)

    used, states = zip(*steps(built(make), DataPosition(), entered()))
    run = entered()
    assert [each for each, _ in steps(built(make), DataPosition(), run, states[3])] == list(used[4:])
    assert verdicts(run) == {Verdict.SAME} and "read again" in run.findings.say.call_args.args[0]


def test_a_position_of_an_earlier_release_is_continued_without_a_check() -> None:
    used, states = zip(*steps(built(SKIPPING["stream"]), DataPosition(), entered()))
    earlier = {key: value for key, value in pickle.loads(states[3][0]).items() if key not in ("check", "source")}
    run, saved = entered(), (records.dumps(earlier), states[3][1])
    assert [each for each, _ in steps(built(SKIPPING["stream"]), DataPosition(), run, saved)] == list(used[4:])
    assert verdicts(run) == {Verdict.UNKNOWN}


def test_a_recovery_that_gets_slower_with_each_step_is_announced(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr("muster._position.positions.SLOW_NS", 1)
    slow, quick = entered(), entered()
    list(steps(built(REREADING["shuffle buffer"]), DataPosition(), slow))
    list(steps(built(SKIPPING["stateful stream"]), DataPosition(), quick))
    assert "takes longer with each step, because the dataset's state leaves out its shuffle buffer" in slow.findings.say.call_args.args[0]
    assert not quick.findings.say.called


def test_random_numbers_that_are_lost_with_persistent_workers_are_reported() -> None:
    def make() -> Any:
        return StatefulDataLoader(Augmented(), 2, num_workers=1, persistent_workers=True)

    first, second = entered(), entered()
    used, states = zip(*steps(built(make), DataPosition(), first))
    batch, _ = next(steps(built(make), DataPosition(), second, states[2]))[0]
    assert batch != used[3][0]
    assert not first.said and len(second.said) == 1 and "start again" in second.said[0]


def test_skipped_samples_are_not_read() -> None:
    states = [state for _, state in steps(built(SKIPPING["shuffled"]), DataPosition(), entered())]
    read.clear()
    next(steps(built(SKIPPING["shuffled"]), DataPosition(), entered(), states[3]))
    assert len(read) == 2


@pytest.mark.parametrize("name", ["generator", "shard", "dispatched stream"])
def test_the_checkpoint_of_a_framework_is_continued_by_skipping(name: str) -> None:
    def numbers(skip: int) -> list[Any]:
        loader, position = built(SKIPPING[name]), DataPosition()
        position.state(entered())
        batches = [batch for epoch in range(2) for batch in position.iterate(loader, epoch, skip=0 if epoch else skip)]
        return [(batch if batch.dim() == 1 else batch[:, 0]).int().tolist() for batch in batches]

    assert numbers(2) == numbers(0)[2:]


@pytest.mark.parametrize("writes", [False, True])
def test_a_survivor_reads_on_unless_it_has_written_to_a_batch(writes: bool) -> None:
    def make() -> Any:
        return DataLoader(stream().shuffle(seed=1, buffer_size=4), 2, collate_fn=lambda rows: torch.tensor([row["x"] for row in rows]))

    used, states = zip(*steps(built(make), DataPosition(), entered()))
    position, run = DataPosition(), entered()
    loader = built(make)
    position.state(run)
    for _, batch in zip(range(4), position.iterate(loader, 0)):
        run.step += 1
        if writes:
            batch.zero_()
    run = entered()
    assert [each for each, _ in steps(built(make), position, run, states[2])] == list(used[3:])
    assert bool(run.said) == writes


def test_another_world_size_continues_after_the_samples_that_were_used() -> None:
    def loader(rank: int, world_size: int) -> DataLoader:
        return DataLoader(range(24), 2, sampler=DistributedSampler(range(24), world_size, rank))

    used, states = [], []
    for rank in range(2):
        position = DataPosition()
        registered = position.state(entered(rank, 2))
        used += [number for _, batch in zip(range(2), position.iterate(loader(rank, 2), 0)) for number in batch.tolist()]
        states.append(registered.value.state_dict())
    position = DataPosition()
    registered = position.state(entered())
    registered.value.load_state_dict(registered.resize(states))
    assert position.batches(loader(0, 1)) == 4
    assert sorted(used + [number for batch in position.iterate(loader(0, 1), 0) for number in batch.tolist()]) == list(range(24))


def test_tensorboard_shows_each_step_once(tmp_path: Path) -> None:
    for first, last in ((1, 5), (4, 7)):
        with SummaryWriter(str(tmp_path)) as writer:
            if first > 1:
                purge(writer, first)
            for step in range(first, last):
                writer.add_scalar("loss", first, step)
    events = EventAccumulator(str(tmp_path))
    events.Reload()
    shown = [(event.step, event.tensor_proto.float_val[0]) for event in events.Tensors("loss")]
    assert shown == [(1, 1), (2, 1), (3, 1), (4, 4), (5, 4), (6, 4)]
