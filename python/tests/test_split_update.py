"""An unfused update in two parts, with the CPU in the GPU's place."""

import contextlib
import copy
from unittest import mock

import muster
import pytest
import torch
from muster._state import split_update
from muster._state.fused_update import Condition
from muster._state.split_update import SplitUpdate, head_of
from muster._state.updates import Updates

pytestmark = pytest.mark.skipif(torch.__version__ < "2.4", reason="Muster does not recognize the optimizers of older releases")


@pytest.fixture
def stream():
    """Of a GPU that has work left."""
    busy = mock.Mock(query=mock.Mock(return_value=False))
    gpu = {"is_initialized": lambda: True, "current_stream": lambda: busy, "get_device_properties": lambda _: object()}
    cuda = mock.Mock(wraps=torch.cuda, **gpu)
    library = mock.Mock(wraps=torch, cuda=cuda, Tensor=torch.Tensor, nn=torch.nn, strided=torch.strided, channels_last=torch.channels_last)
    with mock.patch.object(split_update, "torch", library), mock.patch.object(torch.nn.Parameter, "is_cuda", True):
        yield busy


def adam(kind=torch.optim.AdamW, **options):
    """After its first step, with the gradients of the second."""
    torch.manual_seed(0)
    weights = [torch.nn.Parameter(torch.randn(size)) for size in (3, 5, 40, *[7] * 30)]
    optimizer = kind([{"params": weights[:2], "lr": 0.5}, {"params": weights[2:]}], lr=0.1, **options)
    for _ in range(2):
        optimizer.step()
        for weight in weights[:-1]:
            weight.grad = torch.randn_like(weight)
    return optimizer


def state_of(optimizer):
    saved = optimizer.state_dict()
    states = {at: {key: value.tolist() for key, value in state.items()} for at, state in saved["state"].items()}
    return [weight.tolist() for group in optimizer.param_groups for weight in group["params"]], states, saved["param_groups"]


def can_split(optimizer):
    return SplitUpdate(optimizer, optimizer.step).is_skippable()


@pytest.mark.parametrize("closure", [None, lambda: 7])
@pytest.mark.parametrize("options", [{}, {"amsgrad": True, "maximize": True}, {"kind": torch.optim.Adam, "weight_decay": 0.1}])
@pytest.mark.parametrize(("doubts", "refuses"), [(False, False), (True, False), (True, True), (False, True)])
def test_a_split_update_gives_the_bits_of_a_whole_one_or_leaves_no_trace(stream, closure, options, doubts, refuses):
    optimizer, expected = adam(**options), adam(**options)
    groups, before, seen = optimizer.param_groups, copy.deepcopy(state_of(optimizer)), {}
    if not refuses:
        expected.step()

    def has_skipped():
        seen["changed"] = sum(now != then for now, then in zip(state_of(optimizer)[0], before[0]))
        return doubts

    def conclude():
        seen["is_undone"] = state_of(optimizer) == before
        if refuses:
            raise muster.GroupEnded

    updates = Updates([optimizer], lambda can_undo: Condition(None, has_skipped, conclude) if can_undo else None, mock.Mock())
    with contextlib.suppress(muster.GroupEnded):
        assert optimizer.step(closure) == 7 if closure else optimizer.step() is None
    assert seen == {"changed": 2, "is_undone": doubts}
    assert state_of(optimizer) == state_of(expected)
    assert updates.begun != refuses and optimizer.param_groups is groups


def test_a_dropped_update_changes_neither_part(stream):
    optimizer = adam()
    before = state_of(optimizer)
    updates = Updates([optimizer], lambda _: Condition(None, bool, bool), mock.Mock())
    updates.dropped = True
    optimizer.step()
    assert state_of(optimizer) == before


def test_an_error_in_the_first_part_leaves_the_parameter_groups_whole(stream):
    optimizer = adam()
    groups = optimizer.param_groups
    updates = Updates([optimizer], lambda _: Condition(None, bool, bool), mock.Mock())
    del groups[1]["eps"]
    with pytest.raises(KeyError):
        optimizer.step()
    assert updates.begun and optimizer.param_groups is groups


def test_an_update_is_not_split_if_the_gpu_is_idle_or_the_parts_might_differ_from_the_whole(stream):
    assert can_split(adam())
    assert not can_split(adam(foreach=False))
    assert not can_split(adam(torch.optim.SGD, momentum=0.9))
    assert not can_split(torch.optim.AdamW(adam().param_groups[1]["params"]))
    strided = adam()
    strided.param_groups[1]["params"][9].data = torch.ones(14)[::2]
    assert not can_split(strided)
    stream.query.return_value = True
    assert not can_split(adam())


def test_an_update_is_not_split_in_a_step_in_which_its_head_has_no_gradient(stream):
    optimizer = adam()
    update = SplitUpdate(optimizer, optimizer.step)
    assert update.is_skippable()
    optimizer.param_groups[1]["params"][0].grad = None
    assert not update.is_skippable()


def test_the_head_has_the_largest_tensors_that_fit():
    assert head_of({0: 500, 1: 60, 2: 0, 3: 50, 4: 30}, 100) == [4, 1]
    assert head_of(dict.fromkeys(range(9), 1), 100) == [3, 2, 1, 0]
    assert head_of({0: 500}, 100) == []
