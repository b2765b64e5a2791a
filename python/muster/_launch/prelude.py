"""Watches the part of a script before training."""

from __future__ import annotations

import gc
import importlib
import importlib.util
import os
import random
import sys
from collections.abc import Callable, Collection, Iterable, Mapping
from typing import Any

import torch

from .._groups import signing
from .._patching import Patches
from .._state.digest import digest
from .._state.rng import Defaults
from .._tensors import garbage_collection
from .rank_reads import RankReads
from .record import Outcome, Place, Tie

SEED = "the random seed"
LOCAL_RANK = "${local_rank}"


class Prelude:
    """Begins with its construction.

    adapted: the packages that have an adapter, and the packages of the adapters
    on_backward: called before each backward pass, by which a script shows that it trains without an adapter
    """

    def __init__(self, place: Place, adapted: Collection[str], on_backward: Callable[[], None]) -> None:
        self.place = place
        self.patches = Patches()
        self.patches.enter_context(garbage_collection.while_loading())
        self._on_backward = on_backward
        self._frozen = False
        self._seed = _seed_generators(place.rank)
        self._argument_ties = _fill_in_local_rank()
        self._reads = RankReads(self.patches, adapted)
        self.patches.wrap(torch.autograd, "backward", self._backward)
        self.patches.wrap(torch.nn.parallel.DistributedDataParallel, "__init__", self._wrap_in_ddp)

    def watch(self, owner: type, names: Iterable[str]) -> None:
        """Watches these attributes, which reveal the rank."""
        self._reads.watch(owner, dict.fromkeys(names, Tie.RANK))

    def reads_world_size(self) -> bool:
        """Whether the script's own code has read the world size."""
        return self._reads.has(Tie.SIZE)

    def end(self, inputs: Mapping[str, Any], ties: Mapping[Tie, str]) -> Outcome:
        """The script is about to train.

        ties: the ties that other watchers have found"""
        self.patches.close()
        seed = torch.initial_seed()
        digests = {SEED: digest(None if seed == self._seed else seed), **{name: digest(value) for name, value in inputs.items()}}
        ties = {**self._argument_ties, **self._reads.ties(), **ties}
        outcome = Outcome(ties, digests, digest(Defaults(torch.device("cpu")).state_dict()))
        self._freeze()
        return outcome

    def _backward(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._on_backward()
        return plain(*arguments, **named)

    def _wrap_in_ddp(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._freeze()
        return plain(*arguments, **named)

    def _freeze(self) -> None:
        """Saves each recovery a garbage collection over the frameworks' objects. It comes before the first DDP, whose
        reducer has to be collected with its group."""
        if not self._frozen:
            self._frozen = True
            gc.collect()
            garbage_collection.keep()


def _fill_in_local_rank() -> dict[Tie, str]:
    """Expands torchrun's macro in the script's arguments. What the script does with the number cannot be watched."""
    if not any(LOCAL_RANK in word for word in sys.argv[1:]):
        return {}
    sys.argv[1:] = [word.replace(LOCAL_RANK, os.environ["LOCAL_RANK"]) for word in sys.argv[1:]]
    return {Tie.RANK: "the script gets its local rank as an argument"}


def _seed_generators(rank: int) -> int:
    """As random as Python's own seeds, and different on each rank, but the same for a rank throughout a run. A replacement
    therefore repeats an unseeded split of the data."""
    seed = int.from_bytes(signing.mac(b"seed", str(rank).encode())[:8], "little") >> 1
    random.seed(seed)
    torch.default_generator.manual_seed(seed)
    if importlib.util.find_spec("numpy"):
        numpy = importlib.import_module("numpy.random")
        numpy.seed([seed >> 32, seed & 0xFFFFFFFF])
        kind, words, *rest = numpy.get_state()
        words[0] |= seed & 0x7FFFFFFF  # no number depends on these bits, but `datasets` takes the word for a seed
        numpy.set_state((kind, words, *rest))
    return seed


def register_fake_backend() -> bool:
    """Registers the backend "fake", whose collectives send nothing. False if this PyTorch lacks it."""
    try:
        importlib.import_module("torch.testing._internal.distributed.fake_pg")
    except ImportError:
        return False
    return True
