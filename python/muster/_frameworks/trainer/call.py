"""One call of `train()` by the script, through all process groups."""

from __future__ import annotations

import functools
import math
import os
from typing import Any, Callable, NamedTuple

import accelerate.accelerator
import torch
import transformers

from ... import adapters
from ..._groups.spread import gather
from ..._objects.script_state import ScriptState
from ..._patching import Patches
from ..._position.positions import DataPosition
from ..._recovery.fallback import retire
from ...adapters._resuming import prefer_newer_in_place
from ...run import Run
from .. import accelerate_state
from ..ddp import FormerWrappers
from . import checkpoints, own_skip
from .callbacks import Callbacks
from .loop import Kept, TrainingLoop
from .objects import OF_THE_PROCESS, WRAPPERS
from .own_checkpoints import step_of
from .sharding import Unsharded
from .tensorboard import TensorBoard
from .weights import FrozenBase


class Settings(NamedTuple):
    """What a spare, which ran the script later, may have computed differently."""

    checkpoint: Any
    output_dir: str
    tensorboard: str | None


class TrainCall:
    """Enters Trainer's own `train()` in each group, with the same Trainer.

    train_from: calls that method with a `resume_from_checkpoint`
    """

    def __init__(self, trainer: Any, train_from: Callable[[Any], Any], checkpoint: Any) -> None:
        self._trainer, self._train_from, self._checkpoint = trainer, train_from, checkpoint
        script = ScriptState()
        callbacks = Callbacks(trainer, script)
        self._kept = Kept(script, callbacks, TensorBoard(trainer, callbacks), DataPosition(), FrozenBase(), FormerWrappers())
        own_skip.note_source(self._kept.position, trainer, 0 if checkpoint is True else step_of(checkpoint))
        self._settings: Settings | None = None
        self._main = (False, False)  # whether this process was the first of the world, and of its host
        self._unsharded: Unsharded | None = None
        self._unwrap: Callable[[], None] | None = None
        parameters = () if trainer.is_fsdp_enabled else trainer.model.parameters()  # FSDP frees them
        self._trainable = [(parameter, parameter.requires_grad) for parameter in parameters]
        self._loaded_as = trainer.args.process_index, os.environ.get("LOCAL_RANK", "0")

    def run(self) -> Any:
        trainer = self._trainer
        arguments = {name: value for name, value in vars(trainer.args).items() if isinstance(value, (bool, int, float, str))}
        arguments = {name: value for name, value in arguments.items() if name not in OF_THE_PROCESS and not name.startswith("_")}
        return adapters.train(
            self._enter,
            lambda: self._train_from(self._checkpoint),
            sharded=trainer.is_fsdp_enabled,
            cpu=trainer.args.device.type == "cpu",
            inputs={"the training data": trainer.train_dataset, "the training arguments": arguments},
            output_folder=trainer.args.output_dir,
        )

    def _enter(self, run: Run) -> Any:
        if self._trainer.is_fsdp_enabled and not run.step:
            self._require_initial_weights(run)
        self._leave()
        self._rebind(run)
        first = self._agree(run)
        prefer_newer_in_place(run, self._own_step)
        self._unwrap = self._note_wrappers()
        try:
            with Patches() as patches:
                if self._trainer.is_fsdp_enabled:
                    patches.wrap(self._trainer, "_prepare_for_training", functools.partial(self._shard, bool(run.step)))
                    run._saver.make_room = self._free_initial_weights
                loop = TrainingLoop(run, self._trainer, self._kept, patches, first)
                return self._train_from(loop.install() if run.step else loop.install_fresh(self._checkpoint))
        except BaseException:
            self._leave()
            raise

    def _own_step(self) -> int:
        """Returns the step of the checkpoint from which Trainer would resume, or 0 if that checkpoint is torn."""
        folders = checkpoints.numbered(self._trainer).values() if self._checkpoint is True else [self._checkpoint]
        return max((int(step) for step in map(step_of, folders) if math.isfinite(step)), default=0)

    def _require_initial_weights(self, run: Run) -> None:
        if self._unsharded and not self._unsharded.can_start_over(run.rank, run.world_size):
            retire("training starts again at step 0, and it no longer has the initial weights")
        rank, local_rank = self._loaded_as
        if run.rank == 0 and local_rank != "0" and self._trainer.accelerator.state.fsdp_plugin.cpu_ram_efficient_loading:
            reason = "with cpu_ram_efficient_loading, only the process on a host's first GPU loads the weights that rank 0 has to send"
            retire(reason) if rank else adapters.restart_as_whole(reason)

    def _shard(self, is_restored: bool, prepare: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._unsharded = self._unsharded or Unsharded(self._trainer.model)
        with Patches() as patches:
            patches.wrap(accelerate.accelerator, "fsdp2_prepare_model", functools.partial(self._unsharded.shard, is_restored=is_restored))
            return prepare(*arguments, **named)

    def _free_initial_weights(self) -> None:
        if self._unsharded:
            self._unsharded.free()

    def _rebind(self, run: Run) -> None:
        trainer, args = self._trainer, self._trainer.args
        if (args.process_index, args.world_size) != (run.rank, run.world_size):
            vars(trainer).pop("_eval_dataloaders", None)  # kept for their persistent workers, with the former rank's share
        accelerate_state.rebind(run, args.distributed_state, trainer.accelerator.state)
        vars(args)["_setup_devices"] = run.device
        if args.local_rank != -1:
            args.local_rank = run.local_rank
        main = run.rank == 0, run.local_rank == 0
        if any(now and not before for now, before in zip(main, self._main)):  # callbacks prepare more in such a process
            self._kept.callbacks.forget()
            transformers.logging.set_verbosity(args.get_process_log_level())
        self._main = main
        if not run.step:
            self._kept.script.start_over()

    def _agree(self, run: Run) -> bool:
        """New processes take the settings of the processes that have trained. Returns whether no process has trained."""
        trainer, kept = self._trainer, self._kept
        own = self._settings or Settings(self._checkpoint, trainer.args.output_dir, kept.tensorboard.own_folder())
        offers = gather((self._settings is not None, tuple(own), kept.callbacks.collective))
        of_trained = [settings for has_trained, settings, _ in offers if has_trained]
        self._settings = Settings(*(of_trained[0] if of_trained else offers[0][1]))
        self._checkpoint, trainer.args.output_dir = self._settings.checkpoint, self._settings.output_dir
        kept.tensorboard.folder = kept.tensorboard.folder or self._settings.tensorboard
        kept.callbacks.collective.update(*(collective for _, _, collective in offers))
        if trainer.args.should_save:
            os.makedirs(trainer.args.output_dir, exist_ok=True)
        if trainer.args.push_to_hub and run.rank == 0 and trainer.hub_model_id is None:
            trainer.init_hf_repo()
        if self._checkpoint is True and not run.step:
            if trainer.args.should_save:
                checkpoints.set_aside_newest(trainer, run.say)
            gather(None)  # no rank looks for the newest checkpoint before that
        return not of_trained

    def _note_wrappers(self) -> Callable[[], None]:
        """Returns a function that takes off what `train()` puts on the model, which it would put on twice."""
        trainer, model = self._trainer, self._trainer.model
        before = {name: vars(model).get(name) for name in WRAPPERS}

        def unwrap() -> None:
            for name, value in before.items():
                vars(trainer.model).pop(name, None)
                if value is not None and trainer.model is model:
                    vars(model)[name] = value
            trainer.model_wrapped = trainer.model
            for parameter, requires_grad in self._trainable:  # DDP must be made of the same parameters on all ranks
                parameter.requires_grad_(requires_grad)

        return unwrap

    def _leave(self) -> None:
        """Releases DDP, which holds the group, and the leftovers of an interrupted step."""
        trainer, unwrap, self._unwrap = self._trainer, self._unwrap, None
        if unwrap is None:
            return
        accelerator = trainer.accelerator
        accelerator._models, accelerator._optimizers, accelerator._dataloaders = [], [], []
        accelerate_state.abandon_step(trainer.optimizer)
        if self._unsharded:
            self._unsharded.put_back()
            trainer.optimizer = trainer.lr_scheduler = trainer.callback_handler.optimizer = trainer.callback_handler.lr_scheduler = None
        unwrap()
        evaluating = trainer.callback_handler.eval_dataloader  # `gather_for_metrics` would take it for the loader in use
        loaders = [each for each in accelerator.gradient_state.dataloader_references if each is not None and each is not evaluating]
        accelerator.gradient_state.dataloader_references = [None, *loaders]
        hook = getattr(trainer, "neftune_hook_handle", None)
        if isinstance(hook, torch.utils.hooks.RemovableHandle):
            hook.remove()
