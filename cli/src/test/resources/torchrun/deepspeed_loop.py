"""An own loop over ZeRO-2 with accumulation, or over the pipeline engine, that never saves. At first rank 1 hangs in step 6."""

import itertools
import os
import signal
import sys

import deepspeed
import torch


class Layer(torch.nn.Linear):
    def forward(self, batch: torch.Tensor) -> torch.Tensor:
        if (os.environ["TORCHELASTIC_RESTART_COUNT"], engine.global_rank, engine.global_steps) == ("0", 1, 5):
            signal.pause()
        return super().forward(batch)


deepspeed.ops.__compatible_ops__ = {}  # on a CPU, DeepSpeed would compile an all-reduce for minutes
deepspeed.init_distributed()
is_pipeline, batch = sys.argv[1] == "pipeline", torch.ones(2, 4)
model = deepspeed.PipelineModule([Layer(4, 4), Layer(4, 4)], num_stages=2, loss_fn=torch.nn.MSELoss()) if is_pipeline else Layer(4, 4)
config = {
    "train_micro_batch_size_per_gpu": 2,
    "gradient_accumulation_steps": 2,
    "zero_optimization": {"stage": 0 if is_pipeline else 2, "reduce_bucket_size": 1000},
    "optimizer": {"type": "AdamW", "params": {"torch_adam": True}},
}
engine, *_ = deepspeed.initialize(model=model, model_parameters=model.parameters(), config=config)
while engine.global_steps < 10:
    if is_pipeline:
        engine.train_batch(itertools.repeat((batch, batch)))
    else:
        engine.backward(engine(batch).square().mean())
        engine.step()
