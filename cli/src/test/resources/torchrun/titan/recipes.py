"""torchtitan's smallest Llama in bfloat16, for 0.4 and 0.5. It has dropout, shuffled data and an EMA, and each rank prints its state."""

import hashlib
import os
import sys
import time
from dataclasses import dataclass
from pathlib import Path
from typing import Any

import torch
from torch.optim.optimizer import register_optimizer_step_post_hook
from torchtitan.components.checkpointer import CheckpointManager
from torchtitan.components.optim import EMA, OptimizersContainer
from torchtitan.config.parallelism import ParallelismConfig
from torchtitan.models.common.attention.attention import InnerAttention
from torchtitan.trainer import Trainer
from torchtitan_recipes.tests.models.llama3 import llama3_debugmodel

sys.path.append(str(Path(__file__).parent.with_name("background")))
sys.path.append(str(Path(__file__).parents[2] / "frameworks"))
import snapshot_waits  # noqa: F401
from my_recipes import CausalAttention, provide_assets

STEPS = int(os.environ["STEPS"])
dropout = 0.1
updates = {"count": 0}  # the recipe's own counter, which fades the attention in


class NoisyAttention(CausalAttention):
    @dataclass(kw_only=True, slots=True)
    class Config(InnerAttention.Config):
        pass

    def forward(self, q_THK: torch.Tensor, k_THK: torch.Tensor, v_THV: torch.Tensor, **_: Any) -> torch.Tensor:
        faded = super().forward(q_THK, k_THK, v_THV) * min(1.0, (updates["count"] + 1) / 10)
        return torch.nn.functional.dropout(faded, dropout, self.training)


def print_state(optimizers: Any, *_: Any) -> None:
    if not isinstance(optimizers, OptimizersContainer) or isinstance(optimizers, EMA):
        return
    updates["count"] += 1
    digest, step = hashlib.sha256(), 0
    for optimizer in optimizers:
        for parameter, state in optimizer.state.items():
            digest.update(parameter.detach().to_local().cpu().numpy().tobytes())
            step = int(state["step"])
    os.write(1, f"weights of rank {os.environ['RANK']} after step {step}: {digest.hexdigest()[:16]}\n".encode())
    while Path(f"hold-{step}").exists():  # the test acts before this step commits
        time.sleep(0.05)


def recipe(layers: int = 1, **degrees: Any) -> Any:
    provide_assets()
    print(f"device: {torch.cuda.get_device_name()}")
    register_optimizer_step_post_hook(print_state)
    config = llama3_debugmodel(seq_len=16, attn_backend="flex", parallelism=ParallelismConfig(**degrees))
    del config.model.layers[layers:]
    for layer in config.model.layers:
        layer.attention.inner_attention = NoisyAttention.Config(sharding_config=layer.attention.inner_attention.sharding_config)
    if hasattr(config.training, "disable_cuda_graphs"):  # 0.4
        config.training.disable_cuda_graphs, config.model.local_compile_regions = True, []
    else:
        config.training.disable_accelerator_graphs, config.model.local_compile.regions = True, []
    config.training.num_tokens_per_microbatch_per_dp_rank = 32
    config.training.steps = STEPS
    config.dataloader.shuffle = True
    config.metrics.disable_color_printing = True
    config.debug.seed = 1
    return config


def fsdp() -> Any:
    return recipe()


def fsdp_without_dropout() -> Any:
    """Also prints the tokens of each microbatch."""
    global dropout
    dropout, plain = 0.0, Trainer.microbatch_generator

    def printing(trainer: Any, loader: Any) -> Any:
        for batch in plain(trainer, loader):
            tokens = batch.labels.flatten().tolist()
            os.write(1, f"samples of step {trainer.engine.num_completed_steps + 1}: {tokens}\n".encode())
            yield batch

    Trainer.microbatch_generator = printing
    config = recipe()
    config.metrics.log_freq = 1
    return config


def fsdp_tp() -> Any:
    return recipe(tensor_parallel_degree=2)


def hsdp_pp() -> Any:
    return recipe(2, data_parallel_replicate_degree=2, pipeline_parallel_degree=2, num_pp_microbatches=2, pipeline_parallel_schedule="1F1B")


def with_checkpointer() -> Any:
    config = recipe()
    config.optim.ema = EMA.Config(decays=[0.9])
    config.checkpointer = CheckpointManager.Config(interval=5, keep_latest_k=2, last_save_model_only=False)
    return config


def for_tasks() -> Any:
    """Takes its rate from $RATE, has its own checkpoints if $OWN is set, and compares its first weights with an export."""
    plain = Trainer.train_step

    def comparing(trainer: Any, *arguments: Any, **named: Any) -> Any:
        from safetensors.torch import load_file

        if Path("model.safetensors").exists() and trainer.engine.num_completed_steps == int(os.environ["OWN"]):
            own = {name: each.full_tensor().cpu() for name, each in trainer.engine.model_parts[0].state_dict().items()}
            exported = load_file("model.safetensors")
            is_same = own.keys() == exported.keys() and all(torch.equal(own[name], exported[name]) for name in own)
            print(f"the export of model is {'the same' if is_same else f'different: {own.keys() ^ exported.keys()}'}", flush=True)
            for optimizer, scheduler in zip(trainer.engine.optim.optimizers, trainer.engine.optim.lr_schedulers):
                for group, rate in zip(optimizer.param_groups, scheduler.get_lr()):  # torchtitan has loaded the former rate
                    group["lr"] = rate
        return plain(trainer, *arguments, **named)

    global dropout
    dropout, updates["count"], Trainer.train_step = 0.0, 10, comparing
    config = recipe()
    config.optim.optimizer.optimizers[0].lr = float(os.environ["RATE"])
    config.optim.ema = EMA.Config(decays=[0.9])
    if os.environ.get("OWN"):
        config.checkpointer = CheckpointManager.Config(interval=1, keep_latest_k=0, load_step=int(os.environ["OWN"]))
    return config
