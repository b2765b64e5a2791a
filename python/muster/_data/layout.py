"""How the ranks of a group lie along named axes, which of them use the same samples, and how many."""

from __future__ import annotations

import math
import os
from typing import Any, NamedTuple

VARIABLE = "MUSTER_MESH"  # as `muster run --mesh` has it: dp,tp=2
BATCH_VARIABLE = "MUSTER_BATCH"

# Ranks that differ along one of these axes hold parts of the same model, or of the same sequences. If a mesh
# spells them in another way, `muster run` lists them in the variable.
MODEL_AXES_VARIABLE = "MUSTER_MODEL_AXES"
OF_A_MODEL = {"tp", "tensor", "model", "sp", "sequence", "cp", "context", "pp", "pipe", "pipeline", "stage"}


class Share(NamedTuple):
    """A rank's share of the samples of a step.

    number, copies: which copy of the model the rank belongs to, and how many copies there are
    first: whether it is the first of the ranks of its copy, which all use the same samples
    """

    number: int
    copies: int
    first: bool


class Batch(NamedTuple):
    """The batch of a step, where all copies of the model share it evenly.

    size: samples of all copies together, whatever their number
    micro: samples that a copy computes at once
    accumulation: times that it does so
    """

    size: int
    micro: int
    accumulation: int


# A script may keep them in its state, which is pickled; see _aliases.py.
Share.__module__ = Batch.__module__ = "muster.layout"


def fitting(text: str, copies: int, below: float = math.inf) -> list[int]:
    """Micro-batches in which so many copies of the model can share what `muster run --elastic-batch` has chosen,
    such as 96:8,12; ascending.

    below: larger ones, and that one, do not fit into memory"""
    size, micros = text.split(":")
    each, rest = divmod(int(size), copies)
    return sorted(micro for micro in set(map(int, micros.split(","))) if not rest and not each % micro and micro < below)


def evenly(text: str, copies: int, micro: int | None = None) -> Batch:
    """In micro-batches of one size; default: the largest that fits."""
    size, micros = text.split(":")
    if micro is None:
        micro = max(fitting(text, copies), default=0)
    if not micro:
        raise ValueError(
            f"a batch of {size} cannot be divided among {copies} replicas in micro-batches of {micros};"
            " change --elastic-batch or the number of workers"
        )
    return Batch(int(size), micro, int(size) // copies // micro)


def sizes(text: str, ranks: int) -> dict[str, int]:
    """By axis, slowest first; the one without a size takes what is left."""
    given = dict(side.replace(" ", "").partition("=")[::2] for side in text.split(","))
    fixed = 1
    for size in given.values():
        fixed *= int(size or 1)
    if ranks % fixed:
        raise ValueError(f"{ranks} ranks do not fit the mesh {text}: the world size must be a multiple of {fixed}")
    return {name: int(size or ranks // fixed) for name, size in given.items()}


def share(text: str | None, rank: int, ranks: int) -> Share:
    """Without a layout each rank has a copy of the model."""
    if not text:
        return Share(rank, ranks, True)
    listed = os.environ.get(MODEL_AXES_VARIABLE)
    of_a_model = listed.split(",") if listed else OF_A_MODEL
    index, count, first, rest = 0, 1, True, rank
    for name, size in reversed(sizes(text, ranks).items()):  # the last axis is the fastest
        rest, place = divmod(rest, size)
        if name in of_a_model:
            first = first and place == 0
        else:
            index, count = index + place * count, count * size
    return Share(index, count, first)


def share_of(mesh: Any, rank: int) -> Share:
    """Along a device mesh, or the axes of one that tell copies apart."""
    ranks = mesh.mesh.flatten().tolist()
    return Share(ranks.index(rank), len(ranks), 0 in ranks)
