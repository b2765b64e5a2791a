"""torchtitan's smallest Llama under FSDP2, with data that is made here, and without the kernels that emulated GPUs lack."""

import json
import os
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from tokenizers import Tokenizer, models, pre_tokenizers
from torchtitan.components.checkpointer import CheckpointManager
from torchtitan.models.common.attention.attention import InnerAttention
from torchtitan_recipes.tests.models.llama3 import llama3_debugmodel


class CausalAttention(InnerAttention):
    @dataclass(kw_only=True, slots=True)
    class Config(InnerAttention.Config):
        pass

    def __init__(self, config: Config) -> None:
        super().__init__()

    def forward(self, q_THK: torch.Tensor, k_THK: torch.Tensor, v_THV: torch.Tensor, **_: Any) -> torch.Tensor:
        query, key, value = (each.transpose(0, 1) for each in (q_THK, k_THK, v_THV))
        return torch.nn.functional.scaled_dot_product_attention(query, key, value, is_causal=True).transpose(0, 1)


def provide(name: str, text: str) -> None:
    file = Path("tests/assets", name)
    file.parent.mkdir(parents=True, exist_ok=True)
    if not file.exists():
        own = file.with_suffix("." + os.environ["RANK"])
        own.write_text(text)
        own.replace(file)


def provide_assets() -> None:
    tokenizer = Tokenizer(models.WordLevel({word: number for number, word in enumerate(["<s>", "</s>", *map(str, range(97))])}, "0"))
    tokenizer.pre_tokenizer = pre_tokenizers.Whitespace()
    provide("tokenizer/tokenizer.json", tokenizer.to_str())
    provide("tokenizer/tokenizer_config.json", json.dumps({"bos_token": "<s>", "eos_token": "</s>"}))
    provide("c4_test/data.json", "\n".join(json.dumps({"text": " ".join(str(row * n % 97) for n in range(20))}) for row in range(90)))


def llama() -> Any:
    provide_assets()
    config = llama3_debugmodel(seq_len=16, attn_backend="flex")
    del config.model.layers[1:]
    attention = config.model.layers[0].attention
    attention.inner_attention = CausalAttention.Config(sharding_config=attention.inner_attention.sharding_config)
    if hasattr(config.training, "disable_cuda_graphs"):  # torchtitan 0.4
        config.training.disable_cuda_graphs, config.model.local_compile_regions = True, []
        config.training.mixed_precision_param = "float32"
    else:
        config.training.disable_accelerator_graphs, config.model.local_compile.regions = True, []
    config.training.num_tokens_per_microbatch_per_dp_rank = 32
    config.training.steps = 12
    config.debug.seed = 1
    config.checkpointer = CheckpointManager.Config(interval=3, keep_latest_k=2)
    return config
