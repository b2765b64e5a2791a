"""A script's own DeepSpeed loop, which has no code to resume."""

import gc
import sys
import weakref

import deepspeed
import muster
import torch
from fp8_layer import Scaling
from resumed_probe import done, step, zero_config
from torch import nn
from torch.utils.data import DataLoader, TensorDataset

WORDS = set(sys.argv[1:])
torch.multiprocessing.set_start_method("fork")  # or the workers of DeepSpeed's loader would run this script


def train():
    torch.manual_seed(engine.global_rank)
    loader, losses, seen = DataLoader(rows, batch_size=2, shuffle=True), [], 0
    for epoch in range(3) if "unwrapped" in WORDS else muster.deepspeed.steps(engine, range(3)):
        total = 0.0
        for number, (x, y) in muster.deepspeed.steps(engine, enumerate(loader)):
            loss = (engine(x) - y).square().mean() * (1 + epoch)
            engine.backward(loss)
            engine.step()
            total, seen = total + loss.item(), seen + len(x)
            if number % 2:
                step(engine.global_steps)
        losses.append(total)
    done(model, losses, seen)


def train_pipeline():
    for _ in muster.deepspeed.steps(engine, range(6), epochs=2):
        loss = engine.train_batch()
        step(engine.global_steps)
    done(model, [loss.item()])


config = {**zero_config(WORDS), "train_micro_batch_size_per_gpu": 2, "gradient_accumulation_steps": 2}
config["optimizer"] = {"type": "AdamW", "params": {"lr": 0.01, "torch_adam": True}}
config["scheduler"] = {"type": "WarmupLR", "params": {"warmup_num_steps": 9}}
config["bf16"] = {"enabled": "bf16" in WORDS}
deepspeed.init_distributed()
torch.manual_seed(0)
layers = [nn.Linear(8, 8), Scaling() if "fp8" in WORDS else nn.Dropout(0.1), nn.Linear(8, 8)]
rows = TensorDataset(*torch.randn(2, 16, 8, dtype=torch.bfloat16 if "bf16" in WORDS else None))
model = deepspeed.PipelineModule(layers, num_stages=2, loss_fn=nn.MSELoss()) if "pipeline" in WORDS else nn.Sequential(*layers)
engine, *_ = deepspeed.initialize(model=model, model_parameters=model.parameters(), training_data=rows, config=config)
(train_pipeline if "pipeline" in WORDS else train)()
if "deletes" in WORDS:
    kept = weakref.ref(engine)
    engine.destroy()
    del engine, _
    while gc.collect():  # a collection can release what PyTorch holds
        pass
    assert kept() is None, "the engine is still in memory"
