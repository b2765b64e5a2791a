"""Which ranks hold the same shard of a state, and what a new member gets from the survivors.

Ranks hold the same shard when their tensors have the same names, shapes and places in the whole, and
begin alike: stages of a pipeline may have the same names for other layers.
"""

from __future__ import annotations

import ctypes
import hashlib
from collections.abc import Callable, Collection
from typing import TYPE_CHECKING, Any, NamedTuple

import torch
import torch.distributed as dist

from .._tensors.coalescing import batches, elements, join_into
from .._tensors.parts import Part
from .._tensors.skeleton import REST
from .._tensors.tensors import as_bytes
from .reductions import sets_agree
from .spread import gather, gather_alike, signed, verified
from .transfer import Route, move, received, routes_to, there

if TYPE_CHECKING:  # Python 3.8 cannot evaluate these
    Found = dict[str, Any]  # what a rank holds, by name: tensors, and parts of some
    Box = tuple[tuple[int, ...], tuple[int, ...]]  # where a part begins, and its shape
    Piece = tuple[str, Box | None]  # of a tensor; None: all that is there
    Asks = dict[int, list[Piece] | None]  # by rank that has them; None: all that it has

LOOKED_AT = 4  # elements of each tensor


class Unlike(Exception):
    """Ranks have whole tensors that others have not: `lonely` tells which."""


class Told(NamedTuple):
    """By each rank, in one round.

    plain: equal on ranks whose whole tensors have the same names, types and shapes
    wants, has: equal for the same parts; has: empty when there is none
    begins: equal on ranks whose tensors begin alike
    """

    plain: bytes
    wants: str
    has: str
    begins: str


class Numbering:
    """Numbers the parts of the state that the ranks of one group hold."""

    def __init__(self) -> None:
        self._numbers: list[int] = []  # empty while parts of one kind differ: they could become equal unnoticed
        self._kind = ""

    def update(self, found: Found) -> list[int]:
        """Called by all ranks: for each, the number of the part that it holds. Confirming the last answer takes one sum."""
        kind, glance = _kind(found), _glance(found)
        if self._numbers and sets_agree(self._numbers, dist.get_rank(), glance, objects=kind != self._kind):
            return self._numbers
        parts = gather((kind, glance))
        numbers = _numbered(parts)
        self._kind, self._numbers = kind, numbers if len(dict(parts)) == len(set(parts)) else []
        return numbers


def _numbered(parts: list[tuple[str, str]]) -> list[int]:
    seen: dict[tuple[str, str], int] = {}
    return [seen.setdefault(part, len(seen)) for part in parts]


def lonely(found: Found) -> set[str]:
    """Called by all ranks: names of whole tensors that this one has and some others have not, as stages of a
    pipeline and experts do.

    ValueError, on all of them: one name stands for several tensors
    """
    plain = _plain(found)
    if len(set(gather(_digest(plain)))) == 1:
        return set()
    told = gather_alike(plain)
    lowest = sorted({id(each): rank for rank, each in reversed(list(enumerate(told)))}.values())
    first: dict[str, int] = {}
    for rank in lowest:
        for name, shape in told[rank].items():
            before = first.setdefault(name, rank)
            if told[before][name] != shape:
                raise ValueError(
                    f"{name} is {told[before][name]} on rank {before} and {shape} on rank {rank}: pass"
                    " the objects of each pipeline stage or expert under different names, such as"
                    ' run.restore(**{f"model{stage}": model, f"optimizer{stage}": optimizer})'
                )
    return set(plain) - set.intersection(*(set(told[rank]) for rank in lowest))


def _plain(found: Found) -> dict[str, tuple[tuple[int, ...], str]]:
    return {
        name: (tuple(value.shape), str(value.dtype))
        for name, value in found.items()
        if not isinstance(value, Part) and not name.startswith(REST)
    }


def _digest(plain: dict[str, tuple[tuple[int, ...], str]]) -> bytes:
    return hashlib.blake2b(repr(sorted(plain.items())).encode(), digest_size=16).digest()


class Striped(NamedTuple):
    """Names of tensors that are equal in all replicas, so that several ranks may send a share of them. A rank may hold
    another part than it wants, and both ends of a transfer must cut a part alike."""

    wanted: Collection[str] = ()
    held: Collection[str] = ()


