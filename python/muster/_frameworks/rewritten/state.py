"""The whole state of a training loop: found when the loop is entered, registered in each group, and recorded in each step."""

from __future__ import annotations

import os
import pickle
import sys
from typing import Any, NamedTuple

import torch
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import IterableDataset

from ... import adapters
from ..._groups.spread import distinct, gather
from ..._objects.arguments import stand_in
from ..._objects.graph import Roots
from ..._objects.script_state import ScriptState
from ..._objects.whole import UnkeepableError
from ..._patching import Patches
from ..._recovery import ending, own_saves
from ..._snapshots.client import STORAGE
from ..._state.perrank import Early, PerRank, _is_metric, _Metric
from ..._state.plain import PlainState
from ..._state.validation import StateError
from ..._step_counting.origin import count_in, sample_of
from ..._tensors.memory import size_of
from ..._tensors.readback import Contents
from ...adapters._resuming import HAS_TRAINED, host_notes, prefer_newer_in_place
from ...run import Run
from .. import ddp
from . import passes, update_code
from .framework import Framework
from .inventory import Inventory
from .rewriting import Plan
from .variables import Recorder, settings

BYTES_MAX = 4 << 20  # the size limit of a record, which is written three times in each step
FABRICS = ("lightning.fabric", "lightning_fabric")


class OtherSizeError(UnkeepableError):
    """All ranks raise it."""


class Origin(NamedTuple):
    """How the loop was entered when training began.

    command: the script's digest, and the digests of its arguments
    settings: the scalars, by key
    of_each_rank: the keys of the settings that differ between the ranks
    """

    shape: str
    world_size: int
    command: list[str]
    settings: dict[str, Any]
    of_each_rank: list[str]


