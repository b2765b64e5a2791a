"""An unfused Adam update whose first part is queued before it is known to be wanted.

The GPU cannot skip these kernels, so the update of a few parameters, the *head*, is made undoable by a backup. The GPU works on the
head while the host learns the verdict and prepares the update of the rest. Adam treats each element by itself, so the bits are the same.
"""

from __future__ import annotations

import contextlib
from collections.abc import Callable, Iterator
from typing import Any

import torch

from .._overhead.budget import DEVICE_BYTES_PER_NS
from .._tensors.memory import size_of
from .fused_update import Condition, is_stock_adam, runs_no_script

HEAD_TENSORS_MAX = 4
HOST_NS_PER_TENSOR = 8000  # from the call of `step` to its first kernel
PASSES = 26  # over a parameter's size in memory: 20 of the update, and 6 of the backup
GROUP_SHARE_MAX = 1 / 5  # the backup then needs less memory than the temporaries of the unsplit update


class SplitUpdate:
    """Of one optimizer, with the methods of `FusedUpdate`.

    step: as for `FusedUpdate`
    """

    is_undoable = True

    def __init__(self, optimizer: Any, step: Any) -> None:
        self._optimizer = optimizer
        self._is_known = is_stock_adam(optimizer, step)
        self._planned_for: tuple[list[int], int] | None = None
        self._group = 0  # that has the head
        self._positions: list[int] = []  # of the head in that group, descending
        self._condition: Condition | None = None
        self._narrowed = contextlib.ExitStack()
        self._backup: list[tuple[torch.Tensor, torch.Tensor]] = []

    def is_skippable(self) -> bool:
        """Not if the GPU has finished its work: a wait then costs nothing."""
        optimizer = self._optimizer
        if not (self._is_known and torch.cuda.is_initialized() and all(map(_takes_foreach, optimizer.param_groups))):
            return False
        layout = [len(group["params"]) for group in optimizer.param_groups], len(optimizer.state)
        if layout != self._planned_for:
            self._planned_for, (self._group, self._positions) = layout, _plan(optimizer)
        has_head = bool(self._positions) and all(_is_updated(optimizer, each) for each in self._head())
        return has_head and runs_no_script(optimizer) and not torch.cuda.current_stream().query()

    def _head(self) -> list[torch.Tensor]:
        parameters = self._optimizer.param_groups[self._group]["params"]
        return [parameters[at] for at in self._positions]

    def impose(self, condition: Condition) -> None:
        """The update that follows changes only the head."""
        optimizer, head = self._optimizer, self._head()
        written = [*head, *(value for each in head for value in optimizer.state[each].values() if torch.is_tensor(value))]
        self._backup = [(each, each.detach().clone()) for each in written]
        self._condition = condition
        self._narrowed.enter_context(_with_groups(optimizer, [{**optimizer.param_groups[self._group], "params": head}]))

    def lift(self) -> Condition | None:
        """The update has been queued. Returns the condition, if it had one."""
        condition, self._condition = self._condition, None
        if condition:
            self._narrowed.close()
        return condition

    def undo(self) -> None:
        backup, self._backup = self._backup, []
        with torch.no_grad():
            for tensor, before in backup:
                tensor.copy_(before)

    def finish(self, step: Callable[[], Any]) -> None:
        """The condition has held: updates the other parameters."""
        self._backup = []
        groups = list(self._optimizer.param_groups)
        rest = list(groups[self._group]["params"])
        for at in self._positions:
            del rest[at]
        groups[self._group] = {**groups[self._group], "params": rest}
        with _with_groups(self._optimizer, groups):
            step()


@contextlib.contextmanager
def _with_groups(optimizer: Any, groups: list[dict[str, Any]]) -> Iterator[None]:
    whole, optimizer.param_groups = optimizer.param_groups, groups
    try:
        yield
    finally:
        optimizer.param_groups = whole


def _takes_foreach(group: dict[str, Any]) -> bool:
    is_special = group.get("fused") or group.get("capturable") or group.get("differentiable") or torch.is_tensor(group["lr"])
    return not is_special and group.get("foreach") is not False


def _is_updated(optimizer: Any, parameter: torch.Tensor) -> bool:
    return parameter.grad is not None and bool(optimizer.state.get(parameter))


def _plan(optimizer: Any) -> tuple[int, list[int]]:
    """The largest group, and the positions of its head. PyTorch chooses its kernels for a group as a whole, so a group is split only if
    each part gets the same ones."""
    groups = [group["params"] for group in optimizer.param_groups]
    sizes = [{at: size_of(each) for at, each in enumerate(group) if _is_updated(optimizer, each)} for group in groups]
    largest = max(range(len(groups)), key=lambda at: sum(sizes[at].values()))
    group, updated = groups[largest], sizes[largest]
    if not updated or not all(_is_regular(optimizer, each) for each in group):
        return largest, []
    wanted_bytes = len(updated) * HOST_NS_PER_TENSOR * _bytes_per_ns(group[0].device) / PASSES
    return largest, head_of(updated, min(wanted_bytes, GROUP_SHARE_MAX * sum(updated.values())))


def head_of(sizes: dict[int, int], room: float) -> list[int]:
    """The positions of the largest tensors that fit into so many bytes, descending."""
    head: list[int] = []
    for at in sorted(sizes, key=sizes.__getitem__, reverse=True):
        if len(head) < HEAD_TENSORS_MAX and 0 < sizes[at] <= room:
            head.append(at)
            room -= sizes[at]
    return sorted(head, reverse=True)


def _is_regular(optimizer: Any, parameter: torch.Tensor) -> bool:
    if type(parameter) not in (torch.Tensor, torch.nn.Parameter) or not parameter.is_cuda or parameter.layout != torch.strided:
        return False
    beside = [each for each in (parameter.grad, *optimizer.state.get(parameter, {}).values()) if torch.is_tensor(each) and each.dim()]
    is_dense = parameter.is_contiguous() or parameter.is_contiguous(memory_format=torch.channels_last)
    return is_dense and all(each.layout == torch.strided and _strides(each) == _strides(parameter) for each in beside)


def _strides(tensor: torch.Tensor) -> list[int]:
    return [stride for stride, size in zip(tensor.stride(), tensor.shape) if size > 1]


def _bytes_per_ns(device: torch.device) -> float:
    """Of the GPU's memory, which transfers twice in a cycle. Older releases of PyTorch do not tell."""
    gpu = torch.cuda.get_device_properties(device)
    kilohertz, bits = getattr(gpu, "memory_clock_rate", 0), getattr(gpu, "memory_bus_width", 0)
    return 2 * kilohertz / 1e6 * bits / 8 or DEVICE_BYTES_PER_NS
