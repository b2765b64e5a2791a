"""A stream that seeds itself from the system or the clock is continued in the order of the first time."""

from __future__ import annotations

import importlib
import os
import pickle
import random
import secrets
import tempfile
import time
import types
import uuid
from collections.abc import Callable, Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import numpy
import pytest
import torch
from muster._position.marks import Verdict
from muster._position.orders import orders_of, reorder
from muster._position.positions import DataPosition
from muster._position.reading_wait import ReadingWait
from muster._state import records
from torch.utils.data import DataLoader, IterableDataset, Sampler, get_worker_info

SAMPLES, BATCH, EPOCHS = 48, 4, 2


def sampled(generator: Any) -> list[int]:
    return list(generator.sample(range(SAMPLES), SAMPLES))


def reseeded() -> list[int]:
    random.seed()
    return sampled(random)


def of_torch(seed: Callable[[torch.Generator], Any]) -> list[int]:
    generator = torch.Generator()
    seed(generator)
    return torch.randperm(SAMPLES, generator=generator).tolist()


def clock() -> int:
    return (time.time_ns() + os.getpid()) % 2**32


SHUFFLES: dict[str, Callable[[], Any]] = {
    "Random": lambda: sampled(random.Random()),
    "seed": reseeded,
    "SystemRandom": lambda: sampled(random.SystemRandom()),
    "urandom": lambda: sampled(random.Random(os.urandom(8))),
    "clock": lambda: sampled(random.Random(int((os.getpid() + time.time()) * 1e9))),
    "default_rng": lambda: numpy.random.default_rng().permutation(SAMPLES),
    "default_rng by the clock": lambda: numpy.random.default_rng(clock()).permutation(SAMPLES),
    "RandomState": lambda: numpy.random.RandomState().permutation(SAMPLES),
    "RandomState by the clock": lambda: numpy.random.RandomState(seed=clock()).permutation(SAMPLES),
    "Generator": lambda: of_torch(lambda generator: generator.seed()),
    "Generator by the clock": lambda: of_torch(lambda generator: generator.manual_seed(clock())),
    "for each shard": lambda: (each for shard in range(0, SAMPLES, 8) for each in random.Random(clock()).sample(range(shard, shard + 8), 8)),
    "for each sample": lambda: (number + numpy.random.default_rng().random() for number in range(SAMPLES)),
}


class Stream(IterableDataset):
    def __init__(self, shuffle: str) -> None:
        self.shuffle = shuffle

    def __iter__(self) -> Iterator[float]:
        worker = get_worker_info()
        return (float(each) for each in SHUFFLES[self.shuffle]() if not worker or int(each) % worker.num_workers == worker.id)


class Constructed(IterableDataset):
    def __init__(self, kind: Callable[[list[int]], Any] = list) -> None:
        self.order = kind(sampled(random.Random()))
        self.data = torch.arange(SAMPLES) / 2

    def __iter__(self) -> Iterator[Any]:
        return (self.data[int(each)] for each in self.order)


class Unseeded(Sampler):
    def __init__(self) -> None:
        pass

    def __iter__(self) -> Iterator[int]:
        yield from sampled(random.Random())


class SeededByIndex(torch.utils.data.Dataset):
    def __getitem__(self, index: int) -> float:
        return index + random.Random(index).random()


class Wrapped:
    """Hides a loader and its workers, as WebDataset's does."""

    def __init__(self, loader: DataLoader) -> None:
        self.batches = loader

    def __iter__(self) -> Iterator[Any]:
        yield from self.batches


