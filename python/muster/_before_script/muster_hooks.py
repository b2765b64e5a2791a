"""Lets Muster act in a rank when its script imports a framework or steps an optimizer. Until then the package stays unloaded."""

from __future__ import annotations

import os
import sys

if __package__:
    from . import muster_gpus, muster_inputs, muster_reads, muster_undo
else:  # `sitecustomize` has imported this module
    import muster_gpus  # type: ignore[no-redef]
    import muster_inputs  # type: ignore[no-redef]
    import muster_reads  # type: ignore[no-redef]
    import muster_undo  # type: ignore[no-redef]

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable, Sequence
    from importlib.machinery import ModuleSpec
    from types import ModuleType
    from typing import Any

    WhenRank = Callable[[Callable[[], object]], object]

ENTRY_POINTS = "muster.adapters"

# Like the entry points: the module that activates an adapter, and the adapter's class.
ADAPTERS = {
    "lightning.pytorch": "muster._frameworks.lightning:LightningAdapter",
    "megatron.bridge.training.pretrain": "muster._frameworks.megatron:BridgeAdapter",
    "megatron.training.training": "muster._frameworks.megatron:MegatronAdapter",
    "pytorch_lightning": "muster._frameworks.lightning:LightningAdapter",
    "torchtitan.trainer": "muster._frameworks.torchtitan:TitanAdapter",
    "transformers.trainer": "muster._frameworks.trainer:TrainerAdapter",
}
# The modules that Muster acts on in a script that is restarted as a whole, with their kind in `muster._frameworks.hooks`.
FRAMEWORKS = {
    "transformers.trainer_utils": "",
    "muster._frameworks.resumable": "",
    **ADAPTERS,
    "accelerate.accelerator": "accelerate",
    "lightning.fabric.fabric": "fabric",
    "lightning_fabric.fabric": "fabric",
    "deepspeed.runtime.engine": "deepspeed",
    "deepspeed.runtime.pipe.engine": "pipeline",
    "torch.distributed.checkpoint": "dcp",
    "megatron.core.dist_checkpointing.strategies.torch": "megatron",
}
# The modules of loggers, with the module in `muster._loggers` that serves each.
LOGGERS = {"torch.utils.tensorboard.writer": "tensorboard", "mlflow.tracking.client": "mlflow", "wandb": "wandb"}
LAUNCHER = "accelerate.commands.launch"  # the script runs in a child of its process


def at_once(action: Callable[[], object]) -> None:
    action()


def begin(setting: str, folder: str, when_rank: WhenRank = at_once) -> bool:
    """Sets the hooks in a rank of an unmanaged command. Returns whether this process is such a rank.

    setting: the value of MUSTER_HOOKS, SECONDS:FOLDER, which are the time that a stop may take and the run folder
    folder: the folder of `sitecustomize`
    when_rank: calls an action that depends on the state of the run; a spare defers the action until the restart
    """
    seconds, _, run = setting.partition(":")
    if not os.environ.get("TORCHELASTIC_ERROR_FILE", "").startswith(run + os.sep):
        return False  # a rank of a torchrun that the rank has started

    def hand_on(_: ModuleType | None = None) -> None:
        os.environ["MUSTER_HOOKS"] = setting
        os.environ["PYTHONPATH"] = os.pathsep.join(filter(None, [folder, os.environ.get("PYTHONPATH")]))

    def attach(module: ModuleType) -> None:
        if "torch" in sys.modules:
            hooks = __import__("muster._frameworks.hooks", fromlist=["imported"])
            hooks.imported(kinds[module.__name__], module, float(seconds), run, when_rank)

    kinds = {**FRAMEWORKS, **(registered_adapters() if _may_have_adapters() else {})}
    for name in kinds:
        when_imported(name, attach)
    follow_loggers(run, when_rank)
    follow_files(run, when_rank)
    gate_gpus()
    when_imported("torch.optim.optimizer", lambda module: _OptimizerHooks(module, float(seconds), run))
    if LAUNCHER in getattr(sys, "orig_argv", ()):  # `python -m` runs a module without importing it
        hand_on()
    else:
        when_imported(LAUNCHER, hand_on)
    return True


def registered_adapters() -> dict[str, str]:
    """The adapters that other packages register as entry points, in the form of ADAPTERS."""
    import importlib.metadata

    points: Any = importlib.metadata.entry_points()
    group = points.select(group=ENTRY_POINTS) if hasattr(points, "select") else points.get(ENTRY_POINTS, ())  # before Python 3.10
    return {entry.name: entry.value for entry in group}


def _may_have_adapters() -> bool:
    """Spares most scripts the modules and the time that `importlib.metadata` takes."""
    for folder in filter(os.path.isdir, sys.path):
        for name in os.listdir(folder) if os.access(folder, os.R_OK) else ():
            try:
                if name.endswith("-info"):
                    with open(os.path.join(folder, name, "entry_points.txt"), "rb") as file:
                        if ENTRY_POINTS.encode() in file.read():
                            return True
            except OSError:
                continue
    return False


