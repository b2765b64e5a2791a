"""What Megatron's adapters rely on. Megatron promises to keep none of the names in `training`, although they have no underscore."""

TRAINING = "megatron.training.training"
CHECKPOINTING = "megatron.core.dist_checkpointing"

CORE = (
    f"{CHECKPOINTING}.state_dict_utils:save_preprocess",
    f"{CHECKPOINTING}.state_dict_utils:load_preprocess",
    f"{CHECKPOINTING}.utils:extract_sharded_base",
    f"{CHECKPOINTING}.mapping:apply_factory_merges",
    f"{CHECKPOINTING}.dict_utils:dict_list_map_outplace",
    "megatron.core.optimizer.distrib_optimizer:DistributedOptimizer.sharded_param_state_dp_reshardable",
    "megatron.core.optimizer.distrib_optimizer:DistributedOptimizer.is_stub_optimizer",
    "megatron.core.parallel_state:get_expert_data_parallel_world_size",
    "megatron.core.tensor_parallel:convert_cuda_rng_state",
    "megatron.core.tensor_parallel:is_graph_safe_cuda_rng_tracker",
    "megatron.core.utils:unwrap_model",
)

NAMES = (
    f"{TRAINING}:setup_model_and_optimizer",
    f"{TRAINING}:load_checkpoint(ddp_model, optimizer, opt_param_scheduler)",
    f"{TRAINING}:save_checkpoint",
    f"{TRAINING}:train_step",
    f"{TRAINING}:checkpoint_and_decide_exit(model, optimizer, opt_param_scheduler, iteration, num_floating_point_operations_so_far)",
    f"{TRAINING}:should_disable_forward_pre_hook(args)",
    f"{TRAINING}:force_param_sync(model_chunks)",
    f"{TRAINING}:update_num_microbatches(consumed_samples, verbose)",
    f"{TRAINING}:get_args",
    "megatron.training.checkpointing",
    *CORE,
)

BRIDGE_TRAINING = "megatron.bridge.training"
BRIDGE_ENTRY = f"{BRIDGE_TRAINING}.pretrain:_pretrain(state, forward_step_func, callback_manager)"
BRIDGE = (
    BRIDGE_ENTRY,
    f"{BRIDGE_TRAINING}.pretrain:setup",
    f"{BRIDGE_TRAINING}.setup:setup_optimizer(model)",
    f"{BRIDGE_TRAINING}.setup:_should_load_checkpoint",
    f"{BRIDGE_TRAINING}.setup:_preserve_rng_state",
    f"{BRIDGE_TRAINING}.train:_should_skip_and_handle_iteration",
    f"{BRIDGE_TRAINING}.train:train_step",
    f"{BRIDGE_TRAINING}.train:checkpoint_and_decide_exit",
    f"{BRIDGE_TRAINING}.train:save_checkpoint_and_time",
    f"{BRIDGE_TRAINING}.train:should_disable_forward_pre_hook(use_megatron_fsdp, use_distributed_optimizer, overlap_param_gather)",
    f"{BRIDGE_TRAINING}.train:uses_distributed_optimizer",
    f"{BRIDGE_TRAINING}.train:force_param_sync(model, optimizer)",
    f"{BRIDGE_TRAINING}.train:update_num_microbatches(consumed_samples, verbose)",
    f"{BRIDGE_TRAINING}.state:TrainState.floating_point_operations_so_far",
    f"{BRIDGE_TRAINING}.callbacks:VALID_EVENTS",
    f"{BRIDGE_TRAINING}.callbacks:CallbackManager.list_callbacks",
    f"{BRIDGE_TRAINING}.gtp:is_gtp_remat_active",
    *CORE,
)

# For `--background-saves`. Later releases write through PyTorch's writer, and earlier releases through Megatron's own.
STOCK_WRITER = f"{CHECKPOINTING}.strategies.torch:_get_filesystem_writer"
OWN_WRITER = f"{CHECKPOINTING}.strategies.filesystem_async:FileSystemWriterAsync.prepare_write_data(plan, planner)"
BACKGROUND_SAVES = (
    f"{OWN_WRITER} | {STOCK_WRITER}",
    f"{CHECKPOINTING}.strategies.torch:TorchDistSaveShardedStrategy.separation_hint",
    "megatron.core.msc_utils:MultiStorageClientFeature",
)
