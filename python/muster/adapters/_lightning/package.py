"""The parts of Lightning that the adapter uses. They come from `lightning.pytorch` or from `pytorch_lightning`, which
are separate copies of the same code."""

from __future__ import annotations

import functools
import importlib
from types import ModuleType
from typing import Any

VERSIONS = ("2.6",)

# The private names that the adapter replaces or calls, by module.
PRIVATE = {
    "trainer.trainer": ("Trainer._fit_impl", "Trainer._run_stage", "Trainer._run_sanity_check"),
    "trainer.call": ("_call_callback_hooks", "_call_lightning_module_hook", "_call_lightning_datamodule_hook"),
    "trainer.connectors.accelerator_connector": ("_AcceleratorConnector", "TorchElasticEnvironment"),
    "trainer.connectors.callback_connector": ("_CallbackConnector._attach_model_callbacks",),
    "trainer.connectors.checkpoint_connector": ("_CheckpointConnector._select_ckpt_path",),
    "trainer.connectors.data_connector": ("_DataConnector._prepare_dataloader", "_DataLoaderSource.dataloader"),
    "trainer.connectors.logger_connector.logger_connector": ("_LoggerConnector.configure_logger",),
    "trainer.connectors.logger_connector.result": ("_Metadata", "_ResultMetric", "_Sync"),
    "loops.fit_loop": ("_select_data_fetcher", "_set_sampler_epoch", "_FitLoop.on_run_start", "_FitLoop.on_run_end"),
    "loops.training_epoch_loop": ("_TrainingEpochLoop.on_advance_end", "_TrainingEpochLoop._broadcast_sigterm_tensor"),
    "loops.optimization.automatic": ("_AutomaticOptimization._training_step",),
    "loggers.csv_logs": ("ExperimentWriter._check_log_dir_exists", "CSVLogger._get_next_version"),
    "loggers.tensorboard": ("TensorBoardLogger._get_next_version",),
    "strategies.ddp": ("reset_seed",),
    "utilities.combined_loader": ("_SUPPORTED_MODES",),
}


class Package:
    """One of the two packages."""

    def __init__(self, root: ModuleType) -> None:
        self.root: Any = root
        self.name = root.__name__

    def part(self, name: str) -> Any:
        return importlib.import_module(f"{self.name}.{name}")

    def why_unknown(self) -> str | None:
        """None if this is a version whose loops the adapter follows."""
        version = getattr(self.root, "__version__", "of an unknown version")
        if ".".join(version.split(".")[:2]) not in VERSIONS:
            return f"Muster knows Lightning {', '.join(VERSIONS)}, and this is {version}"
        for module, names in PRIVATE.items():
            for name in names:
                try:
                    functools.reduce(getattr, name.split("."), self.part(module))
                except (ImportError, AttributeError):
                    return f"Lightning {version} has no {module}.{name}"
        return None

    def is_scripts(self, owner: Any, hook: str) -> bool:
        """Whether the code of this hook is not Lightning's."""
        method = getattr(owner, hook, None)
        return method is not None and not (getattr(method, "__module__", None) or "").startswith(f"{self.name}.")
