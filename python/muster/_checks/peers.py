"""Which ranks must hold the same values of each tensor.

Peers are learned, not declared: ranks are peers for a tensor as long as they have the same part of it and have never differed
in it on purpose. This covers DDP, HSDP, tensor, pipeline and expert parallelism, per-rank heads and local SGD alike.
"""

from __future__ import annotations

import functools
from collections.abc import Hashable, Sequence
from typing import TYPE_CHECKING, NamedTuple

from .digests import Name, Piece

if TYPE_CHECKING:  # Python 3.8 cannot evaluate these aliases
    Labels = tuple[int, ...]  # by rank: the lowest of its peers
    Report = dict[Name, "Entry"]  # of one rank


class _Labels(tuple):
    """Hashed once, or each lookup for a tensor would read the labels of all ranks."""

    @functools.cached_property
    def _hashed(self) -> int:
        return hash(tuple(self))

    def __hash__(self) -> int:
        return self._hashed


class Entry(NamedTuple):
    """A rank's report about one tensor.

    writes: how often code has been seen to change the parameter in this group
    """

    layout: str
    digest: int
    elements: int
    size_bytes: int
    moved: bool
    unsteady: bool
    writes: int = 0


class Split(NamedTuple):
    """Peers that hold different values of a tensor.

    sides: the ranks that agree with each other, the largest set first
    unsteady: the ranks on which the tensor has changed outside an update
    synchronized: the parameter has changed on these ranks in the same way before, and they are peers for all of its layer.
        A small parameter of a per-rank layer can agree by chance
    """

    name: Name
    sides: list[list[int]]
    elements: int
    synchronized: bool
    unsteady: list[int]

    def minority(self) -> list[int]:
        """Empty if no side has more than half of the ranks, unless only the smaller side was unsteady."""
        others = sorted(rank for side in self.sides[1:] for rank in side)
        return others if len(self.sides[0]) > len(others) or self.unsteady == others else []


