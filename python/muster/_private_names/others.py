"""Private names of further libraries. The code that uses a name first checks that it exists."""

IF_PRESENT = (
    "numpy.random:RandomState._bit_generator",  # without it, the generator's state is read in each step
    "torch.utils.tensorboard:SummaryWriter._get_file_writer",  # reopens a closed writer, to purge repeated steps
    "transformers.integrations:WandbCallback._initialized",  # also of MLflowCallback; a survivor that becomes rank 0 opens the run
    "wandb.sdk.wandb_config:Config._sanitize",  # lets a script set the configuration of a run that Muster has resumed
)

# How an edited learning rate reaches the optimizers and schedulers within these wrappers. Without a name, the saved rate stays.
OF_WRAPPERS = (
    "accelerate.scheduler:AcceleratedScheduler.scheduler",
    "accelerate.scheduler:AcceleratedScheduler.optimizers",
    "deepspeed.runtime.bf16_optimizer:BF16_Optimizer.optimizer",
    "deepspeed.runtime.fp16.fused_optimizer:FP16_Optimizer.optimizer",
    "deepspeed.runtime.fp16.unfused_optimizer:FP16_UnfusedOptimizer.optimizer",
    "deepspeed.runtime.zero.stage_1_and_2:DeepSpeedZeroOptimizer.optimizer",
    "deepspeed.runtime.zero.stage3:DeepSpeedZeroOptimizer_Stage3.optimizer",
    "megatron.core.optimizer.optimizer:MegatronOptimizer.optimizer",
    "megatron.core.optimizer.optimizer:ChainedOptimizer.chained_optimizers",
)

OF_COLOSSAL = ("colossalai.zero.low_level:LowLevelZeroOptimizer._force_wait_all_gather",)

# Keys in a row of Weights & Biases.
OF_WANDB = ("_step", "_timestamp")

# What a forked rank draws or reads again, since its parent has done so at an import.
OF_PRELOAD = (
    "numpy.random.mtrand:_rand",
    "lightning.fabric.utilities.rank_zero:_get_rank",
    "multiprocess.process:_current_process",
    "rich.style:_id_generator",
    "sympy.core.symbol:Dummy._prng",
    "sympy.core.symbol:Dummy._base_dummy_index",
    "torch.distributed.nn.jit.instantiator:_TEMP_DIR",
)
