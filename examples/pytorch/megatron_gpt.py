"""A small GPT of Megatron Core, split over all ranks, that resumes from its distributed checkpoints. It has no line for Muster.

./muster run --background-saves --nproc-per-node 2 --fail rank=1@step=8 examples/pytorch/megatron_gpt.py
"""

import hashlib
import os
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist

vars(torch.jit).setdefault("script", None)  # Megatron Core 0.16 reads this name without using it, and PyTorch 2.16 lacks it

from megatron.core import dist_checkpointing, parallel_state
from megatron.core.distributed import DistributedDataParallel, DistributedDataParallelConfig, finalize_model_grads
from megatron.core.models.gpt.gpt_layer_specs import get_gpt_layer_local_spec
from megatron.core.models.gpt.gpt_model import GPTModel
from megatron.core.optimizer import OptimizerConfig, get_megatron_optimizer
from megatron.core.pipeline_parallel.schedules import get_forward_backward_func
from megatron.core.tensor_parallel.random import model_parallel_cuda_manual_seed
from megatron.core.transformer.transformer_config import TransformerConfig

STEPS, SAVE_EVERY = 20, 5
BATCH, LENGTH, VOCABULARY = 2, 8, 64
LATEST = Path("megatron/latest")


def forward(batches: Any, model: Any) -> Any:
    tokens = next(batches).cuda()
    positions = torch.arange(LENGTH, device="cuda").expand_as(tokens)
    mask = torch.ones(1, 1, LENGTH, LENGTH, dtype=torch.bool, device="cuda").triu(1)
    return model(tokens, positions, mask, labels=(tokens + 1) % VOCABULARY), lambda losses: (losses.mean(), {})


def state_of(gpt: Any, optimizer: Any, is_loading: bool = False) -> Any:
    weights = gpt.sharded_state_dict()
    return {"model": weights, "optimizer": optimizer.sharded_state_dict(weights, is_loading=is_loading)}


def main() -> None:
    torch.cuda.set_device(int(os.environ["LOCAL_RANK"]))
    dist.init_process_group("nccl")
    parallel_state.initialize_model_parallel(dist.get_world_size())
    torch.manual_seed(0)
    model_parallel_cuda_manual_seed(0)
    config = TransformerConfig(
        num_layers=2,
        hidden_size=32,
        num_attention_heads=8,
        hidden_dropout=0.0,
        attention_dropout=0.0,
        use_cpu_initialization=True,
        tensor_model_parallel_size=dist.get_world_size(),
        finalize_model_grads_func=finalize_model_grads,
    )
    gpt = GPTModel(config, get_gpt_layer_local_spec(), VOCABULARY, LENGTH).cuda()
    model = DistributedDataParallel(config, DistributedDataParallelConfig(), gpt)
    optimizer = get_megatron_optimizer(OptimizerConfig(lr=0.01), [model])

    done = int(LATEST.read_text()) if LATEST.exists() else 0
    if done:
        state = dist_checkpointing.load(state_of(gpt, optimizer, is_loading=True), f"megatron/iter_{done}")
        gpt.load_state_dict(state["model"])
        optimizer.load_state_dict(state["optimizer"])

    for step in range(done + 1, STEPS + 1):
        tokens = torch.randint(VOCABULARY, (BATCH, LENGTH), generator=torch.Generator().manual_seed(step))
        model.zero_grad_buffer()
        optimizer.zero_grad()
        get_forward_backward_func()(
            forward_step_func=forward,
            data_iterator=iter([tokens]),
            model=model,
            num_microbatches=1,
            seq_length=LENGTH,
            micro_batch_size=BATCH,
        )
        optimizer.step()
        if step % SAVE_EVERY == 0:
            os.makedirs(f"megatron/iter_{step}", exist_ok=True)
            dist_checkpointing.save(state_of(gpt, optimizer), f"megatron/iter_{step}")
            if dist.get_rank() == 0:
                LATEST.with_suffix(".new").write_text(str(step))
                LATEST.with_suffix(".new").replace(LATEST)

    weights = torch.cat([each.detach().flatten() for each in gpt.parameters()]).cpu()
    print(f"weights of rank {dist.get_rank()}: {hashlib.sha256(weights.numpy().tobytes()).hexdigest()[:16]}")
    dist.destroy_process_group()


if __name__ == "__main__":
    main()
