"""Loops on Hugging Face Accelerate."""

from __future__ import annotations

import contextlib
import functools
import os
import re
import shutil
from collections.abc import Iterator
from typing import Any, Callable

from accelerate import Accelerator, DistributedType, data_loader
from torch.utils.data import IterableDataset

from ... import _private_names, adapters
from ..._agent import script
from ..._patching import LASTING
from ..._private_names.accelerate import LOOPS, NAMES
from ..._recovery import own_saves
from ...run import Run
from .. import accelerate_state
from . import passes
from .framework import Framework
from .inventory import Inventory, parts_of

REPLICATED = (DistributedType.NO, DistributedType.MULTI_CPU, DistributedType.MULTI_GPU)
CALLS = "_muster_calls"  # an accelerator's attribute: the calls of the set-up whose effect depends on the rank, by method
OF_RANK_0 = ("model", "pytorch_model", "optimizer")  # how the first files of a checkpoint begin


def install() -> None:
    """Called before the script's set-up."""
    for kind in (data_loader.DataLoaderShard, data_loader.DataLoaderDispatcher):
        passes.follow(kind, _begin)
    for name in ("init_trackers", "load_state", "prepare_data_loader"):
        _note_calls(name)


def _note_calls(name: str) -> None:
    @LASTING.around(Accelerator, name)
    def call(plain: Callable[..., Any], accelerator: Any, *arguments: Any, **named: Any) -> Any:
        again = functools.partial(plain, accelerator, *arguments, **named)
        # A process that will get the state of the run needs no checkpoint, and the newest one may be half written.
        is_load = name == "load_state"
        if not adapters.active() or (is_load and not script.session.will_be_restored()):
            return again()
        result = None if is_load else again()
        vars(accelerator).setdefault(CALLS, {}).setdefault(name, []).append((again, result))
        return result


def _begin(loader: Any, is_new: bool, iterate: Callable[[Any], Iterator[Any]]) -> Iterator[Any]:
    epoch, batches = loader.iteration, iterate(loader)
    if is_new:
        loader.iteration = epoch  # the saved position may be that of a loader from `skip_first_batches`, which counts by itself
    return batches


def _skipping(loader: Any, count: int, epoch: int) -> Any:
    derived = data_loader.skip_first_batches(loader, count)
    derived.iteration = epoch
    return derived


