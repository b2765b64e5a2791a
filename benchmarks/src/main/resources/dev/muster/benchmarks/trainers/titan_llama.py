"""A recipe for torchtitan 0.5: its smallest Llama with more layers, under FSDP2. `my_recipes` has what emulated GPUs need."""

from __future__ import annotations

import copy
import os
from typing import Any

from my_recipes import CausalAttention, provide_assets
from timeline import Timeline
from torchtitan.components.checkpointer import CheckpointManager
from torchtitan_recipes.tests.models.llama3 import llama3_debugmodel

LAYERS = 16


def llama() -> Any:
    provide_assets()
    Timeline()
    config = llama3_debugmodel(seq_len=16, attn_backend="flex")
    layer = config.model.layers[0]
    layer.attention.inner_attention = CausalAttention.Config(sharding_config=layer.attention.inner_attention.sharding_config)
    config.model.layers[:] = [copy.deepcopy(layer) for _ in range(LAYERS)]
    config.training.disable_accelerator_graphs, config.model.local_compile.regions = True, []
    config.training.num_tokens_per_microbatch_per_dp_rank = 16
    config.training.steps = 100_000
    if os.environ.get("SAVE_EVERY"):
        config.checkpointer = CheckpointManager.Config(interval=int(os.environ["SAVE_EVERY"]), keep_latest_k=2, async_mode=os.environ["ASYNC_MODE"])
    return config
