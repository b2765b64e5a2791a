"""Whether a saved state fits the objects of a script. A mismatch lies in the script, not in the storage: an older
checkpoint would not fit either."""

from __future__ import annotations

import sys
from collections.abc import Iterable
from typing import Any

import torch

from .._tensors.skeleton import leaves
from .loading import give
from .sharded_optimizer import BY_ELEMENT

# Exit code by which a worker asks never to be started again; as in the Java class RestartBudget.
NEVER_RESTART = 93

# Key under which a saved state lists the classes of its optimizers and schedulers.
CLASSES = "muster.classes"

# The names under which `run.restore` gets the state of a script's own objects. States of earlier releases lack them.
SCRIPT, SCRIPT_LARGE = "muster.script", "muster.script.large"

# Hyperparameters that tell optimizers apart in checkpoints that do not list classes.
_TELLING = {"alpha", "betas", "dampening", "etas", "lambd", "lr_decay", "max_iter", "momentum_decay", "rho"}


class StateError(RuntimeError):
    """The state cannot be saved or restored for this script, and a restart would fail in the same way."""


def mismatch(name: str, problem: str) -> StateError:
    return StateError(
        f"the saved state does not fit `{name}`: {problem}. The run stops and its checkpoints are kept. Undo the change"
        " to the script and resume, or start a new run"
    )


def removed(name: str) -> StateError:
    return StateError(
        f"the saved state has `{name}`, which the script does not pass to run.restore. The run stops and its checkpoints"
        f" are kept. Pass it under that name, or drop it with run.restore({name}=None, ...), and resume"
    )


def overwritten() -> StateError:
    return StateError(
        "the training function wrote to the parameters of a model that outlives it before it called run.restore, which destroyed"
        " the trained values. The run stops and its checkpoints are kept. Initialize the model where it is built, wrap it in DDP"
        " after run.restore, and resume"
    )


def fresh(name: str) -> str:
    return f"`{name}` is not in the saved state and starts fresh"


def warn(line: str) -> None:
    print(line, file=sys.stderr, flush=True)


def class_of(own: Any) -> str | None:
    """Returns the class name of an optimizer or scheduler, since such objects load the state of any other class without complaint."""
    own = getattr(own, "muster_wrapped", own)
    classes = type(own).__mro__
    stock = [each for each in classes if each.__module__.startswith("torch.optim")]
    if not stock or isinstance(own, torch.nn.Module):
        return None
    inner = getattr(own, "optimizer", None)
    if isinstance(own, torch.optim.Optimizer) and isinstance(inner, torch.optim.Optimizer):
        return class_of(inner)  # a wrapper, such as Accelerate's
    abstract = stock[0].__name__ in ("Optimizer", "LRScheduler", "_LRScheduler")
    return (classes if abstract else stock)[0].__name__


def check(name: str, own: Any, saved: Any, saved_class: str | None, models: Iterable[torch.nn.Module] = ()) -> None:
    """Raises for a state that `load_state_dict` would accept and get wrong.

    saved: with tensors, or with their places
    models: the models that name the parameters of an optimizer"""
    own_class = class_of(own)
    if saved_class and own_class and saved_class != own_class:
        raise mismatch(name, f"it was saved by {saved_class}, and the script has {own_class}")
    stand_in, own = own, getattr(own, "muster_wrapped", own)
    if isinstance(own, torch.nn.Module):
        mine = dict(leaves(stand_in.state_dict()))
        for key, tensor in leaves(saved):
            if key in mine and mine[key].dtype != tensor.dtype:
                raise mismatch(name, f"{key[1:]} was saved as {tensor.dtype}, and the script has {mine[key].dtype}")
    elif isinstance(own, torch.optim.Optimizer) and isinstance(saved, dict) and "param_groups" in saved:
        _check_optimizer(name, own, saved, {id(each): key for model in models for key, each in model.named_parameters()})


def check_new(name: str, state: Any, unused: dict[str, Any]) -> None:
    """Where a script may load only some of the saved objects: raises if a new object looks like an unused one, renamed."""
    for other, saved in unused.items():
        if isinstance(state, dict) and isinstance(saved, dict) and state.keys() == saved.keys():
            raise mismatch(name, f"it is not saved, but `{other}` is, which the script does not load")


def _check_optimizer(name: str, own: torch.optim.Optimizer, saved: dict[str, Any], names: dict[int, str]) -> None:
    sizes = [[len(group["params"]) for group in groups] for groups in (saved["param_groups"], own.param_groups)]
    if sizes[0] != sizes[1]:
        raise mismatch(name, f"its parameter groups had {sizes[0]} parameters, and the script's have {sizes[1]}")
    if type(own) not in BY_ELEMENT:
        return
    for theirs, mine in zip(saved["param_groups"], own.param_groups):
        differing = _TELLING & (theirs.keys() ^ mine.keys())
        if differing:
            raise mismatch(name, f"it was saved by another optimizer than {type(own).__name__} (see {sorted(differing)})")
        for index, parameter in zip(theirs["params"], mine["params"]):
            for key, tensor in leaves(saved["state"].get(index, {})):
                if key != "/step" and tensor.shape and tuple(tensor.shape) != tuple(parameter.shape):
                    shapes = f"{tuple(tensor.shape)}, and the parameter has {tuple(parameter.shape)}"
                    raise mismatch(name, f"{key[1:]} of parameter {names.get(id(parameter), index)} has the shape {shapes}")


def load(name: str, own: Any, saved: Any, loader: Any = give) -> None:
    """As `own.load_state_dict(saved)`, with its complaint as a StateError."""
    try:
        loader(own, saved)
    except (RuntimeError, ValueError, LookupError, TypeError, AttributeError, AssertionError) as error:
        if "out of memory" in str(error) or "CUDA error" in str(error):  # an error of the machine
            raise
        raise mismatch(name, f"{type(error).__name__}: {' '.join(str(error).split())[:2000].rstrip('.')}") from error
