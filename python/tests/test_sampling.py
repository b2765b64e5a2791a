"""The master compares ten seconds, and names a rank that works 1.5 times as long as another twice in a row."""

import random

import pytest
from muster._agent.sampling import Sampling

WORK, WAIT = 0, 1


def train(seed, step_seconds, waiting_share, seconds):
    """Returns what a rank reports as its work in each ten seconds, and the times of its samples."""
    sampling, draws = Sampling(2, WAIT), random.Random(seed)
    works, times, now, steps = [0.0] * (seconds // 10), [], 0.0, 0.0
    totals = list(works)
    while now + (pause := sampling.pause_seconds()) < seconds:
        now += pause
        steps += pause / step_seconds(now)
        times.append(now)
        sampling.stepped(int(steps), int(step_seconds(now) * 1e9))
        for activity, spent in sampling.spent(WAIT if draws.random() < waiting_share(now) else WORK, pause):
            works[int(now // 10)] += spent * (activity == WORK)
            totals[int(now // 10)] += spent
    return [work / total for work, total in zip(works, totals)], times


def named_after(one, other):
    """The second at which the first of these ranks is named."""
    slow = [mine > 1.5 * theirs for mine, theirs in zip(one, other)]
    return next((10 * (at + 1) for at in range(1, len(slow)) if slow[at - 1] and slow[at]), None)


def test_steady_steps_take_one_sample_a_second_even_if_some_are_slow():
    _, times = train(0, lambda now: 3 if int(now) % 50 == 49 else 1, lambda _: 0.1, 600)
    assert len([each for each in times if each > 60]) < 580


@pytest.mark.parametrize("share", [0.1, 0.2, 0.3, 0.5, 0.6])
def test_no_healthy_rank_is_named_in_hours(share):
    one, other = (train(seed, lambda _: 1, lambda _: share, 7200)[0] for seed in (1, 2))
    assert (named_after(one, other), named_after(other, one)) == (None, None)


@pytest.mark.parametrize("seed", range(10))
def test_a_rank_that_becomes_twice_as_slow_is_named_within_half_a_minute(seed):
    slow, _ = train(seed, lambda now: 1 if now < 300 else 1.9, lambda now: 0.1 if now < 300 else 0.05, 400)
    other, _ = train(seed + 100, lambda now: 1 if now < 300 else 1.9, lambda now: 0.1 if now < 300 else 0.53, 400)
    assert 300 < named_after(slow, other) <= 330


def test_a_straggler_that_leaves_the_step_time_as_it_was_is_named_within_minutes():
    slow, _ = train(0, lambda _: 1, lambda now: 0.5 if now < 300 else 0.05, 900)
    other, _ = train(1, lambda _: 1, lambda _: 0.5, 900)
    assert 300 < named_after(slow, other) <= 500
