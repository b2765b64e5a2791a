"""Whether parameters still have their initial values. Those of a model that was built before `muster.elastic` outlive
the training function, and a group that starts again at step 0 must not take them for new."""

from __future__ import annotations

import weakref

import torch

from .._tensors.parts import DTensor

_used: weakref.WeakValueDictionary[int, torch.Tensor] = weakref.WeakValueDictionary()


def lose(parameters: list[torch.Tensor]) -> None:
    """They have been trained, or are about to be overwritten. A DTensor does not outlive its group, and `Module.to`
    refuses one that has a weak reference."""
    _used.update({id(parameter): parameter for parameter in parameters if not isinstance(parameter, DTensor)})


def regain(parameters: list[torch.Tensor]) -> None:
    """They have received the initial values of another rank."""
    for parameter in parameters:
        _used.pop(id(parameter), None)


def are_kept(parameters: list[torch.Tensor]) -> bool:
    return not any(id(parameter) in _used for parameter in parameters)


def lost() -> RuntimeError:
    return RuntimeError(
        "training starts again at step 0, but the model was built before muster.elastic and no longer has its initial"
        " values; this rank exits so that a new process builds it"
    )
