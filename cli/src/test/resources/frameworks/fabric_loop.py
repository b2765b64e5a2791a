"""A loop on Lightning Fabric that is spread over functions, as in its tutorials."""

import itertools
import os
from typing import Any

import probe
import torch
from lightning.fabric import Fabric
from torch.utils.data import DataLoader, TensorDataset
from tqdm import tqdm

EPOCHS = 4


def rows(count: int) -> TensorDataset:
    inputs = torch.randn(count, 16)
    return TensorDataset(inputs, inputs.sum(1, True))


def train_epoch(fabric: Fabric, state: dict[str, Any], batches: Any) -> float:
    model, optimizer = state["model"], state["optimizer"]
    model.train()
    total = 0.0
    for index, (inputs, targets) in enumerate(tqdm(batches, disable=True)):
        accumulates = index % 2 == 0
        with fabric.no_backward_sync(model, enabled=accumulates):
            loss = torch.nn.functional.mse_loss(model(inputs), targets)
            fabric.backward(loss)
        total += loss.item()
        if not accumulates:
            probe.mark(f"updating={state['step'] + 1}")
            optimizer.step()
            optimizer.zero_grad()
            state["step"] += 1
            probe.step(state["step"])
    return total


@torch.no_grad()
def validate(fabric: Fabric, model: torch.nn.Module, held_out: Any, epoch: int) -> float:
    model.eval()
    error = 0.0
    for inputs, targets in held_out:
        error += fabric.all_reduce((model(inputs) - targets).square().mean()).item()
        probe.mark(f"evaluating={epoch}")
    return error


def fit(fabric: Fabric) -> tuple[torch.nn.Module, list[Any]]:
    fabric.seed_everything(1)
    model = torch.nn.Sequential(torch.nn.Linear(16, 32), torch.nn.Dropout(0.1), torch.nn.Tanh(), torch.nn.Linear(32, 1))
    model, optimizer = fabric.setup(model, torch.optim.AdamW(model.parameters(), lr=1e-2))
    scheduler = torch.optim.lr_scheduler.StepLR(optimizer, 1, 0.7)
    training, held_out = fabric.setup_dataloaders(DataLoader(rows(96), batch_size=4, shuffle=True), DataLoader(rows(24), batch_size=4))
    state = {"model": model, "optimizer": optimizer, "scheduler": scheduler, "step": 0, "epochs": 0}
    optimizer.optimizer.register_step_post_hook(probe.stateless(lambda *_: probe.mark(f"updated={state['step'] + 1}")))
    if os.path.exists("last.ckpt"):
        fabric.load("last.ckpt", state)
    history = []
    for epoch in itertools.count(state["epochs"]):
        total = train_epoch(fabric, state, training)
        scheduler.step()
        history.append((total, validate(fabric, model, held_out, epoch)))
        state["epochs"] += 1
        fabric.save("last.ckpt", state)
        probe.mark(f"saved={epoch}")
        if state["epochs"] == EPOCHS:
            return model, history
    raise AssertionError


if __name__ == "__main__":
    probe.done(*Fabric(accelerator=os.environ.get("ACCELERATOR", "cpu"), devices=2, strategy="ddp").launch(fit))
