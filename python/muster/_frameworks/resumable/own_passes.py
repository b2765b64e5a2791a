"""The passes over a `DataLoader` that the script begins by itself within the loop, without `resumable`."""

from __future__ import annotations

import copy
import functools
import pickle
import sys
from collections.abc import Callable, Iterator, Mapping
from types import FrameType
from typing import Any

import torch
from torch.utils.data import DataLoader

from ..._objects.ownership import PACKAGE, Copied, is_scripts
from ..._position.fetches import fetches
from ..._position.positions import DataPosition
from . import calls


class OwnPasses:
    """Follows a pass that the script keeps, as in `batches = iter(loader)`, and each pass of persistent workers, since such workers carry
    their random number generators from one pass to the next.

    has_loop: whether a wrapped loop is running in a frame
    follows_workers: False if a resume makes all passes over the loaders again

    loaders: by path
    positions, passes: by the path of a loader with persistent workers, its position and how many passes have begun
    """

    def __init__(self, loaders: Mapping[str, Any], has_loop: Callable[[FrameType], bool], follows_workers: bool) -> None:
        self._has_loop = has_loop
        self.loaders = {path: each for path, each in loaders.items() if isinstance(each, DataLoader)}
        self._paths = {id(each): path for path, each in self.loaders.items()}
        persistent = [path for path, each in self.loaders.items() if each.persistent_workers and _is_stock(each)]
        self.passes = dict.fromkeys(persistent if follows_workers else (), 0)
        self.positions = {path: DataPosition() for path in self.passes}
        self.run: Any = None  # once the loop has snapshots

    def iterate(self, plain: Callable[[Any], Iterator[Any]], loader: Any) -> Iterator[Any]:
        """Around `DataLoader.__iter__`."""
        path = self._paths.get(id(loader))
        if path is None:
            return plain(loader)
        if path in self.passes:
            self.passes[path] += 1
            return self(path, self.passes[path], None).open()
        can_follow = not (loader.persistent_workers or hasattr(type(loader), "state_dict"))
        return self(path, 0, None).open() if can_follow and _is_kept(sys._getframe(), self._has_loop) else plain(loader)

    def __call__(self, path: str, number: int, state: Any) -> KeptPass:
        """Also unpickles a pass. A stored state names this object by its path among the script's objects."""
        return KeptPass(self, path, number, state)


class KeptPass(Copied):
    """Takes the place of a loader's iterator. Its copy is its position, from which it continues at its first use."""

    def __init__(self, passes: OwnPasses, path: str, number: int, state: Any) -> None:
        self._passes, self._path, self._number = passes, path, number
        self._batches: Iterator[Any] | None = None
        self._has_failed = False
        self._position, self._own_state = passes.positions.get(path) or DataPosition(), None
        if path not in passes.positions:
            self._own_state = self._position.state(passes.run).value
            self._own_state.load_state_dict(state)
        if state:  # the next step may get a restored batch instead of one that the script has fetched on its way back to the loop
            fetches.discard()

    def open(self) -> KeptPass:
        self._batches = self._position.iterate(_as_stock(self._passes.loaders[self._path]), self._number)
        return self

    def __iter__(self) -> KeptPass:
        return self

    def __next__(self) -> Any:
        batches: Any = self._batches or self.open()._batches
        try:
            return next(batches)
        except StopIteration:
            raise
        except Exception:  # the script may skip a bad batch, after which a loader's iterator continues
            reader = self._position.reader()
            self._has_failed, self._batches = True, iter(reader.read, self) if reader else batches
            raise

    def __len__(self) -> int:
        return len(self._passes.loaders[self._path])

    def __getattr__(self, name: str) -> Any:
        reader = None if name.startswith("__") else self._position.reader()
        if reader is None:
            raise AttributeError(name)
        return getattr(reader.iterator, name)

    def __reduce__(self) -> Any:
        if self._has_failed or self._number != self._passes.passes.get(self._path, 0):
            raise pickle.PicklingError("its position is not known")
        return self._passes, (self._path, self._number, self._own_state and self._own_state.state_dict())

    def __del__(self) -> None:
        if self._own_state:
            self._position.release()


def _is_kept(frame: FrameType, has_loop: Callable[[FrameType], bool]) -> bool:
    """Whether the script's code has asked for the iterator, and may use it in a later step. A function that evaluates does not."""
    while frame.f_back and frame.f_code.co_filename.startswith(PACKAGE) and frame.f_code.co_name in ("iterate", "call"):
        frame = frame.f_back
    while frame.f_back and frame.f_code.co_name == "__iter__" and calls.is_returned(frame):
        frame = frame.f_back
    is_own = is_scripts(frame.f_globals.get("__name__")) and (torch.is_grad_enabled() or has_loop(frame))
    return is_own and not (calls.is_in_loop_head(frame) or calls.is_argument(frame))


def _is_stock(loader: Any) -> bool:
    return type(loader).__iter__ is DataLoader.__iter__


def _as_stock(loader: Any) -> Any:
    """Returns the loader as its `super().__iter__` sees it."""
    if _is_stock(loader):
        return loader
    view = copy.copy(loader)
    object.__setattr__(view, "__class__", _stock_class(type(loader)))  # type: ignore[arg-type]
    return view


@functools.lru_cache(maxsize=None)
def _stock_class(kind: type) -> type:
    class Stock(kind):  # type: ignore[misc, valid-type]
        __iter__ = _Inherited()

    return Stock


class _Inherited:
    """Stands for `DataLoader.__iter__` as it is at the time of each call."""

    def __get__(self, instance: Any, owner: Any = None) -> Any:
        return vars(DataLoader)["__iter__"].__get__(instance, owner)
