"""Rank 0 alone exports a file every ten steps, after its backward pass. The argument is `trainer`, `subclass` or `lightning`."""

import sys
from pathlib import Path

import probe
import torch
from rare_callback import Model

STEPS, EVERY = 16, 10


def export(step):
    with open(f"export-{step}.txt", "w", buffering=1) as file:
        print("begun", file=file)
        probe.mark("exporting")
        print(torch.rand(1).item(), file=file)


def done(model):
    torch.distributed.barrier()
    probe.done(model, {path.name: path.read_text() for path in Path().glob("export-*.txt")})


def with_trainer():
    import transformers

    class Exporting(transformers.Trainer):
        def training_step(self, *arguments, **named):
            loss = super().training_step(*arguments, **named)
            if self.is_world_process_zero() and (self.state.global_step + 1) % EVERY == 0:
                export(self.state.global_step + 1)
            return loss

    class Export(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            if state.is_world_process_zero and state.global_step % EVERY == 0:
                export(state.global_step)

    model, rows = Model(), torch.randn(512, 4)
    quiet = {"save_strategy": "no", "logging_strategy": "no", "report_to": "none", "disable_tqdm": True}
    arguments = transformers.TrainingArguments("out", max_steps=STEPS, use_cpu=True, **quiet)
    kind, callbacks = (Exporting, []) if sys.argv[1] == "subclass" else (transformers.Trainer, [Export()])
    kind(model, arguments, train_dataset=[{"x": row} for row in rows], callbacks=callbacks).train()
    done(model)


def with_lightning():
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = Model()

        def training_step(self, batch):
            return self.model(batch)["loss"]

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters(), lr=0.01)

        def on_before_optimizer_step(self, optimizer):
            self.export_if_due()

        def export_if_due(self):
            if self.global_rank or (self.global_step + 1) % EVERY:
                return
            export(self.global_step + 1)

    module, quiet = Module(), dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar"), False)
    trainer = lightning.Trainer(max_steps=STEPS, accelerator="cpu", devices=2, strategy="ddp", **quiet)
    trainer.fit(module, torch.utils.data.DataLoader(torch.randn(512, 4), 8))
    done(module)


if __name__ == "__main__":
    torch.manual_seed(0)
    (with_lightning if sys.argv[1] == "lightning" else with_trainer)()
