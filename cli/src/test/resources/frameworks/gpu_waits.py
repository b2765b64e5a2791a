"""Counts how often each step of Trainer or Lightning waits for the GPU. The state is large enough to be compared in slices."""

import os
import statistics
import sys
import threading
import warnings

import probe
import torch

STEPS, WARM_STEPS, LAYERS, WIDTH = 30, 4, 40, 96
waits = []


def count(message, *_):
    if "synchronizing" in str(message) and not threading.current_thread().name.startswith("muster-"):
        waits[-1] += 1


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH) for _ in range(LAYERS)))

    def forward(self, x):
        waits.append(0)
        warnings.simplefilter("always")
        warnings.showwarning = count
        torch.cuda.set_sync_debug_mode("warn")
        return {"loss": (self.layers(x) - x).square().mean()}


def with_trainer():
    import transformers

    class Steps(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            probe.step(state.global_step)

    arguments = transformers.TrainingArguments("out", max_steps=STEPS, save_strategy="no", logging_strategy="no", report_to="none")
    transformers.Trainer(model, arguments, train_dataset=[{"x": row} for row in rows], callbacks=[Steps()]).train()


def with_lightning():
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def training_step(self, batch):
            loss = self.model(batch)["loss"]
            self.log("loss", loss)
            return loss

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters())

    quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar"), False)
    lightning.Trainer(max_steps=STEPS, devices=2, strategy="ddp", **quiet).fit(Module(), torch.utils.data.DataLoader(rows, 8))


torch.manual_seed(0)
model, rows = Model(), torch.randn(1024, WIDTH)
{"trainer": with_trainer, "lightning": with_lightning}[sys.argv[1]]()
torch.cuda.set_sync_debug_mode("default")
steps = waits[WARM_STEPS:-1]
probe.append(os.environ["WAITS"], "muster" if "MUSTER_RUN_ID" in os.environ else "torchrun", statistics.median_high(steps), max(steps))
probe.done(model)
