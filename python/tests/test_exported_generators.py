"""The states of the GPUs' generators in a framework's checkpoint that `muster checkpoints export` has written."""

from __future__ import annotations

import pickle
from pathlib import Path

import pytest
import torch
from muster._leaving import in_place
from muster._state import rng, shared_generators

pytest.importorskip("numpy.random")


def recorded(rank: int, gpus: int, monkeypatch: pytest.MonkeyPatch) -> bytes:
    monkeypatch.setattr(torch.cuda, "device_count", lambda: gpus)
    monkeypatch.setattr(torch.cuda, "get_rng_state", lambda _: torch.tensor([rank], dtype=torch.uint8))
    return rng.Defaults(torch.device("cuda", rank % gpus)).pickled()


@pytest.mark.parametrize(("ranks", "gpus"), [(8, 4), (2, 1), (2, 8), (16, 16)])
def test_each_gpu_of_a_node_gets_the_state_of_the_rank(ranks: int, gpus: int, tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    random = [pickle.loads(recorded(rank, gpus, monkeypatch)) for rank in range(ranks)]
    in_place._of_trainer({"model": {}, "trainer": {"state": {}}}, random, tmp_path)
    in_place._of_accelerate({}, random, tmp_path, 1)
    for file, key in (("rng_state_1.pth", "cuda"), ("random_states_1.pkl", "torch_cuda_manual_seed")):
        assert [each.item() for each in torch.load(tmp_path / file, weights_only=False)[key]] == [1] * gpus


def test_the_number_of_gpus_is_not_taken_for_a_generator(monkeypatch: pytest.MonkeyPatch) -> None:
    assert set(shared_generators._digests(recorded(0, 4, monkeypatch))) == {"python", "numpy", "torch", "cuda"}
