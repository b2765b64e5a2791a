"""When the ranks of a script that is restarted as a whole save."""

from __future__ import annotations

import pytest
from muster._resume.store_pace import AUTO, SECOND_NS, Figures, Pace, meets

BY_BUDGET = Pace(0.01, AUTO, AUTO, 0)


@pytest.mark.parametrize(("cost_ms", "steps"), [(0, 8), (13, 1), (15, 2), (3000, 256), (60_000, 512)])
def test_snapshots_are_as_frequent_as_the_budget_allows_and_at_most_half_an_hour_apart(cost_ms: int, steps: int) -> None:
    assert BY_BUDGET.every(Figures(cost_ms * 1_000_000, 2 * SECOND_NS)) == steps


def test_failures_and_the_users_intervals_win_over_the_budget() -> None:
    figures = Figures(3 * SECOND_NS, 2 * SECOND_NS, 86_400 * SECOND_NS)
    assert BY_BUDGET._replace(restarts=47).every(figures) == 64
    assert BY_BUDGET._replace(persist_ns=60 * SECOND_NS).every(figures) == 16
    assert BY_BUDGET._replace(memory_every=3).every(figures) == 3


@pytest.mark.parametrize(("trained", "stored", "persists"), [(99, 0, False), (101, 0, True), (500, 101, False), (502, 101, True)])
def test_checkpoints_take_a_tenth_of_the_budget(trained: int, stored: int, persists: bool) -> None:
    figures = Figures(SECOND_NS // 10, SECOND_NS, trained * SECOND_NS, stored * SECOND_NS)
    assert BY_BUDGET.persists(figures) == persists
    assert not BY_BUDGET._replace(persist_ns=0).persists(figures)


def test_ranks_meet_in_few_steps_of_a_long_interval() -> None:
    assert [step - 100 for step in range(100, 201) if meets(step, 100, 100)] == [8, 16, 32, 64, 100]
