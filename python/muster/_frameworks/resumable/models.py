"""A snapshot names a loop's models by their order, which an added or renamed variable must not change. Only `describe` is impure."""

from __future__ import annotations

import hashlib
from collections.abc import Sequence
from typing import Any, NamedTuple

import torch

from .found import Found


class Model(NamedTuple):
    """It is stored as a list, from which `muster checkpoints export` takes the path.

    path: how the loop's variables lead to the model
    structure: digest of the names and shapes of its parameters
    is_trained: an optimizer has some of its parameters
    """

    path: str
    structure: str
    is_trained: bool


def describe(found: Found) -> list[Model]:
    trained = {id(each) for optimizer in found.optimizers for group in optimizer.param_groups for each in group["params"]}
    return [Model(found.paths[id(each)], _structure(each), any(id(one) in trained for one in each.parameters())) for each in found.models]


def _structure(model: torch.nn.Module) -> str:
    named = [(name, None if torch.nn.parameter.is_lazy(each) else each.shape) for name, each in model.named_parameters()]
    return hashlib.sha256(repr(named).encode()).hexdigest()[:16]


def order(saved: Sequence[Sequence[Any]], now: Sequence[Model]) -> list[int]:
    """Returns the positions of the models in the order of the saved ones, and then the positions of new models."""
    left, matched = list(range(len(now))), {}
    formers = [Model(*each[: len(Model._fields)]) for each in saved]
    for same in ("path", "structure", "is_trained"):
        for at, former in enumerate(formers):
            candidates = [each for each in left if getattr(now[each], same) == getattr(former, same)]
            if candidates and at not in matched:
                matched[at] = candidates[0]
                left.remove(candidates[0])
    return [*(matched[at] for at in sorted(matched)), *left]