def follow_loggers(run: str, when_rank: WhenRank = at_once) -> None:
    """Runs in a managed worker too. The package imports PyTorch, so the hooks wait until the script has imported PyTorch."""

    def attach(name: str) -> None:
        __import__("muster._loggers.hooks", fromlist=["imported"]).imported(LOGGERS[name], sys.modules[name], run, when_rank)

    def follow(name: str) -> None:
        when_imported(name, lambda _: when_imported("torch", lambda _: attach(name)))

    for name in LOGGERS if "MUSTER_LOGGERS" in os.environ else ():
        follow(name)


def gate_gpus() -> None:
    """Runs in a managed worker too."""
    when_imported("torch.cuda", muster_gpus.gate)


def follow_files(run: str, when_rank: WhenRank = at_once) -> None:
    """Runs in a managed worker too. A later start of the run compares the files that the script reads, and a rehearsal undoes its writes."""
    muster_undo.begin(when_imported)
    if run and "MUSTER_KEY_FILE" in os.environ and not muster_reads.current():
        reads = muster_reads.Reads(run, when_imported)
        when_rank(reads.begins)
        when_rank(lambda: muster_inputs.leave_at_exit(reads))


class _OptimizerHooks:
    """Loads the package at the first update. To `torch.compile` the hooks are empty, unless the update breaks the graph anyway."""

    def __init__(self, module: ModuleType, stop_seconds: float, run: str) -> None:
        self._module, self._setting, self._process = module, (stop_seconds, run), os.getpid()
        self._updates: Callable[[Any, bool], None] | None = None
        self._is_loaded = False
        self._is_compiling: Callable[[], bool] = bool
        self._breaking: tuple[type, ...] = ()
        self._call = self._pass_on
        if hasattr(module, "register_optimizer_step_pre_hook"):  # from PyTorch 2 on
            when_imported("torch._dynamo", self._hide_from)
            module.register_optimizer_step_pre_hook(self._before)
            module.register_optimizer_step_post_hook(self._after)

    def _hide_from(self, dynamo: ModuleType) -> None:
        self._is_compiling = getattr(sys.modules.get("torch.compiler"), "is_compiling", None) or dynamo.is_compiling
        self._call = dynamo.disable(self._pass_on)
        self._breaking = tuple(kind for kind in vars(sys.modules["torch.optim"]).values() if _breaks_graph(getattr(kind, "step", None)))

    def _before(self, optimizer: Any, *_: Any) -> None:
        if not self._is_compiling() or type(optimizer) in self._breaking:
            self._call(optimizer, False)

    def _after(self, optimizer: Any, *_: Any) -> None:
        if not self._is_compiling() or type(optimizer) in self._breaking:
            self._call(optimizer, True)

    def _pass_on(self, optimizer: Any, is_after: bool) -> None:
        if not self._is_loaded and os.getpid() == self._process:
            self._is_loaded = True
            _act(self._load, self._module)
        if self._updates:
            self._updates(optimizer, is_after)

    def _load(self, _: ModuleType) -> None:
        self._updates = __import__("muster._frameworks.hooks", fromlist=["first_update"]).first_update(*self._setting)


def _breaks_graph(step: Any) -> bool:
    return hasattr(step, "__code__") and ("graph_break" in step.__code__.co_names or _breaks_graph(getattr(step, "__wrapped__", None)))


def when_imported(name: str, action: Callable[[ModuleType], object]) -> None:
    """Calls the action once with the module: now if it is loaded, else as soon as its code has run.

    The packages around the module may still be loading then. An action that raises costs one line on standard error.
    A process that is forked later runs no pending action.
    """
    module = sys.modules.get(name)
    if module is not None:
        _act(action, module)
        return
    if _finder not in sys.meta_path:
        sys.meta_path.insert(0, _finder)
    _finder.pending.setdefault(name, []).append((os.getpid(), action))


def _act(action: Callable[[ModuleType], object], module: ModuleType) -> None:
    try:
        action(module)
    except Exception as error:  # noqa: BLE001  # the script runs without Muster's help
        print(f"muster: the hook for {module.__name__} failed, and the script continues without it: {error!r}", file=sys.stderr)


class _Finder:
    """Finds nothing itself. It asks the other finders, and has their loader report when the module's code has run."""

    def __init__(self) -> None:
        self.pending: dict[str, list[tuple[int, Callable[[ModuleType], object]]]] = {}
        self._asking: set[str] = set()  # other finders of this kind ask this finder in turn

    def find_spec(self, name: str, path: Sequence[str] | None = None, target: ModuleType | None = None) -> ModuleSpec | None:
        if name not in self.pending or name in self._asking:
            return None
        self._asking.add(name)
        try:
            specs = (finder.find_spec(name, path, target) for finder in list(sys.meta_path) if hasattr(finder, "find_spec"))
            spec = next((spec for spec in specs if spec), None)
        finally:
            self._asking.discard(name)
        if spec and hasattr(spec.loader, "exec_module") and hasattr(spec.loader, "__dict__"):
            self._follow(spec.loader, name)
        return spec

    def _follow(self, loader: Any, name: str) -> None:
        """The loader keeps its type, which libraries look at. It may serve other modules too."""
        execute = loader.exec_module

        def exec_module(module: ModuleType) -> None:
            execute(module)
            if module.__name__ == name:
                for process, action in self.pending.pop(name, ()):
                    if process == os.getpid():
                        _act(action, sys.modules.get(name, module))

        loader.exec_module = exec_module


_finder = _Finder()