UNSTRIPED = Striped()


def complete(wanted: Found, held: Found, rest: str, striped: Striped = UNSTRIPED) -> tuple[Found, list[int] | None]:
    """Called by all ranks: each gets what it wants, from its own part or those of others. Also returns what
    `Numbering` would tell then, where that is known.

    wanted: tells which tensors, of which places; they may be written
    held: of the state that is to go on; empty: nothing
    rest: name under which this rank looks for what is no tensor

    Unlike, on all of them: look for what is `lonely` first
    OSError, on all of them: some of it is nowhere
    """
    if held:
        held = {**{name: held[name] for name in _names(held)}, rest: _rest(held)}
    told = [
        Told(*each)
        for each in gather(
            (_digest(_plain(wanted)), _kind(wanted), *((_kind(held), _glance(held)) if held else ("", "")))
        )
    ]
    if len({each.plain for each in told}) > 1:
        raise Unlike
    holders: dict[str, list[int]] = {}
    for rank, each in enumerate(told):
        if each.has:
            holders.setdefault(each.has, []).append(rank)
    if not holders:
        raise OSError("no surviving rank holds any of the state")
    if any(each.wants not in holders for each in told):
        put_together = _orders(wanted, held, holders, [each.wants for each in told])
        return _exchange(put_together, wanted, held, rest), None
    sources = []
    for rank, each in enumerate(told):
        same = holders[each.wants]
        sources.append(rank if rank in same else same[rank % len(same)])
    parts = _numbered([(each.wants, told[source].begins) for each, source in zip(told, sources)])
    orders: list[Asks] = [{} if rank == source else {source: None} for rank, source in enumerate(sources)]

    def replicas_of(source: int) -> list[int]:
        return [rank for rank in holders[told[source].has] if told[rank].begins == told[source].begins]

    return _exchange(orders, wanted, held, rest, striped, replicas_of), parts


def fits(wanted: Found, held: Found) -> bool:
    """Whether a rank holds the very part that it wants, so that `complete` writes to none of its tensors."""
    return _kind(wanted) == _kind(held)


def _orders(wanted: Found, held: Found, holders: dict[str, list[int]], wants: list[str]) -> list[Asks]:
    """Returns what each rank asks of the others, when some want parts that no rank holds in that form.
    Raises OSError on all ranks if a part cannot be assembled."""
    here = dist.get_rank()
    first = bool(held) and holders[_kind(held)][0] == here
    places = gather(_places(held) if first else None)
    problem = ""
    asks: Asks = {}
    if wants[here] in holders:
        same = holders[wants[here]]
        if here not in same:
            asks = {same[here % len(same)]: None}
    else:
        try:
            asks = _assembled(wanted, places)
        except KeyError as nowhere:
            problem = f"no living rank holds all of {nowhere.args[0]}"
    orders = gather((problem, asks))
    problems = [told for told, _ in orders if told]
    if problems:
        raise OSError(problems[0])
    return [asks for _, asks in orders]


@torch.no_grad()
def _exchange(
    orders: list[Asks],
    wanted: Found,
    held: Found,
    rest: str,
    striped: Striped = UNSTRIPED,
    replicas_of: Callable[[int], list[int]] = lambda _: [],
) -> Found:
    """What is no tensor goes between one pair of ranks after the other, in the same order everywhere."""
    here = dist.get_rank()
    others = held.get(rest)
    routes: list[Route] = []
    for to, asks in enumerate(orders):
        for source in sorted(asks):
            if source != to:
                routes += routes_to(to, source, replicas_of(source))
            if here == source == to:
                for own, former in zip(_cut(wanted, asks[source]), _cut(held, asks[source])):
                    own.copy_(former)
            elif here == source:
                _send(held[rest], to)
            elif here == to:
                told = _receive(source)
                others = told if others is None else others

    def chunks_of(route: Route) -> list[list[torch.Tensor]]:
        found, pieces = wanted if here == route.to else held, orders[route.to].get(route.source)
        if pieces is not None:
            return route.chunks(_cut(found, pieces), [])
        names, large = _names(found), striped.wanted if here == route.to else striped.held
        return route.chunks([_own(found[n]) for n in names if n not in large], [_own(found[n]) for n in names if n in large])

    move(routes, chunks_of)
    own = wanted if orders[here] else held
    return {**{name: own[name] for name in _names(own)}, rest: others}


