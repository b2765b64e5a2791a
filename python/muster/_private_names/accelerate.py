"""What the adapters of Trainer and of a script's own loop rely on in Accelerate."""

NAMES = (
    "accelerate.accelerator:Accelerator._models",
    "accelerate.accelerator:Accelerator._optimizers",
    "accelerate.accelerator:Accelerator._dataloaders",
    "accelerate.state:PartialState._shared_state",
    "accelerate.state:AcceleratorState._shared_state",
    "accelerate.state:GradientState.dataloader_references",
    "accelerate.optimizer:patch_optimizer_step(accelerated_optimizer, method)",
    "accelerate.optimizer:AcceleratedOptimizer.optimizer",
    "accelerate.optimizer:AcceleratedOptimizer.scaler",
    "accelerate.optimizer:AcceleratedOptimizer._optimizer_original_step_method",
    "accelerate.optimizer:AcceleratedOptimizer._optimizer_patched_step_method",
    "accelerate.optimizer:AcceleratedOptimizer._accelerate_step_called",
    "accelerate.data_loader:DataLoaderAdapter.base_dataloader",
    "accelerate.data_loader:DataLoaderShard.iteration",
    "accelerate.data_loader:DataLoaderShard.rng_types",
    "accelerate.data_loader:DataLoaderShard.end_of_dataloader",
    "accelerate.data_loader:DataLoaderDispatcher._fetch_batches",
    "accelerate.data_loader:DataLoaderDispatcher._drop_last",
)

# Only for Trainer, which prepares its model again in each group. Accelerate sets these on the model.
MODEL_MARKS = (
    "accelerate.accelerator:Accelerator._is_accelerate_prepared",
    "accelerate.accelerator:Accelerator._original_forward",
)

# Only for Trainer with FSDP2.
SHARDING = (
    "accelerate.accelerator:fsdp2_prepare_model(accelerator, model)",
    "accelerate.utils.fsdp_utils:fsdp2_load_full_state_dict(accelerator, model)",
    "accelerate.utils.fsdp_utils:get_parameters_from_modules(modules, model, device)",
)

# Only for a script's own loop.
LOOPS = (
    "accelerate.accelerator:Accelerator._schedulers",
    "accelerate.accelerator:Accelerator._custom_objects",
    "accelerate.accelerator:Accelerator.step",
    "accelerate.accelerator:Accelerator.flag_tensor",
    "accelerate.accelerator:Accelerator.parallelism_config",
    "accelerate.optimizer:AcceleratedOptimizer._is_overflow",
)
