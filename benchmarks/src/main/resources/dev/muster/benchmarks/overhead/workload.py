"""The model that BENCH_MODEL names, with its data. As a program, it downloads and reads what the runs will need."""

from __future__ import annotations

import os
from typing import Any

import torch

MODEL = os.environ["BENCH_MODEL"]
SAVE_EVERY = int(os.environ.get("BENCH_SAVE_EVERY", "0"))
STEPS = 1_000_000  # the observer ends the training
RANKS = 2
BATCH = 32 if MODEL == "mlp" else 2  # of a rank
WIDTH = 2048


class Autoencoder(torch.nn.Module):
    """25 million parameters. It needs no transformers, whose import would lengthen each restart of a loop."""

    def __init__(self) -> None:
        super().__init__()
        self.layers = torch.nn.Sequential(*(layer for _ in range(6) for layer in (torch.nn.Linear(WIDTH, WIDTH), torch.nn.Tanh())))

    def forward(self, inputs: torch.Tensor) -> dict[str, torch.Tensor]:
        return {"loss": (self.layers(inputs) - inputs).square().mean()}


def load() -> tuple[Any, list[dict[str, torch.Tensor]]]:
    """The model and its samples."""
    torch.manual_seed(0)
    if MODEL == "mlp":
        return Autoencoder(), [{"inputs": row} for row in torch.randn(4096, WIDTH)]
    model, tokens = _narrow_llama() if MODEL == "narrow-llama" else _pretrained()
    return model.train(), [{"input_ids": row, "labels": row} for row in tokens]


def _narrow_llama() -> tuple[Any, torch.Tensor]:
    """It has the 291 tensors of Llama 8B."""
    from transformers import LlamaConfig, LlamaForCausalLM

    sizes = {"hidden_size": 64, "intermediate_size": 128, "num_hidden_layers": 32, "num_attention_heads": 2}
    return LlamaForCausalLM(LlamaConfig(vocab_size=256, use_cache=False, **sizes)), (torch.arange(4096)[:, None] + torch.arange(16)) % 256


def _pretrained() -> tuple[Any, torch.Tensor]:
    """It learns Python's language reference."""
    from pydoc_data.topics import topics

    from transformers import AutoModelForCausalLM, AutoTokenizer

    tokens = AutoTokenizer.from_pretrained(MODEL)("".join(topics.values())[:200_000], verbose=False)["input_ids"]
    return AutoModelForCausalLM.from_pretrained(MODEL), torch.tensor(tokens).unfold(0, 64, 64)


def sharded(model: Any) -> Any:
    """Shards a language model in place."""
    from torch.distributed.device_mesh import init_device_mesh
    from torch.distributed.fsdp import fully_shard

    mesh = init_device_mesh("cpu", (RANKS,))
    for layer in (*(model.model.layers if MODEL == "narrow-llama" else model.transformer.h), model):
        fully_shard(layer, mesh=mesh)
    return model


def optimizer(model: torch.nn.Module) -> torch.optim.Optimizer:
    """Trainer's default."""
    return torch.optim.AdamW(model.parameters(), lr=5e-5, weight_decay=0, fused=True)


def batch(samples: list[dict[str, torch.Tensor]], step: int, rank: int) -> dict[str, torch.Tensor]:
    first = (step * RANKS + rank) * BATCH
    return torch.utils.data.default_collate([samples[(first + i) % len(samples)] for i in range(BATCH)])


def update(parallel: Any, optimizer: Any, samples: list[dict[str, torch.Tensor]], step: int, rank: int) -> torch.Tensor:
    """One step of a loop; returns its loss."""
    optimizer.zero_grad()
    loss = parallel(**batch(samples, step, rank))["loss"]
    loss.backward()
    optimizer.step()
    return loss


if __name__ == "__main__":
    for parameter in load()[0].parameters():
        parameter.sum()  # else the first launcher would read the weights from disk, and the second from the page cache
