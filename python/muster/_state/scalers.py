"""PyTorch's gradient scaler, whose `state_dict` waits for the GPU, and which leaves a part of each step in the optimizer."""

from __future__ import annotations

from collections.abc import Iterable
from typing import Any

import torch

LENT = ("grad_scale", "found_inf")  # the attributes that an optimizer has only while a scaler calls its fused update


def is_scaling(value: Any) -> bool:
    """Whether it is an enabled `GradScaler` without further state."""
    method = getattr(type(value), "state_dict", None)
    return getattr(method, "__module__", None) in ("torch.amp.grad_scaler", "torch.cuda.amp.grad_scaler") and value.is_enabled()


class DeferredState:
    """Is unpickled, and deep-copied, as the `state_dict` that an object has now. The GPU is read only then.

    owner: a scaler, or an object whose only changing state is in one"""

    def __init__(self, owner: Any) -> None:
        self._copy = _copied(owner)

    def __reduce__(self) -> Any:
        return dict, (self._copy.state_dict(),)


def _copied(owner: Any) -> Any:
    """`copy.copy` would read the scale too."""
    same = object.__new__(type(owner))
    for name, value in vars(owner).items():
        vars(same)[name] = value.clone() if type(value) is torch.Tensor else _copied(value) if is_scaling(value) else value
    return same


def abandon_step(objects: Iterable[Any]) -> None:
    """A scaler among them may outlive the group, and would refuse to unscale again."""
    for scaler in (each for each in objects if hasattr(type(each), "unscale_")):
        getattr(scaler, "_per_optimizer_states", {}).clear()


class ScaleAttributes:
    """An optimizer's `grad_scale` and `found_inf` as they are between two updates. If it kept a scaler's, it would divide by
    the scale twice in the next group."""

    def __init__(self, optimizer: Any) -> None:
        self._optimizer = optimizer
        self._own = {name: value for name, value in vars(optimizer).items() if name in LENT}

    def put_back(self) -> None:
        for name in LENT:
            vars(self._optimizer).pop(name, None)
        vars(self._optimizer).update(self._own)