class LoopState:
    """Raises UnkeepableError if the loop cannot recover in place.

    scopes: the values of the variables when the loop is entered
    module: the name of the module that has the loop

    follows_script: the restored loop has taken settings that were changed since it was saved
    """

    def __init__(self, plan: Plan, scopes: list[dict[str, Any]], module: str) -> None:
        self._plan, self._module, self._script = plan, module, ScriptState()
        self._patches = Patches()
        self.framework = _framework(scopes)
        objection = self.framework.objection()
        if objection:
            raise UnkeepableError(objection)
        self.inventory = inventory = Inventory(plan.attributes)
        inventory.note("framework", self.framework.owner)
        self.framework.survey(inventory)
        for scope in scopes:
            for name in sorted(scope):
                inventory.add(name, scope[name])
        for source in inventory.sources.values():
            passes.follow(type(source.loader))
        self._wrappers = [layer for layer in inventory.layers if isinstance(layer, DistributedDataParallel)]
        self._check_models()
        self._is_direct = plan.direct and len(inventory.optimizers) == 1 and not update_code.has_own_step(inventory)
        self.metrics = [_Metric(each) for each in inventory.stateful.values() if _is_metric(each)]
        self._trainable = [each.requires_grad for each in inventory.parameters]
        self.recorder = Recorder(inventory, self.framework.derive)
        self._initial = self.recorder.dumps(scopes)
        self.check_size(self._initial, scopes)
        scalars = {key: holder[name] for key, holder, name in settings(scopes, inventory)}
        self._own = Origin(plan.shape, int(os.environ["WORLD_SIZE"]), [plan.source, *map(stand_in, sys.argv[1:])], scalars, [])
        self._origin = b""
        self._own_count = self._count()  # more than 0 if the script has loaded a checkpoint
        self._own_weights, self._own_settings = sample_of(inventory.optimizers[0]), repr(sorted(scalars.items()))
        self._saved: Any = None
        self.follows_script = False

    def _count(self) -> int:
        return max(map(count_in, self.inventory.optimizers))

    def _own_step(self, run: Run) -> int:
        """A snapshot in memory is recent, and resumes more exactly than the script would. But a new start may take the script's
        settings, and those from a later checkpoint do not fit the snapshot."""
        saves, is_stored = own_saves.current, run.form.get("restoreFrom") == STORAGE
        steps = [self._own_count, self.framework.own_step() if is_stored else 0]
        has_counters = saves and saves.first_step is not None and saves.step_of(self._own_settings) is None  # and not only weights
        if saves and run.step and has_counters and (is_stored or not host_notes().has(HAS_TRAINED)):
            steps += [self.framework.own_step(), saves.step_of(self._own_weights) or 0]
        return max(steps)

    def _watch_saves(self, run: Run) -> None:
        """SGD counts no steps, so a later start looks up the weights that its script has loaded."""

        def step() -> int:
            return self._count() or ((own_saves.current and own_saves.current.first_step) or 0) + run.step

        def weights() -> str | None:
            sample = sample_of(self.inventory.optimizers[0])
            return None if sample == self._own_weights else sample  # values that stand still would pass for any step

        own_saves.watch_torch_save(self._patches, step, weights)

    def _check_models(self) -> None:
        inventory = self.inventory
        for objection in filter(None, map(ddp.objection, self._wrappers)):
            raise UnkeepableError(objection)
        synchronized = (
            inventory.parameters if os.environ["WORLD_SIZE"] == "1" else [p for each in self._wrappers for p in each.parameters()]
        )
        trained = {p for optimizer in inventory.optimizers for group in optimizer.param_groups for p in group["params"] if p.requires_grad}
        if not trained:
            raise UnkeepableError("it has no optimizer when it begins")
        if not trained <= set(synchronized):
            raise UnkeepableError("it trains parameters that DDP does not synchronize")
        if self._plan.copies_model and sum(map(size_of, inventory.parameters)) > BYTES_MAX:
            raise UnkeepableError("it keeps a copy of the model in a variable")

    def check_size(self, record: bytes, scopes: list[dict[str, Any]]) -> None:
        if len(record) > BYTES_MAX:
            raise UnkeepableError(f"`{self.recorder.copier.culprit(scopes)}` is too large to copy in each step")

    def is_final_before_update(self) -> bool:
        """Whether no code of the script runs between the record before the update and the commit."""
        return self._is_direct and not update_code.has_own_hook(self.inventory.optimizers[0])

    def options(self) -> dict[str, Any]:
        """Returns the options for `adapters.attempts`. The shard of a stream depends on the rank, so it is not compared."""
        datasets = [source.loader.dataset for source in self.inventory.sources.values()]
        inputs = {"the data": [each for each in datasets if not isinstance(each, IterableDataset)]}
        return {"cpu": self.framework.owner.device.type == "cpu", "inputs": inputs}

    def source_of(self, loader: Any) -> passes.Source | None:
        sources = self.inventory.sources
        if id(loader) in sources:
            return sources[id(loader)]
        derived = self.framework.derive(loader)
        return sources.get(id(derived[1][0])) if derived else None

    def syncs_buffers(self) -> tuple[bool, ...]:
        return tuple(map(ddp.syncs_buffers, self._wrappers))

    def set_syncs_buffers(self, flags: tuple[bool, ...]) -> None:
        for wrapper, syncs in zip(self._wrappers, flags):
            ddp.set_syncs_buffers(wrapper, syncs)

    def record(self, values: list[dict[str, Any]], on_host: Contents) -> tuple[int, bytes, bytes]:
        return int(os.environ["RANK"]), self._origin, self.recorder.dumps(values, on_host)

    def restore(self, run: Run, current: Any) -> list[dict[str, Any]]:
        """Returns the values of the recorded variables; at step 0 those with which the loop was entered.

        current: returns a record once the loop runs, else None"""
        inventory = self.inventory
        self.framework.join(run)
        prefer_newer_in_place(run, lambda: self._own_step(run), counts_from_own=True, origin=self._own_settings)
        self._patches = Patches()
        self._watch_saves(run)
        for parameter, flag in zip(inventory.parameters, self._trainable):
            parameter.requires_grad_(flag)
        for wrapper in self._wrappers:
            ddp.attach(wrapper, run.device)
        self._saved, self.follows_script = None, False
        loop = PlainState(lambda: current() or self._saved, lambda saved: setattr(self, "_saved", saved))
        early = self.is_final_before_update()
        positions = {f"muster.data{number}": each.position.state(run) for number, each in enumerate(inventory.sources.values())}
        run.agree_on_updates()
        if not run.step:
            self._script.start_over()
        self._script.attach(run, inventory.optimizers)
        # Another optimizer may draw from the script's generator only now and then, which no earlier step would have shown.
        is_stock = early and type(inventory.optimizers[0]).__module__.startswith("torch.optim.")
        stateful = {name: Early(each) if is_stock else each for name, each in inventory.stateful.items()}
        run.restore(**{"muster.loop": PerRank(loop, lambda others: others[0], early)}, **stateful, **positions)
        self.framework.restored()
        self._script.watch(self._roots)
        self._script.revert()
        inventory.note_groups()
        for optimizer in inventory.optimizers if run.step else ():
            vars(optimizer)["_opt_called"] = True  # or a scheduler warns that it comes before the first update
        try:
            values = self._resume(run) if run.step else self._begin(run)
        except UnkeepableError as problem:
            if run.world_size == adapters.first_world_size() and self.can_step_down(run):
                run.step_down(f"the loop in {self._plan.where} cannot continue from step {run.step}: {problem}")
            text = f"the loop in {self._plan.where} cannot continue from step {run.step}, because {problem}. The run stops and its checkpoints are kept"
            if isinstance(problem, OtherSizeError) and run.is_new_start:
                ending.refuse(text, run.step)
            raise StateError(text) from None
        self._script.load()
        return values

    def can_step_down(self, run: Run) -> bool:
        """Whether a restart as a whole rolls back only steps of this start."""
        return self._script.can_step_down() and not run.is_new_start

    def _roots(self) -> Roots:
        """Returns the objects that the recorder does not restore."""
        inventory = self.inventory
        models = {name: each for name, each in inventory.stateful.items() if isinstance(each, torch.nn.Module) and not _is_metric(each)}
        walked = (torch.nn.Module, torch.optim.Optimizer)
        recorded = [each for each in inventory.objects.values() if _is_metric(each) or not isinstance(each, walked)]
        held = set(map(id, inventory.left.values())) - set(map(id, filter(inventory.records, inventory.left.values())))
        recorded = [each for each in recorded if id(each) not in held]
        return Roots(models, list(models.values()), inventory.optimizers, recorded, loop=self._module, held=inventory.left)

    def _begin(self, run: Run) -> list[dict[str, Any]]:
        self._check_world_size(run, self._own)
        ranks = distinct(gather(self._own.settings))
        differing = [key for key, value in self._own.settings.items() if any(repr(each.get(key)) != repr(value) for each in ranks)]
        self._origin = self._stored(self._own._replace(of_each_rank=differing))
        return self.recorder.loads(self._initial, run.device)

    def _resume(self, run: Run) -> list[dict[str, Any]]:
        if not isinstance(self._saved, tuple):
            raise UnkeepableError(self._saved or "the saved state has none of its variables")
        rank, origin, record = self._saved
        saved, own = Origin(*pickle.loads(origin)), self._own
        arguments = self.recorder.copier.arguments
        arguments.has_changed = False
        command = [saved.command[0], *map(stand_in, saved.command[1:])]  # earlier releases stored the arguments
        saved = saved._replace(command=command, settings=arguments.reveal(saved.settings, own.settings))
        self._check_world_size(run, saved)
        if saved.shape != own.shape:
            raise UnkeepableError("the statements around its update have changed")
        values = self.recorder.loads(record, run.device)
        # Otherwise a setting differs because this process has found a newer checkpoint of the script's own.
        is_changed = saved.command != own.command or (run.form.get("restoreFrom") and not self._plan.loads)
        borrowed = saved.of_each_rank if rank != run.rank else []
        for key, holder, name in list(settings(values, self.inventory)):
            if (
                key in saved.settings
                and holder[name] == saved.settings[key] != own.settings.get(key, holder[name])
                and (is_changed or key in borrowed)
            ):
                holder[name] = saved.settings[key] = own.settings[key]
                self.follows_script = self.follows_script or key not in saved.of_each_rank
        self.follows_script = self.follows_script or arguments.has_changed or saved.command[0] != own.command[0]
        self._origin = self._stored(saved._replace(command=own.command))
        return values

    def _stored(self, origin: Origin) -> bytes:
        return pickle.dumps(tuple(origin._replace(settings=self.recorder.copier.arguments.hide(origin.settings))))

    def _check_world_size(self, run: Run, origin: Origin) -> None:
        """The script's own counters and schedules count the batches of one rank."""
        if run.world_size != origin.world_size:
            raise OtherSizeError(f"with {run.world_size} ranks instead of {origin.world_size} its global batch would change")

    def release(self) -> None:
        """The loop has ended, and the script may delete its model."""
        self._patches.close()
        self.framework.release()

    def leave(self) -> None:
        """The group has ended."""
        self._patches.close()
        self.framework.leave()
        for wrapper in self._wrappers:
            ddp.detach(wrapper)


def _framework(scopes: list[dict[str, Any]]) -> Framework:
    """Looks at the variables, and into them, as for `self.accelerator`."""
    values = [value for scope in scopes for value in scope.values()]
    values += [inner for value in values if not isinstance(value, torch.nn.Module) for inner in getattr(value, "__dict__", {}).values()]
    found: dict[int, Framework] = {}
    for value in values:
        classes = {(kind.__module__, kind.__name__) for kind in type(value).__mro__}
        if ("accelerate.accelerator", "Accelerator") in classes:
            from .on_accelerate import OnAccelerate

            found[id(value)] = OnAccelerate(value)
        for package in (each for each in FABRICS if (f"{each}.fabric", "Fabric") in classes):
            from .on_fabric import OnFabric

            found[id(value)] = OnFabric(value, package)
    if len(found) != 1:
        raise UnkeepableError(f"it uses {'more than one' if found else 'no'} Accelerator or Fabric")
    return found.popitem()[1]
