"""A script that resumes a stream by itself: it skips the samples before its checkpoint, and sets `ignore_data_skip`."""

from __future__ import annotations

from typing import Any

from torch.utils.data import IterableDataset

from ..._position.positions import DataPosition
from ..._state.digest import digest


def note_source(position: DataPosition, trainer: Any, own_step: float) -> None:
    """Called before Muster has changed an argument or read the stream.

    own_step: the step of the checkpoint that the script has asked for"""
    if trainer.args.ignore_data_skip and isinstance(trainer.train_dataset, IterableDataset):
        position.source = own_step, digest(trainer.train_dataset)


def follow(position: DataPosition, trainer: Any, step: int) -> None:
    """Called after the position of this step is restored. A stream that has changed together with the script's checkpoint begins at
    that checkpoint, as it does under torchrun."""
    former, now = position.restored_source(), position.source
    if former and now and former[0] != now[0] <= step and former[1] != now[1]:
        position.begin_before((step - now[0]) * trainer.args.gradient_accumulation_steps)
