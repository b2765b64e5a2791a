"""Follows Trainer's loop in one process group.

A step commits right after its update. Logging, evaluation and saving are its tail, which includes the end of the epoch after an
epoch's last step. A recovery enters the epoch of the last commit, repeats the tail if it was cut short, and leaves the rest to
Trainer.
"""

from __future__ import annotations

import contextlib
import functools
import math
import sys
from collections.abc import Iterator
from typing import Any, NamedTuple

import torch
from transformers import Trainer

from ... import adapters
from ..._objects.script_state import ScriptState
from ..._patching import Patches
from ..._position.positions import DataPosition
from ..._state import added_groups
from ..._state.collective_state_dict import collectives
from ..._state.perrank import PerRank
from ..._state.plain import PlainState
from ..._state.rankplan import STATE_LOST
from ...run import Run
from .. import accelerate_state
from ..ddp import FormerWrappers
from . import checkpoints, objects, own_checkpoints, own_skip, repeated_hooks
from .batch import GlobalBatch
from .callbacks import STEP_END, Callbacks
from .hooks import LoopHooks, Method
from .progress import Origin, Progress
from .resuming import Position, Resume
from .sums import RankSums
from .tensorboard import TensorBoard
from .weights import FrozenBase


class Kept(NamedTuple):
    """What a process keeps from one group to the next."""

    script: ScriptState
    callbacks: Callbacks
    tensorboard: TensorBoard
    position: DataPosition
    base: FrozenBase
    wrappers: FormerWrappers


