"""Trainer with a convolution in channels_last and a sparse buffer.

The first argument is the optimizer. With `unloadable`, the model saves a key that it does not load, as a layer of bitsandbytes does."""

import sys

import torch
from transformers import Trainer, TrainerCallback, TrainingArguments, set_seed

# isort: split
import probe  # last: what is imported after it is not preloaded

NODES = 64


class Probe(TrainerCallback):
    def on_step_begin(self, args, state, control, **_):
        probe.mark(f"begin={state.global_step + 1}")

    def on_step_end(self, args, state, control, **_):
        probe.step(state.global_step)


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        convolution = torch.nn.Conv2d(4, 4, 2).to(memory_format=torch.channels_last)
        self.layers = torch.nn.Sequential(torch.nn.Embedding(NODES, 64), convolution)
        self.register_buffer("adjacency", (torch.rand(NODES, NODES) < 0.1).float().to_sparse())

    def forward(self, nodes):
        features = torch.sparse.mm(self.adjacency, self.layers[0].weight)[nodes]
        return {"loss": (self.layers[1](features.view(-1, 4, 4, 4)).mean((1, 2, 3)) - nodes / NODES).square().mean()}


set_seed(1)
model = Net()
if "unloadable" in sys.argv:
    model.register_state_dict_post_hook(lambda _, state, prefix, __: state.update({f"{prefix}absmax": torch.ones(1)}))
args = TrainingArguments(
    "out",
    max_steps=12,
    learning_rate=1e-2,
    optim=sys.argv[1],
    ddp_broadcast_buffers=False,
    save_strategy="no",
    report_to="none",
    disable_tqdm=True,
    use_cpu=not torch.cuda.is_available(),
)
trainer = Trainer(model, args, train_dataset=[{"nodes": node % NODES} for node in torch.arange(256)], callbacks=[Probe()])
trainer.train()
probe.done(model.layers, [type(state["exp_avg"]).__name__ for state in trainer.optimizer.state.values()])
