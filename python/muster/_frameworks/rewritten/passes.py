"""Iterators over data loaders and progress bars that can be pickled. Python pickles `enumerate`, `zip` and `islice` with
the iterators in them, so the position of a `for` statement is a variable like any other."""

from __future__ import annotations

import operator
from collections.abc import Iterator
from typing import Any, Callable

from torch.utils.data import DataLoader, IterableDataset

from ..._patching import LASTING
from ..._position.positions import DataPosition


class Source:
    """A loader that the loop uses.

    passes: how many passes have begun
    """

    def __init__(self, loader: Any) -> None:
        self.loader = loader
        self.position = DataPosition()
        self.passes = 0


class Pass:
    """One iteration over a loader. After a recovery it continues at its source's position.

    number: its place among the passes of its source; None until the pass has begun, and if the loop does not know the loader
    """

    source_of: Callable[[Any], Source | None] = staticmethod(lambda _: None)  # set while the loop runs in a group
    begins: Callable[[Callable[[], Pass]], Iterator[Any]] | None = None  # set while a `Repeater` runs its generator
    is_reading = False  # loaders that are iterated meanwhile are parts of the loader that is being read

    def __init__(self, loader: Any, number: int | None = None, count: int = 0, finished: bool = False) -> None:
        self.loader, self.number, self.count, self.finished = loader, number, count, finished
        self._batches: Iterator[Any] | None = None

    def __iter__(self) -> Pass:
        return self

    def __next__(self) -> Any:
        if self.finished:
            raise StopIteration
        was_reading, Pass.is_reading = Pass.is_reading, True
        try:
            batch = next(self._batches if self._batches is not None else self._open())
        except StopIteration:
            self.finished, self._batches = True, None
            raise
        finally:
            Pass.is_reading = was_reading
        self.count += 1
        return batch

    def open(self) -> Pass:
        Pass.is_reading = True
        try:
            self._open()
        finally:
            Pass.is_reading = False
        return self

    def _open(self) -> Iterator[Any]:
        source = Pass.source_of(self.loader)
        if source is None:
            self._batches = iter(self.loader)
            return self._batches
        is_new = self.number is None
        if self.number is None:
            self.number = source.passes = source.passes + 1
        number = self.number
        begin = next(_KINDS[kind] for kind in type(self.loader).__mro__ if kind in _KINDS)
        self._batches = begin(self.loader, is_new, lambda inner: source.position.iterate(inner, number))
        return self._batches

    def __reduce__(self) -> tuple[Any, ...]:
        source = Pass.source_of(self.loader)
        if not self.finished and (self.count or self.number) and (source is None or source.passes != self.number):
            raise TypeError("its loader was made inside the loop, or is read by another iterator too")
        return Pass, (self.loader, self.number, self.count, self.finished)


# Takes a loader, whether the pass is new, and a function that replaces `iter`.
Begin = Callable[[Any, bool, Callable[[Any], "Iterator[Any]"]], "Iterator[Any]"]
_KINDS: dict[type, Begin] = {}


def follow(kind: Any, begin: Begin | None = None) -> None:
    """Makes `iter` return a `Pass` for loaders of this class.

    begin: for a framework's loader, which starts at the first `next`; PyTorch's starts in `iter`"""
    if kind in _KINDS:
        return
    _KINDS[kind] = begin or (lambda loader, _, iterate: iterate(loader))

    @LASTING.around(kind, "__iter__")
    def iterate(plain: Callable[[Any], Any], loader: Any) -> Any:
        if Pass.is_reading or not (begin or Pass.source_of(loader)):
            return plain(loader)

        def new_pass() -> Pass:
            return Pass(loader) if begin else Pass(loader).open()

        return Pass.begins(new_pass) if Pass.begins else new_pass()


def is_loader(value: Any) -> bool:
    return isinstance(value, (DataLoader, *_KINDS))


class BarPass:
    """One iteration over a progress bar of tqdm, whose own iterator is a generator."""

    def __init__(self, bar: Any, items: Iterator[Any] | None = None, owed: int = 0) -> None:
        self.bar, self.items, self._owed = bar, items, owed

    def __iter__(self) -> BarPass:
        return self

    def __next__(self) -> Any:
        if self.items is None:
            self.items = iter(self.bar.iterable)
        self.bar.update(self._owed)
        try:
            item, self._owed = next(self.items), 1
        except StopIteration:
            self._owed = 0
            self.bar.close()
            raise
        return item

    def __reduce__(self) -> tuple[Any, ...]:
        return BarPass, (self.bar, self.items, self._owed)


def follow_bars(tqdm: Any) -> None:
    LASTING.wrap(tqdm.tqdm, "__iter__", lambda plain, bar: plain(bar) if Pass.is_reading else BarPass(bar))


def new_bar(kind: type, iterable: Any, settings: dict[str, Any]) -> Any:
    """Some bars would call `iter` on an iterable that they are given, which begins another pass."""
    bar = kind(**settings)
    bar.iterable = iterable
    return bar


def reduce_bar(bar: Any) -> tuple[Any, ...]:
    """A disabled bar lacks some attributes."""
    settings = {name: getattr(bar, name) for name in ("desc", "total", "leave", "unit", "disable") if hasattr(bar, name)}
    return new_bar, (type(bar), bar.iterable, {**settings, "initial": bar.n})


def is_spent(items: Any) -> bool:
    """Whether an iterator is known to have no further item."""
    if isinstance(items, BarPass):
        return is_spent(items.items)
    if isinstance(items, Pass):
        is_stream = isinstance(items.loader.dataset, IterableDataset)
        return items.finished or (not is_stream and hasattr(items.loader.batch_sampler, "__len__") and items.count >= len(items.loader))
    if isinstance(items, (enumerate, zip)):
        return any(map(is_spent, items.__reduce__()[1]))
    return type(items).__module__ == "builtins" and operator.length_hint(items, 1) == 0
