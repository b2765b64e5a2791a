"""A script's own loop over DeepSpeed's pipeline engine. Under Muster, two lines replace its own resume."""

import os

import deepspeed
import muster.deepspeed
import probe
import torch
from torch import nn

deepspeed.ops.__compatible_ops__.clear()  # on a CPU, it would compile an all-reduce
deepspeed.init_distributed()
torch.manual_seed(1)
layers = [nn.Sequential(nn.Linear(16, 32), nn.Tanh(), nn.Dropout(0.1), nn.Linear(32, 16)) for _ in range(4)]
model = deepspeed.PipelineModule(layers, num_stages=2, loss_fn=nn.MSELoss())
optimizer = {"type": "AdamW", "params": {"lr": 0.01, "torch_adam": True}}
config = {"train_micro_batch_size_per_gpu": 4, "gradient_accumulation_steps": 2, "optimizer": optimizer}
engine, *_ = deepspeed.initialize(model=model, model_parameters=model.parameters(), config=config)
if "MUSTER_RUN_ID" not in os.environ:
    engine.load_checkpoint("out")
loader = [(step, torch.randn(2, 4, 16, generator=torch.Generator().manual_seed(step))) for step in range(1, probe.STEPS + 1)]

for step, batch in muster.deepspeed.steps(engine, loader):
    if step <= engine.global_steps:
        continue
    probe.begin()
    probe.loss(step, engine.train_batch((inputs, inputs.sin()) for inputs in batch))
    probe.step(step, model)
    if step % probe.EVERY == 0:
        engine.save_checkpoint("out")
