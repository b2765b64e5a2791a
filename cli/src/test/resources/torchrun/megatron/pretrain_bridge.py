"""Trains a tiny GPT with Megatron Bridge's own forward step and mock data. It has no line for Muster.

Its arguments are settings such as `train.train_iters=9`. Each rank prints the state that it begins a step with, and waits in step N
while a file `hold-N` exists.
"""

import ast
import functools
import hashlib
import importlib.metadata
import os
import pickle
import random
import sys
import time
import types
from pathlib import Path

import torch
from megatron.bridge.models.gpt_provider import GPTModelProvider, local_layer_spec
from megatron.bridge.training import config as bridge
from megatron.bridge.training.callbacks import Callback
from megatron.bridge.training.gpt_step import forward_step
from megatron.bridge.training.pretrain import pretrain
from megatron.core.datasets.gpt_dataset import MockGPTLowLevelDataset

LENGTH = 16
FUSIONS = (
    *("persist_layer_norm", "gradient_accumulation_fusion", "masked_softmax_fusion", "bias_activation_fusion", "bias_dropout_fusion"),
    *("apply_rope_fusion", "cross_entropy_loss_fusion"),
)


class Watcher(Callback):
    """Only Bridge refers to this callback. Its generator and the shared `user_state` are in no checkpoint of Bridge."""

    def __init__(self):
        self.numbers = random.Random(0)

    def on_train_start(self, context):
        os.write(1, f"device: {torch.cuda.get_device_name()}\n".encode())

    def on_train_step_start(self, context):
        step = context.state.train_state.step + 1
        context.user_state["sum"] = context.user_state.get("sum", 0) + self.numbers.random()
        groups = context.optimizer.param_groups
        tensors = [each for group in groups for each in group["params"]]  # the model's copies may still lack this step's gather
        digest = hashlib.sha256(b"".join(each.detach().float().cpu().numpy().tobytes() for each in tensors))
        digest.update(repr([context.user_state["sum"], [each["lr"] for each in groups]]).encode())
        os.write(1, f"weights of rank {torch.distributed.get_rank()} after step {step - 1}: {digest.hexdigest()[:16]}\n".encode())
        while Path(f"hold-{step}").exists():
            time.sleep(0.05)


class Scaling(torch.nn.Module):
    """Saves a pickle as Transformer Engine's layers do under FP8's delayed scaling, and loads it through the real guard."""

    def get_extra_state(self):
        return torch.tensor(list(pickle.dumps({"scale_fwd": 1.0})), dtype=torch.uint8)

    def set_extra_state(self, state):
        assert guard().should_load_extra_state_pickle(bytes(state.tolist()), "Scaling")
        os.write(1, b"the state of FP8 is loaded\n")


def guard():
    """Transformer Engine's packages need a real GPU, so empty packages lead to the guard's file."""
    folder = importlib.metadata.distribution("transformer-engine").locate_file("transformer_engine")
    for name in ("", ".common", ".pytorch"):
        sys.modules.setdefault(f"engine{name}", types.ModuleType(f"engine{name}")).__path__ = [str(folder / name[1:])]
    return importlib.import_module("engine.pytorch._extra_state")


def add_scaling(chunks):
    for chunk in chunks:
        chunk.scaling = Scaling()
    return chunks


def configure(settings):
    sizes = {"num_layers": 2, "hidden_size": 32, "num_attention_heads": 4, "seq_length": LENGTH, "normalization": "RMSNorm"}
    masks = dict.fromkeys(("reset_position_ids", "reset_attention_mask", "eod_mask_loss"), False)
    config = bridge.ConfigContainer(
        model=GPTModelProvider(transformer_layer_spec=local_layer_spec, transformer_impl="local", **sizes, **dict.fromkeys(FUSIONS, False)),
        train=bridge.TrainingConfig(global_batch_size=4, micro_batch_size=1),
        validation=bridge.ValidationConfig(eval_interval=3, eval_iters=1),
        optimizer=bridge.OptimizerConfig(lr=1e-3, min_lr=1e-4, use_distributed_optimizer=True),
        scheduler=bridge.SchedulerConfig(lr_decay_style="cosine", lr_warmup_iters=2, start_weight_decay=0.1, end_weight_decay=0.1),
        ddp=bridge.DistributedDataParallelConfig(use_distributed_optimizer=True, overlap_grad_reduce=True, overlap_param_gather=True),
        dataset=bridge.MockGPTDatasetConfig(LENGTH, random_seed=1, dataloader_type="single", num_workers=0, **masks),
        logger=bridge.LoggerConfig(log_interval=1),
        tokenizer=bridge.TokenizerConfig(tokenizer_type="NullTokenizer", vocab_size=127),
        checkpoint=bridge.CheckpointConfig(),
        mixed_precision="bf16_mixed",
    )
    config.model.register_pre_wrap_hook(add_scaling)
    for path, _, value in (each.partition("=") for each in settings):
        *owners, name = path.split(".")
        setattr(functools.reduce(getattr, owners, config), name, value if value.islower() else ast.literal_eval(value))
    return config


if __name__ == "__main__":
    MockGPTLowLevelDataset.size = 100  # or each start would index 100 million samples
    pretrain(configure(sys.argv[1:]), forward_step, callbacks=[Watcher()])