class Peers:
    """The same on all ranks, except for `moved` and `unsteady`.

    moved: the tensors that have changed between two comparisons in which this rank agreed with its peers
    unsteady: the tensors that this rank has seen change outside an update, since the last full comparison
    parted: the parameters in which ranks that hold the same part differ on purpose, each with the last step known to precede the difference
    comparisons: the number of full comparisons so far
    groupings: the distinct labels in which some rank has a peer
    sizes: in bytes, of the tensors that have such labels
    """

    def __init__(self, world_size: int) -> None:
        self.world_size = world_size
        self.labels: dict[Name, Labels] = {}
        self.moved: set[Name] = set()
        self.unsteady: set[Name] = set()
        self.parted: dict[str, int] = {}
        self.comparisons = 0
        self.groupings: list[Labels] = []
        self.sizes: dict[Name, int] = {}
        self._agreed: dict[Piece, int] = {}

    def resized(self, world_size: int) -> Peers:
        """Returns the peers for the next group. Ranks keep their roles only at the same world size."""
        peers = Peers(world_size)
        if world_size == self.world_size:
            peers.labels, peers.comparisons = self.labels, self.comparisons
        elif self.world_size > 1:
            everywhere, alike = {labels for labels in self.groupings if not any(labels)}, _Labels([0] * world_size)
            peers.labels = {name: alike for name, labels in self.labels.items() if labels in everywhere}
        peers.parted = self.parted
        peers.moved = self.moved & peers.labels.keys()
        peers._index(self.sizes)
        return peers

    def _index(self, sizes: dict[Name, int]) -> None:
        shared = {labels: labels for labels in set(self.labels.values()) if len(set(labels)) < len(labels)}
        self.groupings = sorted(shared)
        self.sizes = {name: size for name, size in sizes.items() if self.labels.get(name) in shared}

    def has_replicas(self) -> bool:
        """Whether two ranks hold the same part of some parameter."""
        return any(not name.key for name in self.sizes)

    def of(self, rank: int) -> dict[Name, int]:
        """The tensors for which this rank has a peer, with their positions in `groupings`."""
        positions = {labels: at for at, labels in enumerate(self.groupings) if labels.count(labels[rank]) > 1}
        return {name: positions[labels] for name, labels in self.labels.items() if labels in positions}

    @staticmethod
    def sets(labels: Labels) -> list[int]:
        """The labels that several ranks have."""
        return sorted({label for rank, label in enumerate(labels) if label != rank})

    def agreed_on(self, digests: dict[Piece, int]) -> None:
        """This rank's peers have the same digests."""
        self.moved |= {piece.name for piece, digest in digests.items() if self._agreed.get(piece, digest) != digest}
        self._agreed.update(digests)

    def splits(self, reports: Sequence[Report], roles: Sequence[int]) -> list[Split]:
        """Compares the reports of all ranks.

        roles: by rank, the rank that it had when these peers were learned"""
        found = []
        layers: dict[str, set[Labels]] = {}
        for name, labels in self.labels.items():
            layers.setdefault(name.layer(), set()).add(labels)
        leaders = [(roles[rank], reports[rank]) for rank in set(self._leaders(reports, roles))]
        for name in sorted({name for _, report in leaders for name in report}):
            held = {(self._set_of(name, role, report), report[name].digest) for role, report in leaders if name in report}
            if len(held) == len(dict(held)):
                continue
            sets: dict[Hashable, dict[int, list[int]]] = {}
            for rank, report in enumerate(reports):
                if name in report:
                    sets.setdefault(self._set_of(name, roles[rank], report), {}).setdefault(report[name].digest, []).append(rank)
            for sides in (list(each.values()) for each in sets.values() if len(each) > 1):
                ranks = sorted(rank for side in sides for rank in side)
                unsteady = [rank for rank in ranks if reports[rank][name].unsteady]
                sides.sort(key=unsteady.__eq__)
                sides.sort(key=len, reverse=True)
                moved = any(owner and owner.moved for owner in (reports[rank].get(Name(name.parameter)) for rank in ranks))
                shared = all(len({labels[roles[rank]] for rank in ranks}) == 1 for labels in layers.get(name.layer(), ()))
                synchronized = name in self.labels and moved and shared
                found.append(Split(name, sides, reports[sides[0][0]][name].elements, synchronized, unsteady))
        return found

    def learn(self, reports: Sequence[Report]) -> None:
        """The differences in these reports are intended, so the ranks that have them are peers no longer."""
        leader_of = self._leaders(reports, range(len(reports)))
        leaders = {rank: reports[rank] for rank in sorted(set(leader_of))}
        sizes = {name: entry.size_bytes for report in leaders.values() for name, entry in report.items()}
        self.labels = dict(self.labels)
        expanded: dict[Hashable, Labels] = {}
        for name in sorted(sizes.keys() | self.labels.keys()):  # a parameter comes before its optimizer state
            first: dict[Hashable, int] = {}
            owner = Name(name.parameter)
            shared = {
                rank: first.setdefault((self._set_of(name, rank, report), report[name].digest), rank)
                for rank, report in leaders.items()
                if name in report and (owner in report or owner not in self.labels)
            }
            key = tuple(shared.items())
            if key not in expanded:
                expanded[key] = _Labels(shared.get(leader, rank) for rank, leader in enumerate(leader_of))
            self.labels[name] = expanded[key]
        self._index(sizes)

    def assign(self, labels: Sequence[int], sizes: dict[Name, int]) -> None:
        """All tensors have these labels."""
        self.labels = dict.fromkeys(sizes, _Labels(labels))
        self._index(sizes)

    def _leaders(self, reports: Sequence[Report], roles: Sequence[int]) -> list[int]:
        """By rank, the lowest rank that has the very same report and is a peer for each tensor. That rank represents the others."""
        distinct = set(self.labels.values())
        first: dict[Hashable, int] = {}
        return [first.setdefault((id(report), *(labels[roles[rank]] for labels in distinct)), rank) for rank, report in enumerate(reports)]

    def _set_of(self, name: Name, role: int, report: Report) -> Hashable:
        """Equal on peers. Optimizer state is compared only among the peers of its parameter."""
        known = [self.labels[each][role] for each in (name, Name(name.parameter)) if each in self.labels]
        return (*known, report[name].layout)