class Sharded(IterableDataset):
    """Derives its seeds from a state of its own."""

    read = 0

    def __iter__(self) -> Iterator[int]:
        for shard in range(self.read // 8 * 8, SAMPLES, 8):
            for number in random.Random(shard).sample(range(shard, shard + 8), 8)[self.read % 8 :]:
                self.read += 1
                yield number
        self.read = 0

    def state_dict(self) -> dict[str, int]:
        return {"read": self.read}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.read = state["read"]


FORKED: dict[str, Any] = {"multiprocessing_context": "fork"}  # the default up to Python 3.13
LOADERS: dict[str, Callable[[], Any]] = {
    **{name: lambda name=name: DataLoader(Stream(name), BATCH) for name in SHUFFLES},
    "workers": lambda: DataLoader(Stream("clock"), BATCH, num_workers=2, **FORKED),
    "persistent workers": lambda: DataLoader(Stream("Generator"), BATCH, num_workers=2, persistent_workers=True, **FORKED),
    "hidden workers": lambda: Wrapped(DataLoader(Stream("default_rng"), BATCH, num_workers=2, persistent_workers=True, **FORKED)),
    "list of the constructor": lambda: DataLoader(Constructed(), BATCH),
    "array of the constructor": lambda: DataLoader(Constructed(numpy.array), BATCH, num_workers=1, **FORKED),
    "tensor of the constructor": lambda: DataLoader(Constructed(torch.tensor), BATCH),
    "sampler": lambda: DataLoader(SeededByIndex(), BATCH, sampler=Unseeded()),
    "own state": lambda: DataLoader(Sharded(), BATCH),
}


def entered(rank: int = 0, world_size: int = 1) -> Any:
    mocks = {name: mock.Mock(budget=0) for name in ("say", "skipping", "findings")}
    wait, ends = ReadingWait(1, lambda: None, lambda: None), mock.Mock(side_effect=InterruptedError)
    state = {"step": 0, "tail_pending": False, "_in_step": True}
    return types.SimpleNamespace(rank=rank, world_size=world_size, reading_wait=wait, await_remedy=ends, **state, **mocks)


def steps(loader: Any, run: Any, saved: bytes | None = None) -> Iterator[tuple[list[float], bytes]]:
    """Yields each batch, and the position after it."""
    position = DataPosition()
    state = position.state(run).value
    if saved:
        state.load_state_dict(pickle.loads(saved))
    for epoch in range(position.epoch or 0, EPOCHS):
        for batch in position.iterate(loader, epoch):
            run.step += 1
            yield batch.tolist(), records.dumps(state.state_dict())


def assert_continues(make: Callable[[], Any], step: int) -> None:
    """The seeds that are first taken after the position may differ, so the rest of the epoch is compared as a set."""
    batches, states = zip(*steps(make(), entered()))
    end = -(-step // (SAMPLES // BATCH)) * (SAMPLES // BATCH)
    saved = states[step - 1]
    for at in (step, step + 1):  # the second recovery begins at a position that the first has recorded
        run = entered()
        again, later = zip(*steps(make(), run, saved))
        assert sorted(int(each) for batch in again[: end - at] for each in batch) == sorted(int(each) for batch in batches[at:end] for each in batch)
        assert [call.args[0] for call in run.findings.batches.call_args_list] == [Verdict.SAME]
        assert not run.findings.say.called
        batches, saved = batches[:at] + again, later[0]


@pytest.mark.parametrize("step", [5, 15])
@pytest.mark.parametrize("name", LOADERS)
def test_each_sample_is_used_once_in_its_epoch(name: str, step: int) -> None:
    assert_continues(LOADERS[name], step)


@pytest.mark.slow
def test_a_worker_that_is_spawned_replays_its_seeds_too() -> None:
    def make() -> Any:
        return DataLoader(Stream("clock"), BATCH, num_workers=1, multiprocessing_context="spawn", persistent_workers=True)

    batches, states = zip(*steps(make(), entered()))
    assert next(steps(make(), entered(), states[16]))[0] == batches[17]


@pytest.mark.parametrize("hide", [Wrapped, lambda loader: loader], ids=["hidden", "visible"])
def test_a_worker_of_a_fork_server_replays_its_seeds_too(hide: Callable[[DataLoader], Any]) -> None:
    def make() -> Any:
        return hide(DataLoader(Stream("default_rng"), BATCH, num_workers=1, multiprocessing_context="forkserver", persistent_workers=True))

    batches, states = zip(*steps(make(), entered()))
    assert next(steps(make(), entered(), states[4]))[0] == batches[5]


def test_epochs_and_runs_still_get_orders_of_their_own() -> None:
    batches = [batch for _ in range(2) for batch, _ in steps(LOADERS["Random"](), entered())]
    assert len({repr(batches[at : at + SAMPLES // BATCH]) for at in range(0, len(batches), SAMPLES // BATCH)}) == 2 * EPOCHS


def test_secrets_and_names_do_not_repeat(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> None:
    made: list[Any] = []
    (tmp_path / "site-packages").mkdir()
    (tmp_path / "site-packages" / "client.py").write_text("import random\ndef request_id(): return random.Random().random()")
    monkeypatch.syspath_prepend(tmp_path / "site-packages")
    library = importlib.import_module("client")

    def shuffle() -> list[int]:
        monkeypatch.setattr(tempfile, "_name_sequence", None)
        password = "".join(random.SystemRandom().choice("abcdefghijklmnop") for _ in range(16))
        made.extend([secrets.token_hex(), secrets.randbelow(2**60), uuid.uuid4(), os.urandom(8), tempfile.mktemp(), password])
        made.append(library.request_id())
        return sampled(random.Random())

    monkeypatch.setitem(SHUFFLES, "secretive", shuffle)
    assert_continues(lambda: DataLoader(Stream("secretive"), BATCH), 5)
    assert len(set(made)) == len(made) > 0


def test_code_between_two_batches_gets_its_own_seeds() -> None:
    drawn = []
    saved = next(steps(LOADERS["Random"](), entered()))[1]
    for _ in range(2):
        drawn += [random.Random().random() for _ in steps(LOADERS["Random"](), entered(), saved)]
    assert len(set(drawn)) == len(drawn)
    assert numpy.random.RandomState is numpy.random.mtrand.RandomState


@pytest.mark.parametrize("targets", [lambda ids: torch.tensor(ids) / 2, lambda ids: [object() for _ in ids]])
def test_a_list_is_not_parted_from_one_that_was_shuffled_with_it(targets: Callable[[list[int]], Any]) -> None:
    first, second = Constructed(), Constructed()
    first.data, second.data, order = targets(first.order), targets(second.order), list(second.order)
    reorder(DataLoader(second), orders_of(DataLoader(first)))
    assert second.order == order


@pytest.mark.parametrize(("read", "is_refused"), [(3, True), (SAMPLES // BATCH + 1, False)])
def test_a_stream_of_each_rank_takes_another_world_size_only_between_epochs(read: int, is_refused: bool) -> None:
    position = DataPosition()
    state = position.state(entered(0, 2)).value
    for _ in zip(range(read), position.iterate(LOADERS["Random"](), 0)):
        pass
    run = entered()
    resize: Any = DataPosition().state(run).resize
    if is_refused:
        with pytest.raises(InterruptedError):
            resize([state.state_dict()] * 2)
        run.findings.wrong_size.assert_called_once_with(0, 2)
    else:
        assert resize([state.state_dict()] * 2)["borrowed"]


@pytest.mark.parametrize(("make", "text"), [(LOADERS["own state"], "omits others"), (lambda: DataLoader(range(SAMPLES), 5), "used again")])
def test_a_resize_that_is_known_to_repeat_samples_is_a_doubt(make: Callable[[], Any], text: str) -> None:
    earlier = pickle.loads(next(steps(make(), entered()))[1])
    for key in ("own_part", "seeds", "orders"):
        del earlier[key]
    run = entered(0, 2)
    next(steps(make(), run, records.dumps({**earlier, "borrowed": True})))
    assert any(text in call.args[1] for call in run.findings.samples.call_args_list)
