"""Logs to TensorBoard, MLflow and Weights & Biases, with no fixed id or folder. Rank 0's result has what each of them shows.

The argument is trainer, lightning, plain (a loop with its own checkpoints) or function (for `muster.elastic`).
"""

import os
import sys
import time

import logged
import probe
import torch
import torch.distributed as dist
from torch.utils.data import DataLoader, TensorDataset

STEPS, STEPS_PER_SAVE, HELD_STEP = 16, 4, 11
os.environ.update(logged.OFFLINE)


def stepped(step):
    probe.step(step)
    while step == HELD_STEP and os.path.exists("hold"):  # until the run is stopped
        time.sleep(0.02)


def network():
    torch.manual_seed(0)
    return torch.nn.Linear(4, 1)


def rows():
    inputs = torch.randn(STEPS * 4, 4, generator=torch.Generator().manual_seed(1))
    return TensorDataset(inputs, inputs.sum(1, True))


def done(model, is_first, key="loss", prefix=""):
    shown = None
    if is_first:
        import wandb

        wandb.finish()
        shown = logged.in_tensorboard(prefix + key), logged.in_mlflow(key), logged.in_wandb(prefix + key)
        shown = f"runs {[len(each) for each in shown]} points {[len(shown[0][0]), len(shown[1][0][1]), len(shown[2][0])]} {shown}"
    probe.done(model, shown)


def trainer():
    from transformers import Trainer, TrainerCallback, TrainingArguments

    class Model(torch.nn.Module):
        def __init__(self):
            super().__init__()
            self.layer = network()

        def forward(self, inputs, labels):
            return {"loss": torch.nn.functional.mse_loss(self.layer(inputs), labels)}

    class Steps(TrainerCallback):
        def on_step_begin(self, args, state, control, **_):
            stepped(state.global_step)

    arguments = TrainingArguments(
        "out",
        max_steps=STEPS,
        per_device_train_batch_size=2,
        logging_steps=1,
        save_strategy="no",
        use_cpu=True,
        disable_tqdm=True,
        report_to=["tensorboard", "mlflow", "wandb"],
    )
    data = [{"inputs": inputs, "labels": labels} for inputs, labels in rows()]
    trainer = Trainer(Model(), arguments, train_dataset=data, callbacks=[Steps()])
    trainer.train()
    done(trainer.model, trainer.is_world_process_zero(), prefix="train/")


def lightning():
    import lightning as pl
    from lightning.pytorch import callbacks, loggers

    class Module(pl.LightningModule):
        def __init__(self, rate=0.1):
            super().__init__()
            self.save_hyperparameters()
            self.layer = network()

        def training_step(self, batch, _):
            loss = torch.nn.functional.mse_loss(self.layer(batch[0]), batch[1])
            self.log("loss", loss)
            return loss

        def on_train_batch_start(self, *_):
            stepped(self.global_step)

        def configure_optimizers(self):
            return torch.optim.Adam(self.parameters(), lr=self.hparams.rate)

    module = Module()
    trainer = pl.Trainer(
        max_steps=STEPS,
        accelerator="cpu",
        devices=2,
        strategy="ddp",
        log_every_n_steps=1,
        enable_progress_bar=False,
        logger=[loggers.TensorBoardLogger("logs"), loggers.MLFlowLogger(tracking_uri="./mlruns"), loggers.WandbLogger()],
        callbacks=[callbacks.ModelCheckpoint("out", every_n_train_steps=STEPS_PER_SAVE, save_last=True)],
    )
    trainer.fit(module, DataLoader(rows(), batch_size=2), ckpt_path="last")
    done(module, trainer.is_global_zero)


class Loggers:
    """The loggers of rank 0. W&B gets no step, and the configuration changes with each start."""

    def __init__(self):
        import mlflow
        import wandb
        from torch.utils.tensorboard import SummaryWriter

        self.mlflow, self.wandb = mlflow, wandb
        self.writer = SummaryWriter(time.strftime("boards/%Y-%m-%d_%H-%M-%S"))
        if not mlflow.active_run():
            mlflow.start_run(run_name=f"run-{int(time.time())}")
            mlflow.log_params({"rate": 0.1, "process": os.getpid()})
        wandb.init(project="project", config={"process": os.getpid()})

    def log(self, step, loss):
        self.writer.add_scalar("loss", loss, step)
        self.mlflow.log_metric("loss", loss.item(), step=step)
        self.wandb.log({"loss": loss})

    def close(self):
        self.writer.close()
        self.mlflow.end_run()


def update(model, optimizer, step):
    inputs, targets = rows()[step * 4 + dist.get_rank() : step * 4 + 4 : 2]
    optimizer.zero_grad()
    loss = torch.nn.functional.mse_loss(model(inputs), targets)
    loss.backward()
    optimizer.step()
    return loss.detach()


def plain():
    dist.init_process_group("gloo")
    model = network()
    optimizer = torch.optim.Adam(model.parameters(), lr=0.1)
    saved = torch.load("saved.pt") if os.path.exists("saved.pt") else {"step": 0}
    if saved["step"]:
        model.load_state_dict(saved["model"])
        optimizer.load_state_dict(saved["optimizer"])
    wrapped = torch.nn.parallel.DistributedDataParallel(model)
    loggers = Loggers() if dist.get_rank() == 0 else None
    try:
        for step in range(saved["step"] + 1, STEPS + 1):
            loss = update(wrapped, optimizer, step - 1)
            if loggers:
                loggers.log(step, loss)
            if loggers and step % STEPS_PER_SAVE == 0:
                torch.save({"step": step, "model": model.state_dict(), "optimizer": optimizer.state_dict()}, "draft.pt")
                os.replace("draft.pt", "saved.pt")
            stepped(step)
    finally:
        if loggers:
            loggers.close()
    done(model, loggers)


def function():
    import muster

    def train(run):
        model = network()
        optimizer = torch.optim.Adam(model.parameters(), lr=0.1)
        run.restore(model=model, optimizer=optimizer)
        wrapped = torch.nn.parallel.DistributedDataParallel(model)
        loggers = Loggers() if run.rank == 0 else None
        for step in run.steps(STEPS):
            loss = update(wrapped, optimizer, step)
            if loggers:
                loggers.log(step + 1, loss)
            stepped(step + 1)
        if loggers:
            loggers.close()
        done(model, loggers)

    muster.elastic(train)


if __name__ == "__main__":
    globals()[sys.argv[1]]()
