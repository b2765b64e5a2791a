"""A copy of an iterator of `itertools` yields what the iterator would have."""

import io
import itertools
import pickle
import random
from decimal import Decimal
from fractions import Fraction

import pytest
from muster._objects.copies import Writer


def made(dice):
    start, stop, step = dice.randrange(12), dice.choice([None, *range(12)]), dice.randint(1, 3)
    inner = dice.choice([iter(range(dice.randrange(12))), itertools.count(start / 2, step), itertools.repeat("a"), itertools.repeat(None, start)])
    return dice.choice([inner, itertools.islice(inner, start, stop, step)])


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
def test_a_copy_continues_at_the_same_item():
    for seed in range(500):
        dice, out = random.Random(seed), io.BytesIO()
        iterator = made(dice)
        list(itertools.islice(iterator, dice.randrange(8)))
        Writer(out, protocol=4).dump(iterator)
        assert list(itertools.islice(pickle.loads(out.getvalue()), 20)) == list(itertools.islice(iterator, 20)), seed


@pytest.mark.filterwarnings("ignore::DeprecationWarning")
@pytest.mark.parametrize(
    ("start", "step"), [(Fraction(1, 3), 1), (0, Fraction(1, 3)), (Decimal("0.1"), Decimal("0.05")), (float("inf"), 1), (1 << 70, 1), (-3, 1)]
)
def test_a_count_keeps_the_kind_of_its_numbers(start, step):
    count, out = itertools.count(start, step), io.BytesIO()
    next(count)
    Writer(out, protocol=4).dump(count)
    assert repr(list(itertools.islice(pickle.loads(out.getvalue()), 3))) == repr(list(itertools.islice(count, 3)))