class TrainingLoop(LoopHooks):
    """The hooks on one Trainer.

    first: no process of this group has trained before
    """

    def __init__(self, run: Run, trainer: Any, kept: Kept, patches: Patches, first: bool) -> None:
        super().__init__(trainer, patches)
        self._run, self._kept, self._first = run, kept, first
        self._batch = GlobalBatch(trainer, adapters.first_world_size(), run.world_size)
        self._progress, self._sums = Progress(trainer), RankSums(trainer)
        self._entry: Resume | None = None
        self._saved: dict[str, Any] = {}
        self._restored: dict[str, Any] = {}  # the objects with tensors
        self._recovers = self._resumes = bool(run.step)  # `_resumes` holds only until the restored epoch is entered
        self._stepped = self._in_tail = self._synced = False
        self._evaluation: tuple[Any, ...] = ()  # the arguments of Trainer's tail that say how to evaluate

    def install_fresh(self, checkpoint: Any) -> Any:
        """No step is committed: Trainer begins as the script says. Returns the `resume_from_checkpoint` for `train()`."""
        self._install()
        return checkpoint

    def install(self) -> Any:
        """As `install_fresh`, for a recovery. The rule for resuming has preferred Muster's state to the script's checkpoint."""
        trainer, patches = self._trainer, self._patches
        self._install()
        patches.set(trainer, "model_init", None)
        if trainer._created_lr_scheduler:  # else Trainer makes another
            patches.set(trainer, "_created_lr_scheduler", False)
        if not trainer.is_fsdp_enabled:
            patches.set(trainer.accelerator, "free_memory", lambda *objects: objects)  # it collects garbage, for tenths of a second
        self._entry = Resume(trainer, patches, self._run.step, self._recover)
        return self._entry.checkpoint

    def _install(self) -> None:
        trainer, patches = self._trainer, self._patches
        self._batch.apply(patches, self._run.say)
        self._run.skipping.loss_ahead = self._sums.step_loss
        patches.wrap(trainer, "_inner_training_loop", self._inner_training_loop)
        super()._install()
        patches.wrap(trainer, "training_step", self._sums.training_step)
        patches.set(trainer, "floating_point_ops", self._sums.floating_point_ops)
        patches.wrap(trainer, "_evaluate", self._evaluate)
        patches.wrap(trainer, "_save_checkpoint", self._save_checkpoint)
        patches.wrap(trainer.accelerator, "prepare", self._prepare)
        patches.wrap(trainer.accelerator, "backward", self._backward)
        patches.wrap(sys.modules[Trainer.__module__], "speed_metrics", self._speed_metrics)
        for event in ("on_step_end", "on_epoch_end", "on_log", "on_train_end"):
            patches.wrap(trainer.callback_handler, event, getattr(self, f"_{event}"))

    # ---- before the first epoch

    def _inner_training_loop(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        self._evaluation = named["trial"], named["ignore_keys_for_eval"]
        return plain(*arguments, **named)

    def _set_initial_training_values(self, plain: Method, args: Any, loader: Any, *more: Any) -> Any:
        values = super()._set_initial_training_values(plain, args, loader, *more)
        if self._entry:
            self._entry.planned(values[-1], loader)
        return values

    def _prepare(self, plain: Method, *given: Any, **named: Any) -> Any:
        if self._epochs or not any(each is self._trainer.model for each in given):
            return plain(*given, **named)
        if not self._trainer.is_fsdp_enabled:
            self._run.register(model=self._trainer.model)
        with accelerate_state.on_device(self._run):
            return plain(*given, **named)

    def _train_begins(self, _: Method, args: Any, state: Any, control: Any) -> Any:
        run = self._run
        if self._entry:
            self._entry.begins()
            self._continue()
        else:
            control.should_training_stop = False
            self._progress.origin = Origin(state.global_step, state.num_input_tokens_seen)
            self._restore()
            self._watch()
            run.start_at(state.global_step)
            self._progress.epoch = state.global_step // self._plan[1]
            self._kept.tensorboard.begin(None if self._first else state.global_step + bool(state.global_step))
            run.begin_step()
        run.plan(state.max_steps)
        return self._trainer.control

    def _restore(self) -> None:
        """Callbacks begin first, so that what they do to a new process's model is overwritten."""
        run, trainer, kept = self._run, self._trainer, self._kept
        kept.callbacks.train_begins(TensorBoard.takes)
        kept.wrappers.lead_to(trainer.model_wrapped)
        self._progress.watch()
        self._restored = objects.with_tensors(trainer, kept.callbacks.named(), kept.base)
        run.late_code = kept.callbacks.late_code
        run.is_final_in_backward = not kept.callbacks.late_code(until_update=True)
        kept.script.attach(run, [self._restored["optimizer"]])
        run.restore(
            **self._restored,
            trainer=PlainState(self._save, self._saved.update),
            sums=PerRank(PlainState(self._sums.state_dict, self._sums.load_state_dict), self._sums.resize, early=True),
            data=kept.position.state(run),
        )
        accelerate_state.follow_step(trainer.optimizer)
        trainer.current_flos = self._sums.operations

    def _watch(self) -> None:
        """After Trainer's set-up, so that the attributes which the set-up assigns do not count as changed by training."""
        self._kept.script.watch(lambda: objects.roots(self._trainer, self._kept.callbacks.named(), self._restored))

    def _save(self) -> dict[str, Any]:
        kept = self._kept
        return {
            **self._progress.save(),
            "frozen": kept.base.digest,
            "global_batch": self._batch.samples,
            "tensorboard": (self._trainer.args.output_dir, kept.tensorboard.folder),
        }

    def _recover(self) -> Position:
        run, trainer, kept = self._run, self._trainer, self._kept
        handler = trainer.callback_handler
        handler.model, handler.optimizer, handler.lr_scheduler = trainer.model, trainer.optimizer, trainer.lr_scheduler
        handler.train_dataloader = self._loader.wrapped
        trainer.state.init_training_references(trainer, self._plan[2], self._plan[0], None)
        trainer.state.global_step = run.step
        self._restore()
        if run.form.get("restoreFrom"):
            kept.base.check(self._saved["frozen"], run.step)
        own_skip.follow(kept.position, trainer, run.step)
        if self._saved["global_batch"] != self._batch.samples:
            epoch, _, *rest = self._saved["position"]
            steps = math.ceil(kept.position.batches(self._loader.wrapped) / trainer.args.gradient_accumulation_steps)
            self._saved["position"] = (epoch, min(max(1, steps), self._plan[1]), *rest)
            run.say(f"Trainer's global batch changes from {self._saved['global_batch']} to {self._batch.samples} after step {run.step}")
        epoch, steps, *_ = self._saved["position"]
        return Position(epoch, steps, Origin.of(self._saved))

    def _continue(self) -> None:
        run, trainer, kept = self._run, self._trainer, self._kept
        self._watch()
        self._load_progress()
        output_dir, folder = self._saved["tensorboard"]
        if folder and output_dir == trainer.args.output_dir:
            kept.tensorboard.folder = folder
        kept.tensorboard.begin(run.step + (not run.tail_pending))
        if run.tail_pending and trainer.args.should_save:
            checkpoints.prepare_repeat(trainer, run.step)

    def _load_progress(self) -> None:
        trainer, kept = self._trainer, self._kept
        self._progress.load(self._saved, self._plan[1])
        kept.script.revert()
        kept.script.load()
        if "attributes" in self._saved:
            owners = {"trainer": trainer, "model": trainer.model, **kept.callbacks.named()}
            objects.load_attributes(owners, self._saved["attributes"], self._sums.marks)

    # ---- epochs

    def _epoch_begins(self, _: Method, args: Any, state: Any, control: Any) -> Any:
        progress = self._progress
        if self._resumes:
            self._resume()
        else:
            self._run.begin_step()
            progress.epoch += self._epochs > 1
            progress.steps, progress.closed, control.should_epoch_stop = 0, False, False
            self._kept.callbacks.epoch_begins(progress.epoch, resumed=False)
        return self._trainer.control

    def _resume(self) -> None:
        run, trainer, progress = self._run, self._trainer, self._progress
        self._resumes = False
        if not progress.closed:
            with added_groups.repeated(), self._keeping_restored_state():
                self._kept.callbacks.epoch_begins(progress.epoch, resumed=True)
            self._load_progress()
        if run.tail_pending:
            run.begin_tail()
            self._in_tail = True
            trial, ignore_keys = self._evaluation
            running_loss = torch.tensor(self._sums.loss(), device=trainer.args.device)
            arguments = running_loss, progress.grad_norm, trainer.model_wrapped, trial, progress.epoch, ignore_keys, progress.started
            self._tail_of_step(functools.partial(type(trainer)._maybe_log_save_evaluate, trainer), arguments)
        if not self._in_tail:
            run.begin_step()

    def _keeping_restored_state(self) -> contextlib.AbstractContextManager[None]:
        run, hooks = self._run, self._kept.callbacks.repeated_at(self._progress.epoch)
        if not hooks:
            return contextlib.nullcontext()
        text = (
            f"after step {run.step} the recovery has called {', '.join(f'`{each.name}`' for each in hooks)} again, and cannot undo"
            " what that has done to large frozen weights or to the optimizer's state. Make such changes in `on_step_begin` instead"
        )
        return repeated_hooks.undone(self._restored, lambda: run.doubt(STATE_LOST, text))

    def _batches(self, loader: Any, skip: int) -> Iterator[Any]:
        if self._recovers and self._epochs == 1:
            if self._ends_epoch():
                return iter(())
            skip = 0
        elif skip:
            self._progress.steps = skip // self._trainer.args.gradient_accumulation_steps
        return self._kept.position.iterate(loader, self._progress.epoch, skip=skip)

    def _ends_epoch(self) -> bool:
        control, progress = self._trainer.control, self._progress
        return bool(progress.closed or progress.steps >= self._plan[1] or control.should_epoch_stop or control.should_training_stop)

    def _on_epoch_end(self, plain: Method, args: Any, state: Any, control: Any) -> Any:
        return control if self._progress.closed else plain(args, state, control)

    # ---- steps

    def _step_begins(self) -> None:
        if not self._in_tail:
            self._run.begin_step()

    def _backward(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        self._run.running_statistics.read_ahead()
        return self._sums.backward(plain, *arguments, **named)

    def _on_step_end(self, _: Method, args: Any, state: Any, control: Any) -> Any:
        """Waits for the call that follows at once, which has the gradient norm."""
        self._stepped = True
        return control

    def _after_step(self, plain: Method, running_loss: Any, grad_norm: Any, *others: Any, **named: Any) -> None:
        if self._recovers and not self._synced:  # Trainer's sum has begun at 0
            running_loss.fill_(self._sums.loss())
            self._synced = True
        stepped, self._stepped = self._stepped, False
        if stepped:
            self._progress.stepped(grad_norm, named.get("learning_rate"))
            self._commit()
            self._tail_of_step(plain, (running_loss, grad_norm, *others))
        else:
            self._tail_of_epoch(plain, (running_loss, self._progress.grad_norm if grad_norm is None else grad_norm, *others))

    def _commit(self) -> None:
        """A collective between the update and the commit puts the step at risk. Once the callbacks have run a collective in
        `on_step_end`, that hook is part of the tail."""
        trainer, collective = self._trainer, self._kept.callbacks.collective
        loss = self._sums.take_step_loss()
        self._progress.step_end_due = STEP_END in collective
        if not self._progress.step_end_due:
            before = collectives()
            try:
                self._end_step()
            finally:
                if collectives() != before:
                    collective.add(STEP_END)
        control = trainer.control
        overridden = type(trainer)._maybe_log_save_evaluate is not Trainer._maybe_log_save_evaluate
        works = control.should_log or control.should_evaluate or control.should_save or self._progress.step_end_due or overridden
        self._in_tail = bool(works or self._ends_epoch())
        self._run.report(loss, self._batch.samples)
        if control.should_save:
            self._run.script_saves()
        self._run.commit_step(tail=self._in_tail)

    def _end_step(self) -> None:
        trainer = self._trainer
        trainer.control = type(trainer.callback_handler).on_step_end(trainer.callback_handler, trainer.args, trainer.state, trainer.control)

    def _tail_of_step(self, plain: Method, arguments: tuple[Any, ...]) -> None:
        if not self._in_tail:
            return
        if self._progress.step_end_due:
            self._progress.step_end_due = False
            self._end_step()
        plain(*arguments, learning_rate=self._progress.learning_rate)
        self._sums.follow(arguments[0])
        if not self._ends_epoch():
            self._end_tail()

    def _tail_of_epoch(self, plain: Method, arguments: tuple[Any, ...]) -> None:
        progress = self._progress
        if not progress.closed:
            self._sums.loss()
            plain(*arguments, learning_rate=progress.learning_rate)
            self._sums.follow(arguments[0])
            progress.closed = True
            self._end_tail()
        if self._trainer.control.should_training_stop or progress.epoch + 1 >= self._plan[0]:
            self._run.end_steps()

    def _end_tail(self) -> None:
        if self._in_tail:
            self._kept.tensorboard.write()
            self._in_tail = False
            self._run.end_tail()

    def _evaluate(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        if self._resumes:  # eval_on_start
            return {}
        self._run.guard_parameters()
        return plain(*arguments, **named)

    def _save_checkpoint(self, plain: Method, *arguments: Any, **named: Any) -> Any:
        if self._run.extra_snapshot != self._run.step:  # decided after the commit, as at the end of an epoch
            self._run.script_saves()
        self._kept.base.refresh()
        result = plain(*arguments, **named)
        own_checkpoints.completed(self._trainer)
        return result

    def _on_log(self, _: Method, args: Any, state: Any, control: Any, logs: dict[str, Any]) -> Any:
        control.should_log = False
        self._kept.tensorboard.log(logs)
        self._kept.callbacks.log(logs, TensorBoard.takes)
        if not self._in_tail:
            self._kept.tensorboard.write()
        return self._trainer.control

    def _on_train_end(self, plain: Method, *arguments: Any) -> Any:
        self._kept.callbacks.forget()  # they close what they have opened, and another rank may still fail
        return plain(*arguments)

    def _speed_metrics(self, plain: Method, split: str, start_time: float, *arguments: Any, **named: Any) -> Any:
        """Trainer would time only this group's steps."""
        return plain(split, self._progress.started if split == "train" else start_time, *arguments, **named)
