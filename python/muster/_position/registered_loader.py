"""A `DataLoader` that a script passes to `run.restore`. The script iterates it as usual, and a `DataPosition` keeps its place."""

from __future__ import annotations

from collections.abc import Callable, Iterator
from typing import Any

from torch.utils.data import DataLoader, IterableDataset

from .._data.run_view import RunView
from .._patching import LASTING
from .draws import parts_of
from .positions import DataPosition

KEY = "muster.position"  # a state without this key is the loader's own, as earlier releases have saved it

_followed: dict[int, RegisteredLoader] = {}  # by the id of the loader
_copied: dict[int, bool] = {}  # by the id of a registered stream, whether the workers of a loader that is not followed have read it
_patched: set[type] = set()


def can_follow(value: Any) -> bool:
    """Accelerate's loaders only claim the class, and keep their own state."""
    return issubclass(type(value), DataLoader) and "base_dataloader" not in vars(value)


def release() -> None:
    """The training function has ended, and loaders iterate by themselves again."""
    _followed.clear()
    _copied.clear()


def watch_streams(registered: list[Any]) -> None:
    """Notes from now on which datasets among the registered objects are copied into loader workers, unless their loader is followed."""
    followed = {id(attributes.get("dataset")) for each in _followed.values() for _, attributes in parts_of(each.loader)}
    _copied.update({id(each): False for each in registered if issubclass(type(each), IterableDataset) and id(each) not in followed})
    if _copied:
        _intercept(DataLoader)


def is_copied(stream: Any) -> bool:
    return _copied.get(id(stream), False)


class RegisteredLoader:
    """Stands in for the loader among the objects of `run.restore`.

    follows: False without Muster's agent, where nothing is restored
    """

    def __init__(self, loader: Any, run: RunView, follows: bool) -> None:
        self.loader, self._position = loader, DataPosition()
        self._state = self._position.state(run).value
        self._own_state: Any = None  # until the first pass
        self._continues = False
        self.intercepted: type | None = next(kind for kind in type(loader).__mro__ if "__iter__" in vars(kind))
        if follows:
            _intercept(self.intercepted)
            _followed[id(loader)] = self

    def state_dict(self) -> Any:
        position = self._state.state_dict()
        return self._own_state if position is None and self._own_state else {KEY: position}

    def load_state_dict(self, state: Any) -> None:
        if isinstance(state, dict) and KEY in state:
            self._state.load_state_dict(state[KEY])
            self._continues = bool(state[KEY]) and not state[KEY]["ended"]
        else:
            self.loader.load_state_dict(state)
            self._own_state = state

    def iterate(self) -> Iterator[Any]:
        """The first pass after a restore continues the saved pass."""
        epoch, continues, self._continues = self._position.epoch, self._continues, False
        intercepted, self.intercepted = self.intercepted, None
        try:
            return self._position.iterate(self.loader, 0 if epoch is None else epoch + (not continues))
        finally:
            self.intercepted = intercepted


def _intercept(kind: Any) -> None:
    if kind in _patched:
        return
    _patched.add(kind)

    @LASTING.around(kind, "__iter__")
    def iterate(plain: Callable[[Any], Any], loader: Any) -> Any:
        if _copied and loader.num_workers:
            _copied.update(dict.fromkeys(_copied.keys() & {id(attributes.get("dataset")) for _, attributes in parts_of(loader)}, True))
        registered = _followed.get(id(loader))
        return registered.iterate() if registered and registered.intercepted is kind else plain(loader)
