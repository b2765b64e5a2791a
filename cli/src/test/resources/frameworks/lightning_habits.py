"""A Lightning script with a memory bank, a running normalizer, and an optimizer that shares its work and gains a group."""

import os

import lightning
import probe
import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, TensorDataset


class Muon(torch.optim.Optimizer):
    def step(self, closure):
        loss = closure()
        for number, weight in enumerate(each for group in self.param_groups for each in group["params"]):
            if number % 2 == dist.get_rank():
                weight.data -= 0.02 * self.state[weight].setdefault("momentum", torch.zeros_like(weight)).lerp_(weight.grad, 0.1)
            dist.broadcast(weight.data, number % 2)
        return loss


class Loss(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.normalizer = 1.0
        self.register_buffer("bank", torch.zeros(32, 4), persistent=False)

    def forward(self, output, x):
        self.normalizer = 0.9 * self.normalizer + 0.1 * float(x.abs().mean())
        loss = (output - x).square().mean() / self.normalizer + (output @ self.bank.clone().T).mean()
        self.bank.copy_(torch.cat([output.detach(), self.bank[: -len(x)]]))
        return loss


class Model(lightning.LightningModule):
    def __init__(self, weight=1.0):
        super().__init__()
        self.save_hyperparameters()
        self.net, self.loss = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Tanh(), torch.nn.Linear(8, 4)), Loss()
        if os.environ.get("HAS_GENERATOR"):
            self.decays = (0.99**step for step in range(1000))

    def __getattr__(self, name):
        if name in ("__iter__", "keys"):
            raise KeyError(name)
        return super().__getattr__(name)

    def configure_optimizers(self):
        return Muon(self.net[2].parameters(), {})

    def on_train_epoch_start(self):
        if self.current_epoch == 1:
            self.trainer.optimizers[0].add_param_group({"params": self.net[0].parameters()})
            self.trainer.gradient_clip_val = 0.5

    def training_step(self, batch):
        probe.mark(f"forward={self.global_step + 1}")
        if os.environ.get("HAS_UNSEEN_STATE"):
            os.environ["SEEN"] = os.environ["SEEN"] if self.global_step else "1"
        self.hparams.weight *= next(self.decays) if hasattr(self, "decays") else 0.99
        return self.hparams.weight * self.loss(self.net(batch[0]), batch[0])

    def on_train_batch_end(self, *_):
        probe.step(self.global_step)


lightning.seed_everything(0)
model = Model()
quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"), False)
trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_epochs=3, **quiet)
trainer.fit(model, DataLoader(TensorDataset(torch.randn(96, 4)), batch_size=8, shuffle=True))
probe.done(model, [model.loss.normalizer, float(model.loss.bank.double().sum()), trainer.gradient_clip_val])
