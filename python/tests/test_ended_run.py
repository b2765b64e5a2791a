"""A worker holds a training that has ended no longer than its script does."""

import copy
import gc
import weakref
from types import SimpleNamespace

import pytest
import torch
from muster._launch.ended_run import EndedRun


class Run:
    held, generation, form, sharded, device = 7, 1, None, False, None

    def __init__(self, optimizer):
        self.state = SimpleNamespace(optimizers=[optimizer])

    def tensors(self, step):
        return {"step": step}


def test_the_state_can_be_saved_until_the_script_deletes_its_optimizer():
    optimizer = torch.optim.SGD([torch.zeros(1, requires_grad=True)], lr=1)
    weight, ended = weakref.ref(optimizer.param_groups[0]["params"][0]), EndedRun(Run(optimizer))
    gc.collect()
    assert ended.tensors(7) == {"step": 7}
    assert copy.deepcopy(vars(optimizer))["_muster_run"] is None

    del optimizer
    gc.collect()
    assert (weight(), ended.held) == (None, 7)
    with pytest.raises(RuntimeError, match="the script has deleted"):
        ended.tensors(7)
