"""A dataset may seed a worker at its first sample, and note that in a flag. A resumed worker must not be seeded again."""

from __future__ import annotations

from collections.abc import Iterator
from typing import Any

from .._objects.nodes import attributes_of

KEY = "seed flags"  # among the states of a worker's generators
SEEDING = frozenset(("seed", "manual_seed", "seed_everything", "set_seed"))
DEPTH_MAX = 8


class SeedFlags:
    """Made in a loader's worker, before its first sample."""

    def __init__(self, dataset: Any) -> None:
        by_id = {id(each): attributes_of(each) for each in _datasets(dataset, 0) if _seeds(type(each))}
        self._datasets = [(attributes, dict(attributes)) for attributes in by_id.values() if attributes is not None]

    def changed(self) -> dict[int, dict[str, bool]]:
        """The changed flags, by dataset. A flag that has changed with other attributes may stand for an open file, and is left out."""
        flags = {}
        for number, (attributes, first) in enumerate(self._datasets):
            changes = {name: each for name, each in attributes.items() if each is not first.get(name)}
            if changes and all(type(each) is bool for each in changes.values()):
                flags[number] = changes
        return flags

    def load(self, changed: dict[int, dict[str, bool]]) -> None:
        for number, (attributes, _) in enumerate(self._datasets):
            attributes.update(changed.get(number, {}))


def _datasets(dataset: Any, depth: int) -> Iterator[Any]:
    """Yields the dataset, and the datasets within a `Subset` or a `ConcatDataset`."""
    yield dataset
    attributes = (depth < DEPTH_MAX and attributes_of(dataset)) or {}
    several = attributes.get("datasets")
    for inner in (attributes.get("dataset"), *(several if type(several) is list else ())):
        yield from () if inner is None else _datasets(inner, depth + 1)


def _seeds(kind: type) -> bool:
    methods: list[Any] = [vars(base).get("__getitem__") for base in kind.__mro__]
    return any(SEEDING.intersection(each.__code__.co_names) for each in methods if hasattr(each, "__code__"))
