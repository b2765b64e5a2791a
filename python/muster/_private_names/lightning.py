"""The private names of Lightning and Fabric that Muster relies on. All members of a private class count as private.

Each table maps a module, or a class in it, to its names. Modules are relative to the package, since Lightning is installed as
`lightning.pytorch` and `lightning.fabric`, or as `pytorch_lightning` and `lightning_fabric`.
"""

from __future__ import annotations

from typing import TYPE_CHECKING

from . import missing

if TYPE_CHECKING:
    Names = dict[str, tuple[str, ...]]

_CONNECTORS = "trainer.connectors"
_RESULT = f"{_CONNECTORS}.logger_connector.result"

# Without one of these names, a script for the Trainer is restarted as a whole.
TRAINER: Names = {
    "callbacks:ModelCheckpoint": ("_link_checkpoint",),
    "core.module:LightningModule": ("_current_fx_name", "_device", "_on_before_batch_transfer", "_param_requires_grad_state"),
    "core.optimizer": ("_MockOptimizer",),
    "loggers.csv_logs:CSVLogger": ("_experiment", "_get_next_version", "_version"),
    "loggers.csv_logs:ExperimentWriter": ("_check_log_dir_exists", "log_dir", "metrics_file_path", "metrics_keys"),
    "loggers.tensorboard:TensorBoardLogger": ("_experiment", "_get_next_version", "_kwargs", "_version"),
    "loops.fetchers:_PrefetchDataFetcher": ("batches", "combined_loader", "done", "fetched", "length", "setup"),
    "loops.fit_loop": ("_select_data_fetcher", "_set_sampler_epoch"),
    "loops.optimization.automatic:_AutomaticOptimization": ("_training_step", "on_iteration_done"),
    "loops.optimization.automatic:ClosureResult": ("asdict", "loss"),
    "loops.progress:_BatchProgress": ("current", "increment_completed", "is_last_batch", "total"),
    "loops.progress:_ProcessedTracker": ("completed", "increment_by", "processed", "ready", "started"),
    "loops:_EvaluationLoop": (
        *("_combined_loader", "_data_source", "_has_run", "_last_val_dl_reload_epoch", "_results", "_seen_batches_per_dataloader"),
        *("on_iteration_done", "run", "setup_data"),
    ),
    "loops:_FitLoop": (
        *("_combined_loader", "_data_fetcher", "_data_source", "_last_train_dl_reload_epoch", "_restarting", "advance", "epoch_loop"),
        *("epoch_progress", "load_state_dict", "on_advance_end", "on_advance_start", "on_iteration_done", "on_run_end", "on_run_start"),
        *("setup_data", "state_dict"),
    ),
    "loops:_TrainingEpochLoop": (
        *("_batches_that_stepped", "_results", "advance(data_fetcher)", "automatic_optimization", "batch_idx", "batch_progress"),
        *("manual_optimization", "on_advance_end(data_fetcher)", "on_iteration_done", "on_run_start(data_fetcher)", "reset", "val_loop"),
    ),
    "strategies:DDPStrategy": ("_configure_launcher", "_ddp_comm_state", "_start_method"),
    "strategies:SingleDeviceStrategy": ("_root_device",),
    "trainer.call": ("_call_callback_hooks", "_call_lightning_datamodule_hook", "_call_lightning_module_hook"),
    "trainer.trainer:Trainer": (
        *("_callback_connector", "_checkpoint_connector", "_data_connector", "_logger_connector", "_signal_connector"),
        *("_fit_impl(model, train_dataloaders, val_dataloaders, datamodule)", "_run_sanity_check", "fit_loop"),
    ),
    f"{_CONNECTORS}.accelerator_connector": ("_AcceleratorConnector(devices, num_nodes, strategy)",),
    f"{_CONNECTORS}.callback_connector:_CallbackConnector": ("_attach_model_callbacks",),
    f"{_CONNECTORS}.checkpoint_connector:_CheckpointConnector": ("_ckpt_path", "_select_ckpt_path", "_user_managed"),
    f"{_CONNECTORS}.data_connector:_DataConnector": ("_prepare_dataloader(shuffle, mode)", "attach_data(datamodule)", "prepare_data"),
    f"{_CONNECTORS}.data_connector:_DataLoaderSource": ("dataloader", "instance", "is_module", "name"),
    f"{_CONNECTORS}.logger_connector.logger_connector:_LoggerConnector": (
        *("_callback_metrics", "_current_fx", "_first_loop_iter", "_logged_metrics", "_progress_bar_metrics"),
        *("configure_logger", "on_batch_end", "update_train_step_metrics"),
    ),
    f"{_CONNECTORS}.signal_connector:_SignalConnector": ("register_signal_handlers",),
    _RESULT: ("_Sync(fn, _should, _op, rank_zero_only)",),
    f"{_RESULT}:_Metadata": (
        *("_sync", "is_max_reduction", "is_mean_reduction", "is_min_reduction", "is_sum_reduction", "metric_attribute", "on_epoch"),
        *("reduce_fx", "sync"),
    ),
    f"{_RESULT}:_ResultCollection": ("batch", "batch_size", "dataloader_idx"),
    f"{_RESULT}:_ResultMetric": ("cumulated_batch_size", "has_reset", "is_tensor", "meta", "value"),
    f"{_RESULT}:_Sync": ("op", "should"),
    "utilities.combined_loader": ("_SUPPORTED_MODES", "tree_unflatten"),
    "utilities.combined_loader:CombinedLoader": ("_iterator", "_mode", "_spec"),
}

