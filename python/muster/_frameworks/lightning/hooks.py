"""The script's hooks that prepare training. A surviving rank enters `fit` again, but does not repeat them."""

from __future__ import annotations

from collections.abc import Callable, Hashable
from typing import Any, NamedTuple

import torch
import torch.distributed as dist

from ..._objects import late_code
from ..._patching import Patches
from ..._state.collective_state_dict import collectives
from ..._state.rng import Defaults
from ..._state.unfinished import LateCode
from ...run import Run
from .package import Package

START = ("setup", "on_fit_start", "on_train_start")
LATE = ("backward", "on_after_backward", "on_before_optimizer_step", "configure_gradient_clipping", "optimizer_step", "lr_scheduler_step")
BUILDERS = ("configure_model", "configure_optimizers")  # what they build is the state, so they are not repeated at step 0 either
HOST = torch.device("cpu")


class _Call(NamedTuple):
    """What a hook did when it last ran to its end.

    place: the rank and the world size
    communicates: it ran a collective, so all ranks repeat it with the new one
    loads_data: it made Lightning build the training loader, whose collectives do not count
    writes: it changed parameters or buffers
    """

    result: Any
    place: tuple[int, int]
    communicates: bool
    loads_data: bool
    writes: bool
    generators: dict[str, Any]


def versions(module: torch.nn.Module) -> list[tuple[int, int]]:
    """Differs once a parameter or a buffer was written or replaced."""
    tensors = (*module.parameters(), *module.buffers())
    return [(id(tensor), 0 if tensor.is_inference() else tensor._version) for tensor in tensors]


