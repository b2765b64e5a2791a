"""Finds the objects that hold a Trainer's state."""

from __future__ import annotations

from typing import Any

import torch

from .. import _accelerate_state as accelerate_state
from .attributes import Attributes
from .progress import SUMS
from .weights import FrozenBase, view

# Attributes of Trainer that change in training, and that `Progress` keeps or Trainer sets again.
NO_STATE = {
    *SUMS,
    *("train_dataset", "eval_dataset", "state", "control", "model_wrapped", "is_in_train", "model_preparation_time"),
    *("_tr_loss", "current_flos", "current_gradient_accumulation_steps", "_train_batch_size", "_created_lr_scheduler"),
    *("_signature_columns", "_mixed_mesh_grads", "hub_model_id", "push_in_progress", "model_init"),
}


def watch(trainer: Any, attributes: Attributes) -> None:
    """Trainer's hooks are attributes too, and new in each group."""
    hooks = {name for name in dir(type(trainer)) if callable(getattr(type(trainer), name, None))}
    attributes.watch("trainer", trainer, NO_STATE | hooks)
    attributes.watch("model", trainer.model, {*vars(torch.nn.Module()), "forward", "_original_forward", "_is_accelerate_prepared"})


def with_tensors(trainer: Any, callbacks: dict[str, Any], base: FrozenBase) -> dict[str, Any]:
    """Called by all ranks. The arguments for `run.restore`, with other models that the Trainer or a callback holds, such as
    an average."""
    model, optimizer = trainer.model, accelerate_state.inner(trainer.optimizer)
    if trainer.is_fsdp_enabled:
        model = view(model)  # keeps this group's shards when the model is sharded again
    else:
        base.agree(model, optimizer)
        model = view(model, without=base.parameters) if base.digest else model
    found = {"model": model, "optimizer": optimizer, "scheduler": trainer.lr_scheduler}
    if trainer.accelerator.scaler is not None:
        found["scaler"] = trainer.accelerator.scaler
    known = {id(parameter) for parameter in trainer.model.parameters()}
    constant = getattr(trainer, "ref_model", None)
    for owner_name, owner in {"trainer": trainer, **callbacks}.items():
        for name, value in getattr(owner, "__dict__", {}).items():
            if isinstance(value, torch.nn.Module) and value is not constant:
                own = {id(parameter) for parameter in value.parameters()}
                if own and not own & known:
                    found[f"{owner_name}_{name}"] = value
                    known |= own
    return found