class OnAccelerate(Framework):
    """Wraps an `Accelerator`."""

    def __init__(self, owner: Any) -> None:
        super().__init__(owner)
        self._calls = vars(owner).setdefault(CALLS, {})
        self._rank = vars(owner.state)["process_index"]
        self._has_recovered = False
        self._left_out: Any = None  # the script's last call of `load_state`, which Muster's state takes the place of
        self._foreign = self._checkpoints()  # the checkpoints that existed before the run's first step

    def divides_loss(self) -> bool:
        return bool(self.owner.gradient_accumulation_steps > 1)

    def objection(self) -> str | None:
        owner = self.owner
        missing = _private_names.missing("accelerate", NAMES + LOOPS)
        if missing:
            return missing
        if owner.distributed_type not in REPLICATED or owner.parallelism_config or owner.mixed_precision == "fp8":
            return "Accelerate is set up for FSDP, DeepSpeed, Megatron-LM, model parallelism or FP8"
        return None

    def survey(self, inventory: Inventory) -> None:
        super().survey(inventory)
        owner = self.owner
        for name, objects in (("model", owner._models), ("optimizer", owner._optimizers), ("loader", owner._dataloaders)):
            for number, each in enumerate(objects):
                inventory.add(f"{name}{number or ''}", each)
        for number, each in enumerate(owner._schedulers):
            inventory.note(f"prepared scheduler{number}", each)
            inventory.add(f"scheduler{number or ''}", each.scheduler)
        inventory.add("scaler", owner.scaler)
        inventory.add("registered", tuple(owner._custom_objects))
        inventory.keep("framework", self, "_foreign")
        inventory.keep("accelerator", owner, "step", "flag_tensor")
        inventory.keep("accelerator", owner.gradient_state, "sync_gradients")
        inventory.keep("accelerator", owner.project_configuration, "iteration")
        self.patches.wrap(owner, "log", self.log_once)
        self.patches.wrap(owner, "save_state", self._save_state)

    def join(self, run: Run) -> None:
        super().join(run)
        owner = self.owner
        accelerate_state.rebind(run)
        for again, loader in self._calls.get("prepare_data_loader", ()) if run.rank != self._rank else ():
            if isinstance(loader.dataset, IterableDataset):  # which may have been sharded by rank
                vars(loader).update(vars(again()))
                owner._dataloaders.pop()
        for loader in owner._dataloaders:
            _rebind(loader, run)
        self._rank, self._has_recovered = run.rank, run.step > 0
        loads = self._calls.pop("load_state", [])
        self._left_out = loads[-1][0] if loads else None
        for again, _ in ([] if run.step else loads) + ([] if owner.trackers else self._calls.get("init_trackers", [])):
            again()

    def own_step(self) -> int:
        """The checkpoint is not loaded, and SGD would have no count, so the step is noted at each save."""
        call, saves = self._left_out, own_saves.current
        folder = call and (next(iter(call.args[1:]), None) or call.keywords.get("input_dir") or self._newest_checkpoint())
        return (saves.step_of(_version_of(folder)) or 0) if folder and saves else 0

    def _newest_checkpoint(self) -> str | None:
        numbers = [int(name.rpartition("_")[2]) for name in self._checkpoints() if re.fullmatch(r"checkpoint_\d+", name)]
        return os.path.join(self.owner.project_dir, "checkpoints", f"checkpoint_{max(numbers)}") if numbers else None

    def restored(self) -> None:
        for optimizer in self.owner._optimizers:
            accelerate_state.follow_step(optimizer)

    def leave(self) -> None:
        super().leave()
        self.owner.gradient_state.dataloader_references = [None]
        for optimizer in self.owner._optimizers:
            accelerate_state.abandon_step(optimizer)
            optimizer._is_overflow = False

    def derive(self, loader: Any) -> Any:
        if not isinstance(loader, data_loader.DataLoaderAdapter) or any(loader is each for each in self.owner._dataloaders):
            return None
        skipping = next((each for each in (loader.batch_sampler, loader.sampler) if isinstance(each, data_loader.SkipBatchSampler)), None)
        for root in self.owner._dataloaders:
            is_stream = isinstance(root.dataset, IterableDataset)
            if root.dataset is loader.dataset and (
                is_stream or (skipping is not None and skipping.batch_sampler in (root.batch_sampler, root.sampler))
            ):
                return _skipping, (root, loader.skip_batches if skipping is None else skipping.skip_batches, loader.iteration)
        return None

    def _save_state(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        """With automatic names Accelerate refuses to write a checkpoint again, but a recovery may have to. The refusal stands
        for another run's checkpoint."""
        owner = self.owner
        name = f"checkpoint_{owner.save_iteration}"
        if self._has_recovered and owner.project_configuration.automatic_checkpoint_naming:
            if owner.is_local_main_process and name not in self._foreign:
                shutil.rmtree(os.path.join(owner.project_dir, "checkpoints", name), ignore_errors=True)
            owner.wait_for_everyone()
        saved = plain(*arguments, **named)
        self._foreign = sorted({*self._foreign} & {*self._checkpoints()})  # `total_limit` may have deleted some
        if self.run and self.run.rank == 0 and own_saves.current and isinstance(saved, (str, os.PathLike)):
            own_saves.saved(_version_of(saved), (own_saves.current.first_step or 0) + self.run.step)
        return saved

    def _checkpoints(self) -> list[str]:
        """The checkpoints that Accelerate has named automatically."""
        folder = os.path.join(self.owner.project_dir or "", "checkpoints")
        return os.listdir(folder) if self.owner.project_configuration.automatic_checkpoint_naming and os.path.isdir(folder) else []


def _version_of(folder: Any) -> str:
    """Names a checkpoint. A later save into its folder changes the name, even if that save is cut short."""
    path, changed_ns = os.path.realpath(os.path.expanduser(folder)), 0
    with contextlib.suppress(OSError):
        changed_ns = sum(os.stat(os.path.join(path, name)).st_mtime_ns for name in os.listdir(path) if name.startswith(OF_RANK_0))
    return f"{path} {changed_ns}"


def _rebind(part: Any, run: Run) -> None:
    if isinstance(part, (data_loader.BatchSamplerShard, data_loader.IterableDatasetShard)):
        part.process_index = run.rank
    if isinstance(part, data_loader.DataLoaderShard) and part.device is not None:
        part.device = run.device
    for _, inner in parts_of(part):
        _rebind(inner, run)
