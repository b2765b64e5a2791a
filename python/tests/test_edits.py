"""What an edit of the script, or another number of ranks, means for a saved state."""

import random

import pytest
from muster._frameworks.resumable.dealing import Dealing
from muster._frameworks.resumable.models import Model, order
from muster._objects.edited import new_names
from torch.utils.data import DataLoader, DistributedSampler


def test_models_keep_their_saved_order_when_one_is_added_and_one_renamed():
    saved = [["model", "a", True], ["ema", "a", False]]
    assert order(saved, [Model("teacher", "b", False), Model("ema", "a", False), Model("net", "a", True)]) == [2, 1, 0]


def test_a_rename_is_followed_only_without_a_doubt():
    saved = ["Meter.total", "Meter.count"]
    assert new_names(saved, ["Gauge.total", "Gauge.count", "Other.total"]) == {"Meter": "Gauge"}
    assert new_names(saved, ["Gauge.total", "Gauge.count", "Other.total", "Other.count"]) == {}


class Position:
    def convert(self, *_):
        pass


def train(size, ranks, batch, done, saved, turns):
    """Returns the samples of these turns on all ranks, the turns that are done then, and the saved share."""
    used = []
    for rank in range(ranks):
        loader, dealing = DataLoader(range(size), batch, sampler=DistributedSampler(range(size), ranks, rank)), Dealing(print)
        first = dealing.resumes(0, loader, Position(), done, saved, is_resized=True) if saved else dealing.begins(0, loader) or 0
        batches = list(loader)[first : first + turns]
        dealing.close()
        used += [int(sample) for each in batches for sample in each]
    return used, first + len(batches), dealing.state()[0]


@pytest.mark.parametrize("seed", range(40))
def test_each_sample_is_used_once_through_any_sizes(seed):
    chance = random.Random(seed)
    size, used, done, saved = chance.randrange(200, 300), [], 0, None
    for turns in (chance.randint(1, 3), chance.randint(1, 3), size):
        ranks = chance.randint(1, 5)
        samples, done, saved = train(size, ranks, chance.randint(1, 6), done, saved, turns)
        used += samples
    assert set(used) == set(range(size))
    assert len(used) - size < ranks  # as DistributedSampler pads each epoch
