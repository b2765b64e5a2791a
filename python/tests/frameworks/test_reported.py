"""Loaders that public reports show to resume wrongly. Each is resumed twice in a row, in each of its epochs."""

import itertools
import pickle

import datasets
import litdata
import pytest
import torch
import webdataset
from datasets.distributed import split_dataset_by_node
from muster._position.marks import Verdict
from muster._position.positions import DataPosition
from test_positions import EPOCHS, accelerated, built, entered, shard, steps, stream, verdicts
from test_streams import SAMPLES, folder, mosaic, number_of, stacked  # noqa: F401 - the fixture
from torch.utils.data import DataLoader
from torchdata.stateful_dataloader import StatefulDataLoader


def table(shards):
    return datasets.Dataset.from_dict({"x": list(range(2 * SAMPLES))}).to_iterable_dataset(shards)


class CountsAnew:
    """Its state leaves out the batches before the last resume."""

    def __init__(self):
        self.skip = self.count = 0

    def __iter__(self):
        skip, self.skip, self.count = self.skip, 0, 0
        for number in range(skip, SAMPLES // 2):
            self.count += 1
            yield torch.tensor([number])
        self.count = 0

    def state_dict(self):
        return {"count": self.count}

    def load_state_dict(self, state):
        self.skip = state["count"]


class AdvancesItself:
    def __init__(self):
        self._epoch = 0

    def __len__(self):
        return SAMPLES

    def __iter__(self):
        self._epoch += 1
        return iter(torch.randperm(SAMPLES, generator=torch.Generator().manual_seed(self._epoch)).tolist())


def combined(place):
    parts = [litdata.StreamingDataset(str(place / "lit"), shuffle=True, seed=seed) for seed in (1, 2)]
    return litdata.StreamingDataLoader(litdata.CombinedStreamingDataset(parts), batch_size=4)


def repeated(place):
    data = mosaic().StreamingDataset(streams=[mosaic().Stream(local=str(place / "mds"), repeat=1.5)], shuffle=True, batch_size=3)
    return mosaic().StreamingDataLoader(data, batch_size=3, collate_fn=stacked)


def interleaved(_):
    mixed = datasets.interleave_datasets([table(2), table(2).skip(9)], probabilities=[0.5, 0.5], seed=1)
    return StatefulDataLoader(mixed.take(SAMPLES), 2, collate_fn=stacked)


def shuffled_by_epoch(place):
    stages = webdataset.tarfile_to_samples(), webdataset.detshuffle(6, seed=1), webdataset.map(number_of)
    return DataLoader(webdataset.DataPipeline(webdataset.SimpleShardList(f"{place}/part{{0..1}}.tar"), *stages), 2)


REPORTED = {
    "accelerate#2016": lambda _: shard(DataLoader(range(2 * SAMPLES), 2, shuffle=True, generator=torch.Generator().manual_seed(1))),
    "accelerate#4238": lambda _: shard(DataLoader(range(2 * SAMPLES), 2, shuffle=True), use_stateful_dataloader=True),
    "datasets#7538": lambda _: StatefulDataLoader(split_dataset_by_node(table(4).with_format("torch"), 0, 2), 2, collate_fn=stacked),
    "datasets#8295": lambda _: StatefulDataLoader(table(2), 4, collate_fn=stacked),
    "transformers#26413": lambda _: accelerated(DataLoader(stream(), 2, collate_fn=stacked)),
    "torchdata#1437": lambda _: StatefulDataLoader(range(SAMPLES), 2, shuffle=True),
    "KempnerForge#57": lambda _: CountsAnew(),
    "lerobot#3769": lambda _: DataLoader(range(SAMPLES), 2, sampler=AdvancesItself()),
    "litData#694": combined,
    "streaming#869": repeated,
    "interleaved": interleaved,
    "datasets#8145": lambda _: StatefulDataLoader(table(1).map(lambda row: {"x": row["x"] + 1}), 4, collate_fn=stacked),
    "webdataset#299": shuffled_by_epoch,
}


@pytest.mark.parametrize("report", REPORTED)
def test_two_resumes_in_a_row_continue_exactly(folder, report):  # noqa: F811
    def make():
        return REPORTED[report](folder)

    loader = built(make)
    expected = [(batch.tolist(), torch.rand(()).item()) for _ in range(EPOCHS) for batch in loader]
    used, states = zip(*steps(built(make), DataPosition(), entered()))
    assert list(used) == expected
    for step in (2, 4, 6, 9, 13):
        first, second = entered(), entered()
        used, later = zip(*itertools.islice(steps(built(make), DataPosition(), first, states[step - 1]), 2))
        rest = [each for each, _ in steps(built(make), DataPosition(), second, later[-1])]
        assert [*used, *rest] == expected[step:], (step, pickle.loads(later[-1][0])["batches"])
        assert verdicts(first) | verdicts(second) <= {Verdict.SAME}, step


def test_shards_that_are_resampled_without_a_seed_continue_exactly(folder):  # noqa: F811
    """webdataset#158"""

    def make():
        data = webdataset.WebDataset(f"{folder}/part{{0..1}}.tar", resampled=True, shardshuffle=False).map(number_of)
        return DataLoader(data.with_epoch(40 * SAMPLES), 2)

    used, states = zip(*itertools.islice(steps(built(make), DataPosition(), entered()), 240))
    run = entered()
    assert tuple(each for each, _ in itertools.islice(steps(built(make), DataPosition(), run, states[199]), 40)) == used[200:]
    assert verdicts(run) == {Verdict.SAME}
