"""Parameter groups that a script adds to an optimizer during training, as when it unfreezes a backbone. A new process has
to add them before it can load the optimizer's state."""

from __future__ import annotations

import contextlib
import weakref
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch

from .._patching import Patches

KEY = "muster.added_groups"  # in a saved state

_constructed: weakref.WeakKeyDictionary[Any, int] = weakref.WeakKeyDictionary()  # the groups at the first `run.restore`


class AddedGroups:
    """The parameter groups added to the optimizers among the objects of one `run.restore`, or of one wrapped loop.

    is_new: the groups that the optimizers have now count as constructed, whatever an earlier training has added"""

    def __init__(self, objects: Mapping[str, Any], is_new: bool = False) -> None:
        self._optimizers = {name: each for name, each in objects.items() if isinstance(each, torch.optim.Optimizer)}
        self._models = {name: each for name, each in objects.items() if isinstance(each, torch.nn.Module)}
        for optimizer in self._optimizers.values():
            if is_new or optimizer not in _constructed:
                _constructed[optimizer] = len(optimizer.param_groups)

    def _parameters(self) -> dict[str, torch.Tensor]:
        return {f"{name}/{key}": each for name, model in self._models.items() for key, each in model.named_parameters()}

    def layout(self) -> dict[str, dict[int, list[str]]]:
        """By optimizer and position, the names of the parameters in each added group. Empty for most scripts."""
        grown = {name: each for name, each in self._optimizers.items() if len(each.param_groups) > _constructed[each]}
        names = {id(parameter): name for name, parameter in self._parameters().items()} if grown else {}
        added = {name: list(enumerate(each.param_groups))[_constructed[each] :] for name, each in grown.items()}
        return {name: {at: [names.get(id(each), "") for each in group["params"]] for at, group in of} for name, of in added.items()}

    def follow(self, layout: Mapping[str, Mapping[int, list[str]]]) -> None:
        """Gives the optimizers the groups of a saved state. Loading the state sets their hyperparameters, or reports a mismatch."""
        parameters = self._parameters() if layout else {}
        for name, optimizer in self._optimizers.items():
            added = layout.get(name, {})
            truncate(optimizer, max([_constructed[optimizer], *(at + 1 for at in added)]))
            for at in sorted(added):
                if at == len(optimizer.param_groups) and parameters.keys() >= set(added[at]):
                    optimizer.param_groups.append({**optimizer.defaults, "params": [parameters[key] for key in added[at]]})


def truncate(optimizer: torch.optim.Optimizer, count: int) -> None:
    """Removes the groups beyond this number, with their state."""
    for group in optimizer.param_groups[count:]:
        for parameter in group["params"]:
            optimizer.state.pop(parameter, None)
    del optimizer.param_groups[count:]


@contextlib.contextmanager
def repeated() -> Iterator[None]:
    """Encloses hooks that a recovery calls again: they may add a group that the restored optimizer has already."""

    def add(plain: Callable[..., None], optimizer: Any, param_group: dict[str, Any]) -> None:
        given = param_group["params"]
        given = [given] if torch.is_tensor(given) else list(given)
        present = {id(parameter) for group in optimizer.param_groups for parameter in group["params"]}
        if not given or not all(id(each[1] if type(each) is tuple else each) in present for each in given):
            param_group["params"] = given
            plain(optimizer, param_group)

    with Patches() as patches:
        patches.wrap(torch.optim.Optimizer, "add_param_group", add)
        yield