# Without one of these names, a loop on Fabric is restarted as a whole.
FABRIC: Names = {
    "fabric:Fabric": ("_callbacks",),
    "loggers:TensorBoardLogger": ("_version",),
    "strategies:DDPStrategy": ("_set_world_ranks",),
    "wrappers": ("_set_sampler_epoch",),
    "wrappers:_FabricDataLoader": ("_dataloader", "_device", "_num_iter_calls", "device"),
    "wrappers:_FabricModule": ("_device", "_original_module"),
    "wrappers:_FabricOptimizer": ("optimizer",),
}

# The next tables serve scripts that are restarted as a whole. A missing name costs only its table's feature.

# To resume with the next batch of the epoch.
POSITION: Names = {
    "loops.fetchers:_DataFetcher": ("combined_loader", "fetched"),
    "loops.progress:_BatchProgress": ("current",),
    "loops.progress:_ProcessedTracker": ("ready",),
    "loops:_TrainingEpochLoop": ("batch_progress", "on_run_start(data_fetcher)", "trainer"),
}

# To resume from memory under the DeepSpeed and FSDP strategies, in addition to TRAINER.
SNAPSHOTS: Names = {
    "trainer.connectors.checkpoint_connector:_CheckpointConnector": ("_loaded_checkpoint", "_select_ckpt_path", "dump_checkpoint", "resume_start"),
}

# To save at a stop under the names that ModelCheckpoint would choose.
SAVE_AT_STOP: Names = {
    "callbacks:ModelCheckpoint": (
        *("_get_metric_interpolated_filepath_name", "_last_checkpoint_saved", "_last_global_step_saved", "_monitor_candidates"),
        *("_save_checkpoint", "_save_last_checkpoint", "_save_topk_checkpoint"),
    ),
}

# To recognize a torn checkpoint, which is a folder or a file. The names are the same in Fabric.
CHECKPOINT_LAYOUT: Names = {
    "strategies:FSDPStrategy": ("_state_dict_type",),
    "strategies:ModelParallelStrategy": ("_save_distributed_checkpoint",),
}

# To count the steps of a loop on Fabric.
FABRIC_STEPS: Names = {"wrappers:_FabricOptimizer": ("optimizer", "step")}

# Not probed: these names are used where they exist, and no result depends on them elsewhere. Lightning 2.5.0 lacks the last two.
OPTIONAL: Names = {
    "callbacks:ModelCheckpoint": ("_last_time_checked",),
    "core.module:LightningModule": ("_hparams", "_hparams_initial"),
    "trainer.call": ("_interrupt",),
    "loops:_TrainingEpochLoop": ("_broadcast_sigterm_tensor",),
    "strategies:DDPStrategy": ("_pl_static_graph_delay_done",),
}


def entries(package: str, names: Names) -> list[str]:
    """Returns the names in the form that `missing` takes."""
    return [f"{package}.{owner}{'.' if ':' in owner else ':'}{name}" for owner, members in names.items() for name in members]


def missing_in(package: str, names: Names) -> str | None:
    """Returns a sentence with the first name that the package lacks."""
    return missing(package, entries(package, names))
