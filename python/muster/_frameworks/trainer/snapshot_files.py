"""The files of a Trainer's snapshot. Trainer's own methods write and read them: a subclass's methods might upload a checkpoint,
or save only a part of the model. Under FSDP, Trainer's methods would gather the model, so `shards` takes their place."""

from __future__ import annotations

import functools
from collections.abc import Callable
from pathlib import Path
from typing import Any

import torch
import transformers.trainer
from transformers import Trainer
from transformers.trainer import SCHEDULER_NAME, TRAINER_STATE_NAME

from ..._checks.digests import checksum
from ..._groups.spread import gather
from ..._patching import Patches
from ..._snapshots.folder import Folder
from ..._state import ddp_ignored, extra_states
from ..._tensors.parts import stored
from .. import accelerate_state, shards, zero

WEIGHTS = "pytorch_model.bin"
LOADERS = ("_load_from_checkpoint", "_load_optimizer_and_scheduler", "_load_scaler")
BEGINNINGS = ("on_train_begin", "on_epoch_begin")


def is_sharded(trainer: Any) -> bool:
    return bool(trainer.is_deepspeed_enabled or trainer.is_fsdp_enabled)


def write(trainer: Any, folder: Path) -> None:
    """Called by all ranks. A resume under DeepSpeed or FSDP does not read the exported model."""
    if trainer.args.should_save and not is_sharded(trainer):
        torch.save(_weights(trainer.model), folder / WEIGHTS)
    if trainer.is_fsdp_enabled:
        _write_shards(trainer, folder)
    else:
        with zero.saving_snapshot():
            Trainer._save_optimizer_and_scheduler(trainer, str(folder))
    Trainer._save_scaler(trainer, str(folder))
    Trainer._save_rng_state(trainer, str(folder))
    if trainer.args.should_save:
        trainer.state.save_to_json(str(folder / TRAINER_STATE_NAME))


def _write_shards(trainer: Any, folder: Path) -> None:
    shards.save(trainer.model, [accelerate_state.inner(trainer.optimizer)], folder)
    if trainer.args.should_save:
        torch.save(trainer.lr_scheduler.state_dict(), folder / SCHEDULER_NAME)


def _weights(model: Any) -> dict[str, Any]:
    if not getattr(model, "peft_config", None):
        return dict(model.state_dict())
    own = {name: each for name, each in model.named_parameters() if shards.is_adapted(model, name, each)}
    return {name: each.detach() for name, each in (*own.items(), *model.named_buffers())}


def read_at_resume(trainer: Any, folder: Folder, patches: Patches) -> None:
    for name in LOADERS:
        patches.set(trainer, name, functools.partial(getattr(Trainer, name), trainer))
    plugin = getattr(trainer.accelerator.state, "fsdp_plugin", None)
    if not is_sharded(trainer):
        patches.set(trainer, "_load_from_checkpoint", functools.partial(_load_weights, trainer))
    elif plugin and shards.are_in(folder):
        patches.skip(trainer, "_load_from_checkpoint")
        patches.set(trainer, "_load_optimizer_and_scheduler", lambda _: _load_shards(trainer, folder))
    elif plugin and plugin.fsdp_version == 1 and "FULL" not in str(plugin.state_dict_type):
        patches.wrap(trainer, "_load_optimizer_and_scheduler", functools.partial(_load_distributed_checkpoint, trainer))
    patches.wrap(trainer, "_load_from_checkpoint", extra_states.call_trusted)
    patches.wrap(transformers.trainer, "deepspeed_load_checkpoint", extra_states.call_trusted)


class Loads:
    """Trainer loads a snapshot before it tells its callbacks that training and an epoch begin. The snapshot already has what they
    do to the weights then, such as an initialization, so it is loaded again if they change any."""

    def __init__(self, trainer: Any) -> None:
        self._trainer = trainer
        self._calls: list[Callable[[], Any]] = []
        self._loaded: list[int | None] = []

    def follow(self, patches: Patches) -> None:
        """Called after `read_at_resume`."""
        for name in ("_load_from_checkpoint", "_load_optimizer_and_scheduler"):
            patches.wrap(self._trainer, name, self._load)
        patches.wrap(transformers.trainer, "deepspeed_load_checkpoint", self._load)

    def _load(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        self._calls.append(functools.partial(plain, *arguments, **named))
        return plain(*arguments, **named)

    def callbacks_begin(self) -> None:
        hooks = (getattr(each, name, None) for each in self._trainer.callback_handler.callbacks for name in BEGINNINGS)
        if not all(str(getattr(hook, "__module__", "")).startswith(("transformers.", "muster.")) for hook in hooks):
            self._loaded = self._checksums()

    def undo_callbacks(self) -> None:
        """Called by all ranks."""
        calls, self._calls = self._calls, []
        if any(gather(bool(self._loaded) and self._loaded != self._checksums())):
            for call in calls:
                call()

    def _checksums(self) -> list[int | None]:
        """No version counter shows a write through `.data`."""
        model = self._trainer.model
        tensors = (*shards.saved_parameters(model, ()).values(), *model.buffers())
        sums = [checksum(stored(getattr(each, "ds_tensor", each))) for each in tensors]
        return [None if each is None else int(each) for each in sums]


def _load_shards(trainer: Any, folder: Folder) -> None:
    shards.load(trainer.model, [accelerate_state.inner(trainer.optimizer)], folder)
    trainer.lr_scheduler.load_state_dict(torch.load(folder.path / SCHEDULER_NAME, weights_only=False))


def _load_distributed_checkpoint(trainer: Any, plain: Callable[[str], None], folder: str) -> None:
    """Accelerate loads only the entries that the optimizer has already, and a new optimizer has none."""
    from torch.distributed.checkpoint.state_dict import get_optimizer_state_dict

    get_optimizer_state_dict(trainer.model, accelerate_state.inner(trainer.optimizer))  # creates them
    plain(folder)


def _load_weights(trainer: Any, folder: str, *_: Any) -> None:
    weights = torch.load(Path(folder, WEIGHTS), map_location="cpu", weights_only=False, mmap=True)
    ddp_ignored.keep_own(trainer.model, weights)
    if not getattr(trainer.model, "peft_config", None):
        is_own = weights.keys() == trainer.model.state_dict().keys()  # a quantized layer saves keys that it does not load
        trainer.model.load_state_dict(weights, strict=not is_own)
        return
    held = {**dict(trainer.model.named_parameters()), **dict(trainer.model.named_buffers())}
    for name, saved in weights.items():  # a quantized layer's `load_state_dict` expects its own weights
        held[name].detach().copy_(saved)
