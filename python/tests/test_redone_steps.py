"""Steps that are redone are compared with their first time."""

import collections
import random
from unittest import mock

import pytest
import torch
from muster._position.fetches import fetches
from muster._position.marks import Seen, Verdict, marks_of
from muster._position.redone_steps import STEPS_KEPT, RedoneSteps
from torch.utils.data import DataLoader, IterableDataset

SAMPLES, RESUMED, FAILED = 40, 4, 8


class Stream(IterableDataset):
    def __init__(self, numbers, noise=0.0):
        self.numbers, self.noise = numbers, noise

    def __iter__(self):
        return ({"x": torch.tensor([number + self.noise]), "label": number, "mask": 1} for number in self.numbers)


@pytest.fixture
def generation(tmp_path):
    """Trains up to a step as a script does that skips the batches before its checkpoint, and returns the findings."""
    fetches.forget()  # other tests have followed a loader without an agent, so no group has ended

    def train(number, data, first=1, last=FAILED, loss=float, training="one", batch=2):
        findings = mock.Mock()
        steps = RedoneSteps(findings, str(tmp_path), (number, 0, 2), training)
        for step, _ in zip(range(1, last + 1), DataLoader(data, batch)):
            if step >= first:
                steps.committed(step, loss(step))
        steps.close()
        return findings

    return train


def verdicts(findings):
    return {call[0][0] for call in findings.batches.call_args_list}


def test_the_same_batches_are_found_to_be_the_same(generation):
    generation(1, Stream(range(SAMPLES)))
    findings = generation(2, Stream(range(SAMPLES)), RESUMED + 1, 12)
    assert verdicts(findings) == {Verdict.SAME} and findings.batches.call_count == FAILED - RESUMED
    assert not findings.loss.called


@pytest.mark.parametrize("numbers", [[0, 1, *range(SAMPLES)], range(2, SAMPLES), random.Random(1).sample(range(SAMPLES), SAMPLES)])
def test_a_position_that_is_early_or_late_or_in_another_order_is_found(generation, numbers):
    generation(1, Stream(range(SAMPLES)))
    findings = generation(2, Stream(numbers), RESUMED + 1)
    findings.batches.assert_called_once_with(Verdict.DIFFERENT, RESUMED, RESUMED * 2 * 2, mock.ANY)


def test_the_same_labels_with_other_inputs_are_taken_as_augmentation(generation):
    generation(1, Stream(range(SAMPLES)))
    findings = generation(2, Stream(range(SAMPLES), noise=0.5), RESUMED + 1, loss=lambda step: 2.0 * step)
    assert verdicts(findings) == {Verdict.AUGMENTED} and not findings.loss.called


@pytest.mark.parametrize(("factor", "is_reported"), [(1.004, False), (1.1, True), (float("nan"), True)])
def test_the_loss_must_agree_within_rounding(generation, factor, is_reported):
    generation(1, Stream(range(SAMPLES)))
    findings = generation(2, Stream(range(SAMPLES)), RESUMED + 1, loss=lambda step: factor * step)
    assert findings.loss.call_count == is_reported


def test_another_training_and_a_new_beginning_are_not_compared(generation):
    generation(1, Stream(range(SAMPLES)))
    assert not generation(2, Stream(range(7, SAMPLES))).method_calls
    assert not generation(3, Stream(range(SAMPLES)), RESUMED + 1, training="two").method_calls


def test_the_file_stays_small_however_far_the_run_has_come(tmp_path):
    steps = RedoneSteps(mock.Mock(), str(tmp_path), (1, 0, 1), "one")
    for step in range(10 * STEPS_KEPT - 3, 10 * STEPS_KEPT + 3):
        steps.committed(step, 1.0)
    steps.close()
    assert (tmp_path / "steps-0").stat().st_size < 1 << 20


def test_an_evaluation_does_not_count_as_a_fetch():
    fetches.watch()
    fetches.forget()
    with torch.no_grad():
        list(DataLoader(range(4)))
    assert not fetches.newest.number


def test_marks_depend_on_the_content_and_not_on_the_container():
    ids = torch.arange(100_000).reshape(10, -1)
    assert marks_of({"a": ids, "b": "text"}) == marks_of(collections.UserDict(b="text", a=ids.clone()))
    assert marks_of(ids) != marks_of(ids + 1) != marks_of(ids.t())
    assert marks_of([float("nan")]) == marks_of([float("nan")])


@pytest.mark.parametrize(
    "odd", [None, object(), torch.empty(0), torch.ones(3, device="meta"), torch.eye(3).to_sparse(), "\udc80", {1: 2, "a": 3}]
)
def test_any_batch_has_marks(odd):
    assert marks_of([odd]) == marks_of([odd]) and marks_of(odd)


def test_two_batches_that_have_changed_places_are_found_although_the_last_is_the_same():
    def seen(numbers):
        result = Seen()
        for number in numbers:
            result = result.after(marks_of([number]), None)
        return result

    assert seen([1, 2, 3]).compare(seen([2, 1, 3]), is_whole=True) is Verdict.DIFFERENT
    assert seen([1, 2, 3]).compare(seen([1, 2, 3]), is_whole=True) is Verdict.SAME
