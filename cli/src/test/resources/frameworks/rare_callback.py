"""A callback of `trainer` or `lightning` that draws random numbers and logs in one step only. The second argument names its hook."""

import sys

import probe
import torch

STEPS, RARE_STEP, HOOK = 16, 10, sys.argv[-1]


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.2), torch.nn.Linear(8, 4))

    def forward(self, x):
        return {"loss": self.layers(x).square().mean()}


def with_trainer(model, rows):
    import transformers

    def hook(self, args, state, control, **_):
        step = state.global_step + (HOOK != "on_step_end")
        if step == RARE_STEP:
            torch.rand(1)
        probe.mark(f"hooked={step}")

    callback = type("Rare", (transformers.TrainerCallback,), {HOOK: hook})()
    quiet = {"save_strategy": "no", "logging_strategy": "no", "report_to": "none", "disable_tqdm": True}
    arguments = transformers.TrainingArguments("out", max_steps=STEPS, use_cpu=True, **quiet)
    transformers.Trainer(model, arguments, train_dataset=[{"x": row} for row in rows], callbacks=[callback]).train()


def with_lightning(model, rows):
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model = model

        def training_step(self, batch):
            return self.model(batch)["loss"]

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters(), lr=0.01)

        def optimizer_step(self, *arguments, **named):
            super().optimizer_step(*arguments, **named)
            self.rare("optimizer_step")

        def on_before_optimizer_step(self, optimizer):
            self.rare("on_before_optimizer_step")

        def on_train_batch_end(self, *_):
            self.rare("on_train_batch_end")

        def rare(self, hook):
            step = self.trainer.fit_loop.epoch_loop.batch_progress.total.ready
            if hook == HOOK and step == RARE_STEP:
                self.log("rare", torch.rand(()), on_epoch=True, batch_size=1)
            if hook == HOOK:
                probe.mark(f"hooked={step}")

    quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar"), False)
    trainer = lightning.Trainer(max_steps=STEPS, accelerator="cpu", devices=2, strategy="ddp", **quiet)
    trainer.fit(Module(), torch.utils.data.DataLoader(rows, 8))
    return {name: value.item() for name, value in trainer.callback_metrics.items()}


if __name__ == "__main__":
    torch.manual_seed(0)
    net = Model()
    probe.done(net, {"trainer": with_trainer, "lightning": with_lightning}[sys.argv[1]](net, torch.randn(512, 4)))
