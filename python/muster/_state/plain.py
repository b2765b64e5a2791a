"""State in ordinary Python values, such as a framework's counters and its history of logs."""

from __future__ import annotations

import copy
import io
import pickle
from typing import Any, Callable, NoReturn

import torch

from .._tensors.skeleton import leaves
from . import records, validation


class PlainState:
    """Python values as an argument of `run.restore`, without a deep copy in each step.

    Args:
        get: Returns the values, which must be picklable.
        set: Takes them at a recovery, also on surviving ranks.

    Note:
        They are the same on all ranks, unless wrapped in `PerRank`. At each commit Muster copies dicts at every depth,
        lists and sets one level deep, and tensors. Anything else, such as an entry of a list, must be replaced instead
        of changed in place.
    """

    def __init__(self, get: Callable[[], Any], set: Callable[[Any], Any]) -> None:
        self.state_dict = get
        self.load_state_dict = set

    @staticmethod
    def of(owner: Any, *names: str) -> PlainState:
        """Return the state that consists of these attributes of `owner`."""

        def assign(values: dict[str, Any]) -> None:
            for name, value in values.items():
                setattr(owner, name, value)

        return PlainState(lambda: {name: getattr(owner, name) for name in names}, assign)


class ReplacedTuple(PlainState):
    """A named tuple that is replaced whenever a value in it changes, and so is pickled only once. It is stored as a plain tuple."""

    def __init__(self, get: Callable[[], tuple[Any, ...]], set: Callable[[Any], Any]) -> None:
        super().__init__(lambda: tuple(get()), set)
        self._get = get
        self._last: tuple[Any, bytes] = None, b""

    def pickled(self) -> bytes:
        """As `records.dumps(self.state_dict())`."""
        value = self._get()
        if value is not self._last[0]:
            self._last = value, records.dumps(tuple(value))
        return self._last[1]


class PlainCopy:
    """Stands in for a shared `PlainState` with its values at the last commit. A framework that is entered again resets its
    own objects before Muster reads the former state, so that is never read from them."""

    def __init__(self, name: str, plain: PlainState) -> None:
        self._name, self._plain = name, plain
        self.value = _copied(plain.state_dict())
        self._loaded = False

    def refresh(self) -> None:
        self.value = _copied(self._plain.state_dict())

    def state_dict(self) -> dict[str, bytes]:
        """One string of bytes, so that a snapshot neither walks the values nor expects the same tensors in them."""
        try:
            return {"pickled": records.dumps(self.value)}
        except (pickle.PicklingError, TypeError, AttributeError) as error:
            raise validation.StateError(f"`{self._name}` cannot be pickled, so the run stops: {error}") from error

    def load_state_dict(self, state: dict[str, bytes]) -> None:
        self.assign(pickle.loads(state["pickled"]))

    def assign(self, value: Any) -> None:
        self.value, self._loaded = value, True

    def apply(self) -> None:
        """Hands the script what was loaded, if anything."""
        if self._loaded:
            validation.load(self._name, self._plain, _copied(self.value))


def refill(current: Any, value: Any) -> Any:
    """Returns `current` with the content of `value` if both are lists or dicts, else `value`."""
    if current is not value and isinstance(current, list) and type(value) is list:
        current[:] = value
    elif current is not value and isinstance(current, dict) and isinstance(value, dict):
        current.clear()
        current.update(value)
    else:
        return value
    return current


class _BuiltInsPickler(pickle.Pickler):
    def reducer_override(self, value: Any) -> NoReturn:
        raise pickle.PicklingError


def frozen(value: Any) -> Any:
    """Returns what `deep_copy` turns into the present value. Built-in types are pickled, which is many times faster than a copy."""
    out = io.BytesIO()
    try:
        _BuiltInsPickler(out, protocol=4).dump(value)
    except pickle.PicklingError:
        return deep_copy(value)
    return records.Call(pickle.loads, out.getvalue())


def deep_copy(value: Any) -> Any:
    """As `copy.deepcopy`, which refuses compressed sparse tensors and those with a history, such as a loss."""
    refused = [each for _, each in leaves(value) if torch.is_tensor(each) and (not each.is_leaf or each.layout != torch.strided)]
    return copy.deepcopy(value, {id(each): each.detach().clone() for each in refused})


def _copied(value: Any) -> Any:
    if isinstance(value, dict):
        same = value.copy() if type(value) is dict else copy.copy(value)
        for key, inner in value.items():
            if type(inner) not in _SCALARS:
                same[key] = _copied(inner)
        return same
    if type(value) is tuple:
        return value if _SCALARS.issuperset(map(type, value)) else tuple(map(_copied, value))
    if isinstance(value, (list, set)):
        return copy.copy(value)
    return value.detach().clone() if isinstance(value, torch.Tensor) else value


_SCALARS = frozenset((type(None), bool, int, float, str, bytes))
