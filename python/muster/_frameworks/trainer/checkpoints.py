"""Cleans up after a kill in Trainer's own save."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any, Callable

from transformers import trainer_utils

from ..._own_checkpoints import torn

STATE = "trainer_state.json"  # written last


def prepare_repeat(trainer: Any, step: int) -> None:
    """Called on the ranks that save, before the tail of `step` is repeated. Its save overwrites what a kill has torn."""
    folders = numbered(trainer)
    if step not in folders:
        return
    for unfinished in folders[step].glob(".tmp??????"):  # safetensors writes under such a name
        unfinished.unlink(missing_ok=True)
    if max(folders) == step and torn.is_whole(folders[step] / STATE):
        _finish_rotation(trainer, json.loads((folders[step] / STATE).read_bytes()).get("best_model_checkpoint"))


def set_aside_newest(trainer: Any, say: Callable[[str], None]) -> None:
    """Called on the ranks that save, before `resume_from_checkpoint=True` takes the newest checkpoint and fails on a torn one."""
    folders = [path for _, path in sorted(numbered(trainer).items())]
    if len(folders) > 1 and not torn.is_whole(folders[-1] / STATE) and torn.is_whole(folders[-2] / STATE):
        moved = torn.set_aside(folders[-1])
        if moved:
            say(f"{folders[-1]} has no complete {STATE}, so it was moved to {moved}; Trainer resumes from {folders[-2]}")


def numbered(trainer: Any) -> dict[int, Path]:
    paths = Path(trainer.args.output_dir).glob("checkpoint-*")
    return {int(match[1]): path for path in paths if (match := re.fullmatch(r"checkpoint-(\d+)", path.name))}


def _finish_rotation(trainer: Any, best: str | None) -> None:
    """Trainer deletes checkpoints by their time of change, and a half-deleted checkpoint would look new."""
    args = trainer.args
    if hasattr(trainer, "_rotate_checkpoints"):
        committed, trainer.state.best_model_checkpoint = trainer.state.best_model_checkpoint, best
        trainer._rotate_checkpoints(use_mtime=False, output_dir=args.output_dir)
        trainer.state.best_model_checkpoint = committed
    else:
        trainer_utils.rotate_checkpoints(args.output_dir, args.save_total_limit, best, use_mtime=False)
