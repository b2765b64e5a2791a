"""The loaders of libraries for streams continue after each batch. They are in the set of libraries `streams`."""

import io
import itertools
import sys
import tarfile
import types

import litdata
import pytest
import torch
import webdataset
from muster._position.marks import Verdict
from muster._position.positions import DataPosition
from test_positions import EPOCHS, built, entered, steps, verdicts
from torch.utils.data import DataLoader

SAMPLES = 12


def mosaic():
    """Its datasets of images need torchvision, which is not installed."""
    sys.modules.setdefault("streaming.vision", types.ModuleType("streaming.vision"))
    import streaming

    return streaming


def write_chunks(folder):
    cache = litdata.streaming.Cache(str(folder / "lit"), chunk_size=3)
    for number in range(SAMPLES):
        cache[number] = number
    cache.done()
    cache.merge()


@pytest.fixture(scope="module")
def folder(tmp_path_factory):
    folder = tmp_path_factory.mktemp("streams")
    for shard in range(2):
        with tarfile.open(folder / f"part{shard}.tar", "w") as archive:
            for number in range(shard, SAMPLES, 2):
                entry = tarfile.TarInfo(f"{number}.cls")
                entry.size = len(str(number))
                archive.addfile(entry, io.BytesIO(str(number).encode()))
    write_chunks(folder)
    with mosaic().MDSWriter(out=str(folder / "mds"), columns={"x": "int"}) as writer:
        for number in range(SAMPLES):
            writer.write({"x": number})
    return folder


def number_of(sample):
    return int(sample["cls"])


def shards(folder, **shuffle):
    return webdataset.WebDataset(f"{folder}/part{{0..1}}.tar", shardshuffle=False).shuffle(6, **shuffle).map(number_of)


def chunks(folder, workers):
    return litdata.StreamingDataLoader(litdata.StreamingDataset(str(folder / "lit"), shuffle=True), batch_size=2, num_workers=workers)


def stacked(rows):
    return torch.tensor([row["x"] for row in rows])


def records(folder, workers):
    data = mosaic().StreamingDataset(local=str(folder / "mds"), shuffle=True, batch_size=2)
    forked = {"multiprocessing_context": "fork"} if workers else {}  # any other worker would import torchvision
    return mosaic().StreamingDataLoader(data, batch_size=2, num_workers=workers, collate_fn=stacked, **forked)


LOADERS = {
    "webdataset": lambda folder: DataLoader(shards(folder, seed=1), 2),
    "webloader": lambda folder: webdataset.WebLoader(shards(folder, seed=1), batch_size=2, num_workers=1),
    "litdata": lambda folder: chunks(folder, 0),
    "litdata with workers": lambda folder: chunks(folder, 2),
    "mosaic": lambda folder: records(folder, 0),
    "mosaic with workers": lambda folder: records(folder, 2),
}


@pytest.mark.parametrize("name", LOADERS)
def test_a_new_process_continues_exactly(folder, name):
    def make():
        return LOADERS[name](folder)

    loader = built(make)
    expected = [(batch.tolist(), torch.rand(()).item()) for _ in range(EPOCHS) for batch in loader]
    used, states = zip(*steps(built(make), DataPosition(), entered()))
    assert list(used) == expected
    for step in (1, 4, 6, 9) if "work" in name or "loader" in name else range(1, len(used)):
        run = entered()
        assert [each for each, _ in steps(built(make), DataPosition(), run, states[step - 1])] == expected[step:], step
        assert verdicts(run) <= {Verdict.SAME}, step


@pytest.mark.parametrize("used", [4, 6])
def test_litdata_begins_its_next_epoch_after_a_resumed_one_that_was_not_exhausted(tmp_path, used):
    """Lightning stops at the loader's length, or at `limit_train_batches`."""
    write_chunks(tmp_path)
    loader = chunks(tmp_path, 0)
    expected = [batch.tolist() for _ in range(3) for batch in itertools.islice(loader, used)]
    before, after = DataPosition(), DataPosition()
    state, loader = before.state(entered()).value, chunks(tmp_path, 0)
    first = [batch.tolist() for epoch, count in enumerate((used, 2)) for batch in itertools.islice(before.iterate(loader, epoch), count)]
    after.state(entered()).value.load_state_dict(state.state_dict())
    loader = chunks(tmp_path, 0)
    rest = [batch.tolist() for epoch, count in ((1, used - 2), (2, used)) for batch in itertools.islice(after.iterate(loader, epoch), count)]
    assert first + rest == expected


def resampled(folder):
    return webdataset.WebDataset(f"{folder}/part{{0..1}}.tar", resampled=True, shardshuffle=False).shuffle(6).map(number_of).with_epoch(40)


FROM_THE_CLOCK = {
    "shuffle buffer": lambda folder: DataLoader(shards(folder), 2),
    "workers": lambda folder: webdataset.WebLoader(shards(folder), batch_size=2, num_workers=2),
    "resampled shards": lambda folder: webdataset.WebLoader(resampled(folder), batch_size=2, num_workers=1),
}


@pytest.mark.parametrize("name", FROM_THE_CLOCK)
def test_a_shuffle_that_seeds_itself_from_the_clock_is_repeated(folder, name):
    used, states = zip(*steps(FROM_THE_CLOCK[name](folder), DataPosition(), entered()))
    run = entered()
    again = [batch for (batch, _), _ in steps(FROM_THE_CLOCK[name](folder), DataPosition(), run, states[2])]
    assert again[:3] == [batch for batch, _ in used[3:6]]
    assert verdicts(run) == {Verdict.SAME}
