"""Keeps the script's arguments out of the hyperparameters that Lightning puts into a snapshot."""

from __future__ import annotations

from typing import Any

from ..._objects.arguments import Arguments

OWNERS = {"hyper_parameters": "lightning_module", "datamodule_hyper_parameters": "datamodule"}


def dump(trainer: Any) -> Any:
    """Lightning's checkpoint, with placeholders for the arguments."""
    checkpoint, arguments = trainer._checkpoint_connector.dump_checkpoint(False), Arguments()
    checkpoint.update({key: arguments.hide(checkpoint[key]) for key in OWNERS if key in checkpoint})
    return checkpoint


def reveal(trainer: Any, checkpoint: dict[str, Any]) -> None:
    """Puts the arguments back for the script's `on_load_checkpoint`. Lightning itself does not read them in a resume."""
    for key in OWNERS.keys() & checkpoint.keys():
        checkpoint[key] = Arguments().reveal(checkpoint[key], getattr(getattr(trainer, OWNERS[key]), "hparams", None))
