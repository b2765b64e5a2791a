"""The tokens and FLOPs of Trainer's batches on rank 0, which stands for all ranks."""

from __future__ import annotations

import weakref
from typing import Any

import torch

from ..._agent import utilization

_dense: weakref.WeakKeyDictionary[Any, bool] = weakref.WeakKeyDictionary()


def count(trainer: Any, inputs: Any, flops: float) -> None:
    """flops: Trainer's own count for this batch, which like the tokens includes the padding"""
    args, tokens = trainer.args, inputs.get("input_ids") if hasattr(inputs, "get") else None
    if args.process_index or not isinstance(tokens, torch.Tensor) or getattr(args, "parallelism_config", None):
        return  # ranks that split a model or a sequence share their batches
    if trainer not in _dense:
        _dense[trainer] = _is_dense(trainer)
    utilization.RATE.add(tokens.numel() * args.world_size, flops if _dense[trainer] else 0, bool(args.bf16 or args.fp16))


def _is_dense(trainer: Any) -> bool:
    """Trainer counts six FLOPs for each parameter that it sees, which is right only if each of them trains on each token."""
    model = trainer.model
    config = getattr(model, "config", None)
    is_sparse = config is None or getattr(config, "is_encoder_decoder", False) or _has_experts(config)
    fsdp = getattr(trainer.accelerator.state, "fsdp_plugin", None)
    sees_shards = trainer.is_deepspeed_enabled or (fsdp is not None and fsdp.fsdp_version != 2)
    return not (is_sparse or sees_shards or hasattr(config, "vision_config")) and all(each.requires_grad for each in model.parameters())


def _has_experts(config: Any) -> bool:
    """Since transformers 5, each configuration has a private attribute for the implementation of experts."""
    return any("expert" in name and not name.startswith("_") and value for name, value in vars(config).items())