def _own(value: Any) -> torch.Tensor:
    tensor: torch.Tensor = value.tensor if isinstance(value, Part) else value
    return tensor


def _names(found: Found) -> list[str]:
    """In the same order on ranks of the same kind."""
    return sorted(name for name in found if not name.startswith(REST))


def _rest(held: Found) -> torch.Tensor:
    return next(_own(value) for name, value in held.items() if name.startswith(REST))


def _kind(found: Found) -> str:
    """Equal on ranks that hold tensors of the same names, types, shapes and places."""
    hashed = hashlib.blake2b(digest_size=16)
    for name in _names(found):
        value = found[name]
        place = (value.shape, value.offset) if isinstance(value, Part) else None
        hashed.update(repr((name, str(value.dtype), tuple(_own(value).shape), place)).encode())
    return hashed.hexdigest()


def _glance(found: Found) -> str:
    """Equal on ranks whose tensors begin alike."""
    hashed = hashlib.blake2b(digest_size=16)
    tensors = [_own(found[name]).detach() for name in _names(found)]
    begins = [each.reshape(-1)[:LOOKED_AT] for each in tensors if each.is_floating_point()]
    for batch in batches(begins):
        flat = torch.empty(elements(batch), dtype=batch[0].dtype)
        join_into(flat, batch)
        raw = as_bytes(flat)
        hashed.update(ctypes.string_at(raw.data_ptr(), raw.numel()))
    return hashed.hexdigest()


def _places(held: Found) -> dict[str, Box | None]:
    """None: the tensor is whole, and the same wherever it is."""
    return {
        name: (held[name].offset, tuple(held[name].tensor.shape))
        if isinstance(held[name], Part)
        else None
        for name in _names(held)
    }


def _assembled(wanted: Found, places: list[dict[str, Box | None] | None]) -> Asks:
    """Which piece of which rank; KeyError: a tensor that is not there in full."""
    pieces: dict[int, list[Piece]] = {}
    for name in _names(wanted):
        there = {
            place[name]: rank for rank, place in reversed([*enumerate(places)]) if place and name in place
        }
        if not isinstance(wanted[name], Part):
            if None not in there:
                raise KeyError(name)
            pieces.setdefault(there[None], []).append((name, None))
            continue
        own = (wanted[name].offset, tuple(wanted[name].tensor.shape))
        open_elements = wanted[name].tensor.numel()
        for place, rank in there.items():
            common = place and _common(own, place)
            if common:
                pieces.setdefault(rank, []).append((name, common))
                open_elements -= torch.Size(common[1]).numel()
        if open_elements:
            raise KeyError(name)
    return dict(pieces)


def _common(one: Box, other: Box) -> Box | None:
    begins = tuple(map(max, one[0], other[0]))
    ends = [min(a + n, b + m) for a, n, b, m in zip(*one, *other)]
    shape = tuple(end - begin for begin, end in zip(begins, ends))
    return (begins, shape) if all(size > 0 for size in shape) else None


def _cut(found: Found, pieces: list[Piece] | None) -> list[torch.Tensor]:
    """Views."""
    if pieces is None:
        return [_own(found[name]) for name in _names(found)]
    return [_view(found[name], box) for name, box in pieces]


def _view(value: Any, box: Box | None) -> torch.Tensor:
    if box is None:
        return _own(value)
    begins = [at - start for at, start in zip(box[0], value.offset)]
    return _own(value)[tuple(slice(at, at + size) for at, size in zip(begins, box[1]))]


def _send(rest: torch.Tensor, to: int) -> None:
    rest = signed(rest)
    dist.send(torch.tensor([rest.numel()], device=there()), to)
    dist.send(rest.to(there()), to)


def _receive(source: int) -> torch.Tensor:
    """What is no tensor."""
    length = torch.empty(1, dtype=torch.int64, device=there())
    dist.recv(length, source)
    received()
    rest = torch.empty(int(length), dtype=torch.uint8, device=there())
    dist.recv(rest, source)
    received()
    return verified(rest)