class Hooks:
    """Runs the preparation hooks of one call of `fit`, through all its groups."""

    def __init__(self, package: Package, trainer: Any) -> None:
        self._package, self._trainer = package, trainer
        self._calls: dict[Hashable, _Call] = {}
        self._data_collectives = 0
        self._run: Run
        self._after_setup: dict[str, Any] | None = None

    def set_up_ahead(self, spare: bool) -> None:
        """Runs `prepare_data` and `setup` before the rank waits for its group, so that a spare has loaded its data by then."""
        trainer, call = self._trainer, self._package.part("trainer.call")
        owners = [(trainer.datamodule, call._call_lightning_datamodule_hook), (trainer.lightning_module, call._call_lightning_module_hook)]
        own = {hook: [each for each in owners if self._package.is_scripts(each[0], hook)] for hook in ("prepare_data", "setup")}
        if not own["prepare_data"] and not own["setup"]:
            return
        device, several = trainer.strategy.root_device, hasattr(trainer.strategy, "parallel_devices")
        if device.type == "cuda":
            torch.cuda.set_device(device)
        if several:
            self._package.fabric("utilities.seed").reset_seed()
            if not dist.is_initialized():
                dist.init_process_group(trainer.strategy.process_group_backend or ("nccl" if device.type == "cuda" else "gloo"))
        for owner, call_hook in own["prepare_data"]:
            if not spare and trainer.local_rank == 0 and (owner.prepare_data_per_node or trainer.node_rank == 0):
                call_hook(trainer, "prepare_data")
            trainer.strategy.barrier()
        trainer.lightning_module._device = device
        for _, call_hook in own["setup"]:
            call_hook(trainer, "setup", stage=trainer.state.fn)
        self._after_setup = Defaults(HOST).state_dict()

    def install(self, run: Run, patches: Patches) -> None:
        trainer, call = self._trainer, self._package.part("trainer.call")
        self._run = run
        patches.callback(delattr, self, "_run")
        patches.wrap(call, "_call_lightning_module_hook", self._module_hook)
        patches.wrap(call, "_call_callback_hooks", self._callback_hooks)
        patches.wrap(trainer.fit_loop, "setup_data", self._set_up_data)
        self._skip_setup(patches)
        if not trainer.reload_dataloaders_every_n_epochs:
            for source in (trainer.fit_loop._data_source, trainer.fit_loop.epoch_loop.val_loop._data_source):
                patches.wrap(source, "dataloader", lambda plain, name=source.name: self._once(name, plain))

    def late_code(self) -> list[LateCode]:
        module = self._trainer.lightning_module
        hooks = LATE if module.automatic_optimization else ("training_step", *LATE)
        return late_code.of_hooks([module, *self._trainer.callbacks], hooks, self._package.name)

    def _skip_setup(self, patches: Patches) -> None:
        """Leaves out what `set_up_ahead` has done."""
        generators = self._after_setup
        if generators:
            patches.set(self._trainer._data_connector, "prepare_data", lambda: Defaults(HOST).load_state_dict(generators))
            for name in ("_call_lightning_datamodule_hook", "_call_lightning_module_hook"):
                patches.wrap(self._package.part("trainer.call"), name, self._unless_setup)

    def _unless_setup(self, plain: Callable[..., Any], trainer: Any, name: str, *arguments: Any, **named: Any) -> Any:
        return None if name == "setup" and trainer is self._trainer else plain(trainer, name, *arguments, **named)

    def _module_hook(self, plain: Callable[..., Any], trainer: Any, name: str, *arguments: Any, **named: Any) -> Any:
        if name not in START and name not in BUILDERS or trainer is not self._trainer:
            return plain(trainer, name, *arguments, **named)
        return self._once(name, lambda: plain(trainer, name, *arguments, **named))

    def _callback_hooks(self, plain: Callable[..., Any], trainer: Any, name: str, *arguments: Any, **named: Any) -> None:
        if name not in START or trainer is not self._trainer:
            plain(trainer, name, *arguments, **named)
            return
        module, stock = trainer.lightning_module, self._package.root.callbacks
        before, module._current_fx_name = module._current_fx_name, name
        for index, callback in enumerate(trainer.callbacks):

            def hook(callback: Any = callback) -> None:
                getattr(callback, name)(trainer, module, *arguments, **named)

            if self._package.is_scripts(callback, name) and not isinstance(callback, stock.ProgressBar):
                self._once((index, name), hook)
            elif not (self._run.step and isinstance(callback, stock.ModelSummary)):
                hook()
        module._current_fx_name = before

    def _set_up_data(self, plain: Callable[[], None]) -> None:
        before = collectives()
        plain()
        self._data_collectives += collectives() - before

    def _once(self, key: Hashable, hook: Callable[[], Any]) -> Any:
        run, former = self._run, self._calls.get(key)
        place = run.rank, run.world_size
        if former and not former.communicates and (key in BUILDERS or run.step and former.place == place):
            if former.loads_data:
                self._trainer.fit_loop.setup_data()
            Defaults(run.device).load_state_dict(former.generators)
            return former.result
        if former and key in BUILDERS:  # later hooks may hold on to what it built
            self._calls = {name: each for name, each in self._calls.items() if name in BUILDERS}
        module = self._trainer.lightning_module
        overwrites = former and former.writes and run.step
        trained = {name: tensor.to(HOST, copy=True) for name, tensor in _tensors(module).items()} if overwrites else {}
        self._calls[key] = self._observed(hook, place)
        with torch.no_grad():
            for name, tensor in _tensors(module).items() if trained else ():
                tensor.copy_(trained.get(name, tensor))
        return self._calls[key].result

    def _observed(self, hook: Callable[[], Any], place: tuple[int, int]) -> _Call:
        module, loop = self._trainer.lightning_module, self._trainer.fit_loop
        had_data, count, weights = loop._combined_loader is not None, collectives() - self._data_collectives, versions(module)
        result = hook()
        communicates = collectives() - self._data_collectives != count
        loads_data = loop._combined_loader is not None and not had_data
        return _Call(result, place, communicates, loads_data, versions(module) != weights, Defaults(self._run.device).state_dict())


def _tensors(module: torch.nn.Module) -> dict[str, torch.Tensor]:
    return {name: tensor.detach() for name, tensor in (*module.named_parameters(), *module.named_buffers())}
