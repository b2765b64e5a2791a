"""Cleans up after a kill in Trainer's own save."""

from __future__ import annotations

import json
import re
import shutil
from pathlib import Path
from typing import Any

from transformers import trainer_utils

from ..._restart import torn

STATE = "trainer_state.json"  # written last


def clean(trainer: Any, step: int) -> None:
    """On the ranks that save. Training continues after `step`, and saves that step again if its tail was cut short."""
    folder = Path(trainer.args.output_dir)
    found = {int(match[1]): path for path in folder.glob("checkpoint-*") if (match := re.fullmatch(r"checkpoint-(\d+)", path.name))}
    for number, path in found.items():
        if number >= step and not torn.is_whole(path / STATE):
            if number == step and step:
                shutil.rmtree(path, ignore_errors=True)
            else:
                torn.set_aside(path)
    if step in found and found[step].exists() and max(found) == step:
        _finish_rotation(trainer, json.loads((found[step] / STATE).read_bytes()).get("best_model_checkpoint"))


def _finish_rotation(trainer: Any, best: str | None) -> None:
    """Trainer deletes checkpoints by their time of change, and one that is half deleted would look new."""
    args = trainer.args
    if hasattr(trainer, "_rotate_checkpoints"):
        committed, trainer.state.best_model_checkpoint = trainer.state.best_model_checkpoint, best
        trainer._rotate_checkpoints(use_mtime=False, output_dir=args.output_dir)
        trainer.state.best_model_checkpoint = committed
    else:
        trainer_utils.rotate_checkpoints(args.output_dir, args.save_total_limit, best, use_mtime=False)
