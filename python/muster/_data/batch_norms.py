"""Recognizes normalization layers that have running statistics. Their base classes are private."""

from __future__ import annotations

from torch import nn

INSTANCE_NORMS = tuple(getattr(nn, f"{lazy}InstanceNorm{dimensions}d") for lazy in ("", "Lazy") for dimensions in (1, 2, 3))


def is_norm(layer: nn.Module) -> bool:
    """Whether it is a batch or an instance normalization, whose `running_mean` and `running_var` may be None."""
    return "track_running_stats" in vars(layer) and hasattr(layer, "running_mean") and hasattr(layer, "running_var")


def is_batch_norm(layer: nn.Module) -> bool:
    """Whether it normalizes over the samples of a batch."""
    return is_norm(layer) and not isinstance(layer, INSTANCE_NORMS)
