"""The shape of a transformer, read off its modules, in any implementation."""

from __future__ import annotations

from typing import Any

import torch

HEADS = ("num_heads", "n_head", "n_heads", "num_attention_heads", "nhead", "heads")
KEY_HEADS = ("num_key_value_heads", "num_kv_heads", "n_kv_head", "n_kv_heads")


def size(module: torch.nn.Module) -> int:
    """Parameters of it, those that modules share once."""
    return sum(parameter.numel() for parameter in module.parameters())


def attribute(module: torch.nn.Module, names: tuple[str, ...]) -> int:
    """The first that one of its parts has; 0: none does."""
    for part in module.modules():
        for name in names:
            value = getattr(part, name, None)
            if isinstance(value, int) and value > 0:
                return value
    return 0


def layers(model: torch.nn.Module) -> list[torch.nn.Module]:
    """The longest row of equal parts that holds most of the model; empty without one."""
    rows: list[list[torch.nn.Module]] = [[]]
    for part in model.modules():
        if isinstance(part, (torch.nn.ModuleList, torch.nn.Sequential)):
            children = list(part)
            same = [child for child in children if type(child) is type(children[0]) and size(child) == size(children[0])]
            if len(same) > 1 and size(same[0]) > 0:
                rows.append(same)
    return max(rows, key=lambda row: len(row) * size(row[0]) if row else 0)


def transformer(model: torch.nn.Module) -> dict[str, Any]:
    """By the names of the planner's cards; empty for any other model."""
    words = [part for part in model.modules() if isinstance(part, torch.nn.Embedding)]
    row = layers(model)
    heads = attribute(row[0], HEADS) if row else 0
    if not words or not heads:
        return {}
    embedding = max(words, key=lambda part: part.num_embeddings)
    hidden = embedding.embedding_dim
    linear = [part for part in row[0].modules() if isinstance(part, torch.nn.Linear)]
    wide = max((part.in_features for part in linear if part.out_features == hidden), default=0)
    if not wide or hidden % heads:
        return {}
    output = [
        part
        for part in model.modules()
        if isinstance(part, torch.nn.Linear)
        and part.out_features == embedding.num_embeddings
        and part.weight is not embedding.weight
    ]
    return {
        "layers": len(row),
        "hidden": hidden,
        "heads": heads,
        "keyHeads": attribute(row[0], KEY_HEADS) or heads,
        "feedForward": wide,
        "gated": sum(part.in_features == hidden and part.out_features == wide for part in linear) > 1,
        "vocabulary": embedding.num_embeddings,
        "tied": not output,
    }
