"""The checkpoints that a Trainer writes for the script: which checkpoints are whole, and from which a restart resumes."""

from __future__ import annotations

import json
import math
import os
import re
from pathlib import Path
from typing import Any, Callable

import torch.distributed as dist

from ..._before_script import muster_attempts
from ..._own_checkpoints import saves, torn
from ..._own_checkpoints.saves import Save
from ..._private_names import missing
from ..._private_names.transformers import RESTARTS
from ..._recovery import own_saves, progress, rank, run_note
from ..._recovery.rank import tolerated
from ..._recovery.training import TrainingNotes
from ..._state import ddp_ignored

STATE = "trainer_state.json"  # written last
FOLDER = re.compile(r"checkpoint-(\d+)")


def lacking() -> str | None:
    """Why saves are seen only when they have ended."""
    return missing("transformers", RESTARTS)


def logged_save(plain: Callable[..., Any], trainer: Any, *arguments: Any, **named: Any) -> Any:
    progress.pause()
    with saves.logged(_describe(trainer, arguments[1] if len(arguments) > 1 else named.get("trial"))):
        result = plain(trainer, *arguments, **named)
    completed(trainer)
    return result


def completed(trainer: Any) -> None:
    """A save has ended. Trainer resumes from no checkpoint that has only weights."""
    if not trainer.args.save_only_model and not trainer.control.should_training_stop:
        own_saves.saved(folder_of_step(trainer, None), trainer.state.global_step)


def folder_of_step(trainer: Any, trial: Any) -> str:
    folder = trainer.args.output_dir if trial is None else trainer._get_output_dir(trial)
    return os.path.join(folder, f"checkpoint-{trainer.state.global_step}")


@tolerated("log a save of Trainer")
def note(training: TrainingNotes, trainer: Any, trial: Any) -> None:
    """Trainer makes one step too many if it resumes from the checkpoint of its last step."""
    resumable = not (trainer.control.should_training_stop or trainer.args.save_only_model or _has_own_parameters(trainer))
    training.saves(folder_of_step(trainer, trial), trainer.state.global_step, resumable)
    if resumable and not trainer.args.ignore_data_skip:  # see `choose`
        muster_attempts.note_resumable()


def _has_own_parameters(trainer: Any) -> bool:
    """Trainer's checkpoint has only rank 0's copy of the parameters that DDP ignores."""
    return bool(trainer.args.world_size > 1 and ddp_ignored.trained(trainer.model))


@tolerated("log a save of Trainer")
def _describe(trainer: Any, trial: Any) -> Save:
    args, folder = trainer.args, folder_of_step(trainer, trial)
    if TrainingNotes.current:
        note(TrainingNotes.current, trainer, trial)
    ranks = rank.this().neighbors if args.world_size > 1 and not args.save_only_model else ()
    return Save(folder, [STATE], args.should_save, [f"rng_state_{number}.pth" for number in ranks], f"rng_state_{args.process_index}.pth")


@tolerated("choose the checkpoint to resume from")
def choose(args: Any, training: TrainingNotes, asked: Any) -> tuple[Any, str]:
    """What `train` is to resume from, given what the script has asked for, and a line that explains it."""
    folder = Path(os.path.abspath(args.output_dir))
    path = Path(os.path.abspath(asked)) if isinstance(asked, (str, os.PathLike)) else None
    if asked is True or (path and _is_torn_newest(path, folder)):
        chosen = _newest_whole(folder)
        return chosen, "" if chosen else f"{folder} has no checkpoint to resume from yet, so training starts at step 0"
    may_have_saved = rank.this().restarted or run_note.outlives_hosts()  # a requeued run without snapshots counts from generation 1
    own = _own_newest(args, training, path) if may_have_saved and not args.ignore_data_skip else None
    if own:
        return own, f"resuming from {own}, the newest checkpoint of this run, although the script does not ask for it"
    return asked, ""


def step_of(checkpoint: Any) -> float:
    """The checkpoint's step. An unreadable checkpoint counts as newer than any snapshot, so that Trainer reports it."""
    try:
        return int(json.loads(Path(checkpoint, STATE).read_bytes())["global_step"]) if checkpoint else 0
    except FileNotFoundError:  # it has only weights, or `save_total_limit` has deleted it
        return 0
    except (OSError, TypeError, ValueError, KeyError):
        return math.inf


def _numbered(folder: Path) -> list[Path]:
    """The checkpoints in the folder, the newest first."""
    paths = [path for path in folder.glob("checkpoint-*") if FOLDER.fullmatch(path.name)]
    return sorted(paths, key=lambda path: -int(path.name.partition("-")[2]))


def _is_torn_newest(path: Path, folder: Path) -> bool:
    """Another rank may have set the checkpoint aside a moment ago."""
    return path.parent == folder and ((_numbered(folder)[:1] == [path] and not torn.is_whole(path / STATE)) or torn.was_set_aside(path))


def _newest_whole(folder: Path) -> str | None:
    """Sets aside the newer, torn checkpoints, on which Trainer would fail. The log of saves lacks the saves of a run under torchrun."""
    for path in _numbered(folder):
        if torn.is_whole(path / STATE):
            return str(path)
        target = torn.set_aside(path)
        if target:
            rank.say(f"{path} is torn, because it has no complete {STATE}; moved it to {target}")
    return None


def _own_newest(args: Any, training: TrainingNotes, asked: Path | None) -> str | None:
    """Rank 0 chooses, since each node has its own run folder. Every rank has to see the checkpoint."""
    own = training.checkpoints() if args.process_index == 0 else {}
    whole = [path for path in own if torn.is_whole(Path(path, STATE))]
    changed = asked.stat().st_mtime if asked and asked.exists() else 0  # `save_total_limit` may have deleted it
    follows_run = str(asked) in whole or any(changed > os.stat(path).st_mtime for path in whole[-1:])
    chosen = [None if follows_run else max(whole, key=own.__getitem__, default=None)]
    if args.world_size <= 1:
        return chosen[0]
    dist.broadcast_object_list(chosen)
    if chosen[0] is None:
        return None
    seen: list[Any] = [None] * dist.get_world_size()
    dist.all_gather_object(seen, bool(chosen[0] and torn.is_whole(Path(chosen[0], STATE))))
    return chosen[0] if all(seen) else None


def why_not_resumed(trainer: Any) -> str:
    if _has_own_parameters(trainer):
        return "Trainer's checkpoints lack the parameters that DDP ignores on other ranks than 0, and no snapshot is left"
    for option in ("save_only_model", "ignore_data_skip"):
        if getattr(trainer.args, option, False):
            return f"with {option}, Muster does not resume by itself; pass resume_from_checkpoint to train()"
    return "this run has no whole checkpoint that all ranks can read; lower save_steps to lose less"
