"""What `resumable` returns. Both classes offer what the wrapped object does, such as its length."""

from __future__ import annotations

import gc
import sys
from collections.abc import Callable, Iterable, Iterator
from types import CodeType, FrameType
from typing import Any

from ..._objects.ownership import comes_from

_placed: dict[tuple[CodeType, int], bool] = {}  # whether the call at this place is allowed


class _Offers:
    _items: Any

    def __len__(self) -> int:
        return len(self._items)

    def __bool__(self) -> bool:
        return bool(self._items)

    def __getitem__(self, key: Any) -> Any:
        return self._items[key]

    def __contains__(self, value: object) -> bool:
        return value in self._items

    def __getattr__(self, name: str) -> Any:
        return getattr(self._items, name)


class Kept(_Offers):
    """A result that the script has put into a variable. Each loop over it is a wrapped loop.

    begin: returns the iterator for the frame that asks for one"""

    def __init__(self, items: Iterable[Any], begin: Callable[[Iterable[Any], FrameType], Iterator[Any]]) -> None:
        vars(self).update(_items=items, _begin=begin)

    @property  # type: ignore[misc]
    def __class__(self) -> type:
        """A library may treat a `DataLoader` in another way than other objects."""
        return type(self._items)

    def __iter__(self) -> Iterator[Any]:
        return self._begin(self._items, sys._getframe(1))  # type: ignore[no-any-return]

    def __setattr__(self, name: str, value: Any) -> None:
        setattr(self._items, name, value)

    def __reduce_ex__(self, protocol: Any) -> Any:
        return self._items.__reduce_ex__(protocol)

    def __repr__(self) -> str:
        return repr(self._items)


def unwrapped(value: Any) -> Any:
    return value._items if type(value) is Kept else value


def range_in(items: Any) -> range | None:
    """Returns the range that a loop iterates over, also through tqdm."""
    inner = getattr(items, "iterable", None) if comes_from(type(items), "tqdm.") else items
    return inner if isinstance(inner, range) else None


class Items(_Offers):
    """What a loop iterates over. An `enumerate` around it is moved on to the position, and any other wrapper is refused.

    turns: yields the items
    done: returns how many items a resume has skipped
    is_direct: nothing stands between the loop and this object
    """

    def __init__(
        self, items: Iterable[Any], turns: Iterator[Any], caller: FrameType, is_direct: bool, done: Callable[[], int], refuse: Callable[[], None]
    ) -> None:
        self._items, self._turns, self._caller, self._is_direct, self._done = items, turns, caller, is_direct, done
        self._refuse: Callable[[], None] | None = refuse  # dropped at the first item, since it refers to the model
        self._place = caller.f_code, caller.f_lasti
        self._is_counting = False

    def __iter__(self) -> Iterator[Any]:
        """A wrapper such as tqdm may be looped over again in the next epoch."""
        return self if self._refuse else iter(self._items)

    def __next__(self) -> Any:
        if self._is_counting:
            return None
        if not self._refuse:
            return next(self._turns)
        refuse, self._refuse = self._refuse, None
        if self._place not in _placed:
            _placed[self._place] = self._is_direct or self._is_enumerated(sys._getframe(1))
        if not _placed[self._place]:
            refuse()
        item = next(self._turns)
        if self._done() and not self._is_direct:
            self._count_on()
        return item

    def _is_enumerated(self, asking: FrameType) -> bool:
        counters = _iterators_over(self)
        is_direct = asking is self._caller and [type(each) for each in counters] == [enumerate]
        return is_direct and not _iterators_over(counters[0])

    def _count_on(self) -> None:
        """`enumerate` reads its count only once it has an item, so it can be advanced while it waits for this item."""
        self._is_counting = True
        for counter in _iterators_over(self):
            for _ in range(self._done()):
                next(counter)
        self._is_counting = False


def _iterators_over(inner: Any) -> list[Any]:
    holders = gc.get_referrers(inner)
    holders += [outer for each in holders if type(each) is tuple for outer in gc.get_referrers(each)]  # as in `zip`
    return [each for each in holders if hasattr(type(each), "__next__") and not hasattr(each, "gi_frame")]
