"""Counts how often each step lets the GPU run out of work: by waiting for the stream, or for an event with neither a backward
pass nor an update behind it. The state is large enough to be compared in slices."""

import os
import statistics
import sys
import threading
import types
import warnings

import probe
import torch

STEPS, WARM_STEPS, LAYERS, WIDTH = 30, 4, 40, 96
waits = [0]


class SlowGpu:
    """An event counts as finished only once the host has waited for it or for a later one, so timing changes no count."""

    def __init__(self):
        self.recorded = self.finished = self.before_work = 0  # numbers of events
        self.wrap(torch.cuda.Event, "record", self.record)
        self.wrap(torch.cuda.Event, "query", lambda plain, event: getattr(event, "number", 0) <= self.finished and plain(event))
        self.wrap(torch.cuda.Event, "synchronize", self.synchronize)
        self.wrap(torch.cuda.Stream, "query", lambda plain, stream: False)
        self.wrap(torch, "_fused_adamw_", self.work)
        self.wrap(torch, "_foreach_addcdiv_", self.work)
        self.wrap(torch.autograd, "backward", self.work)

    @staticmethod
    def wrap(owner, name, wrapper):
        plain = getattr(owner, name)
        setattr(owner, name, lambda *arguments, **named: wrapper(plain, *arguments, **named) if trains() else plain(*arguments, **named))

    def record(self, plain, event, *stream):
        event.number = self.recorded = self.recorded + 1
        plain(event, *stream)

    def work(self, plain, *arguments, **named):
        self.before_work = self.recorded
        return plain(*arguments, **named)

    def synchronize(self, plain, event):
        number = getattr(event, "number", 0)
        waits[-1] += number > max(self.before_work, self.finished)
        self.finished = max(self.finished, number)
        plain(event)

    def warned(self, message, *_):
        if "synchronizing" in str(message) and trains():
            waits[-1] += 1
            self.finished = self.recorded


def trains():
    return not threading.current_thread().name.startswith("muster-")


class Model(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(*(torch.nn.Linear(WIDTH, WIDTH) for _ in range(LAYERS)))
        self.layers.extend(torch.nn.BatchNorm1d(WIDTH) for _ in range(10 * ("norms" in sys.argv)))
        self.meters = [types.SimpleNamespace(total=0) for _ in range(3 * ("meters" in sys.argv))]

    def forward(self, x):
        waits.append(0)
        if warned:
            warnings.simplefilter("always")
            warnings.showwarning = warned
            torch.cuda.set_sync_debug_mode("warn")
        loss = (self.layers(x) - x).square().mean()
        if "losses" in sys.argv:
            losses.extend({"loss": loss.detach() + part} for part in range(40))
        for meter in self.meters:
            meter.total, meter.last = meter.total + loss.detach(), loss.detach() + 1
        return {"loss": loss}


def with_trainer(**sharding):
    import transformers

    class Steps(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            for mean, weight in zip(average, model.parameters()):
                mean.data.lerp_(weight.data, 0.1)
            probe.step(state.global_step)

    quiet = {"save_strategy": "no", "logging_strategy": "no", "report_to": "none"}
    arguments = transformers.TrainingArguments("out", max_steps=STEPS, fp16="fp16" in sys.argv, **quiet, **sharding)
    average = [weight.detach().to(arguments.device) for weight in model.parameters() if "average" in sys.argv]
    if "strided" in sys.argv:
        average[:] = [mean.t().contiguous().t() for mean in average]
    transformers.Trainer(model, arguments, train_dataset=[{"x": row} for row in rows], callbacks=[Steps()]).train()
    for mean, weight in zip(average, model.parameters()):
        weight.data.add_(mean)


def with_lightning():
    import lightning
    import torchmetrics

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.model, self.automatic_optimization = model, "manual" not in sys.argv
            self.error, self.scores = torchmetrics.MeanSquaredError(), torchmetrics.CatMetric(nan_strategy="disable")

        def training_step(self, batch):
            outputs = self.outputs(batch)
            if "manual" in sys.argv:
                self.optimizers().zero_grad()
                self.manual_backward(outputs["loss"] if "metrics" in sys.argv else outputs)
                self.optimizers().step()
            return outputs

        def outputs(self, batch):
            loss = self.model(batch)["loss"]
            self.log("loss", loss)
            if "metrics" not in sys.argv:
                return loss
            self.error(batch * loss.detach(), batch)
            self.scores.update(loss.detach())
            self.log_dict({"error": self.error, "once": loss.detach() + 1, "twice": 2 * loss.detach()}, on_epoch=True)
            return {"loss": loss, "first": batch[0] * loss.detach()}

        def on_train_batch_end(self, outputs, *_):
            if "late" in sys.argv:
                self.log_dict({f"late{part}": outputs["loss"] + part for part in range(5)}, on_epoch=True)
            probe.step(self.global_step)

        def on_train_end(self):
            if "metrics" in sys.argv:
                logged = self.trainer.callback_metrics
                losses.extend({"loss": each} for each in (*map(logged.get, sorted(logged)), *self.scores.compute()))

        def configure_optimizers(self):
            return torch.optim.AdamW(self.parameters(), fused="unfused" not in sys.argv or None)

    quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar"), False)
    trainer = lightning.Trainer(max_steps=STEPS, devices=2, strategy="ddp", precision="16-mixed" if "fp16" in sys.argv else 32, **quiet)
    trainer.fit(Module(), torch.utils.data.DataLoader(rows, 8))


def after_update(optimizer, *_):
    """The other rank can commit the step by now."""
    probe.mark(f"updated={int(next(iter(optimizer.state.values()))['step'])}")


def metrics(device):
    if "metrics" not in sys.argv:
        return []
    import torchmetrics

    return [torchmetrics.MeanSquaredError().to(device) for _ in range(3)]


def with_accelerate():
    from accelerate import Accelerator

    accelerator = Accelerator(mixed_precision="fp16" if "fp16" in sys.argv else "no")
    parallel = accelerator.prepare(model)
    optimizer, loader = accelerator.prepare(torch.optim.AdamW(model.parameters(), fused=True), torch.utils.data.DataLoader(rows[:480], 8))
    if "unseen" in sys.argv:
        optimizer.optimizer.register_step_post_hook(probe.stateless(after_update))
    total, errors = 0, metrics(accelerator.device)
    noise = torch.Generator().manual_seed(accelerator.process_index) if "noise" in sys.argv else None
    for step, batch in enumerate(loader, 1):
        loss = parallel(batch if noise is None else batch + torch.rand((), generator=noise).item())["loss"]
        if "sum" in sys.argv:
            total += loss.detach()
        for error in errors:
            error.update(batch * loss.detach(), batch)
        accelerator.backward(loss)
        if "unseen" in sys.argv and "sum" in sys.argv and step >= 19:
            total.data.add_(1)
        optimizer.step()
        optimizer.zero_grad()
        probe.step(step)
    losses.extend({"loss": each} for each in (torch.as_tensor(total), *(error.sum_squared_error for error in errors)))


def with_fsdp():
    with_trainer(fsdp=True, fsdp_config={"version": 2, "auto_wrap_policy": "NO_WRAP"})


def done():
    torch.cuda.set_sync_debug_mode("default")
    steps = waits[WARM_STEPS + 1 : -1]
    probe.append(os.environ["WAITS"], "muster" if "MUSTER_RUN_ID" in os.environ else "torchrun", statistics.median_high(steps), max(steps))
    probe.done(model, [each["loss"].item() for each in losses] + [each.total.item() for each in model.meters])


# The counts are state that changes within the update, so a rank that is lost there costs a rollback.
warned = None if "uncounted" in sys.argv else SlowGpu().warned
torch.manual_seed(0)
model, rows, losses = Model(), torch.randn(1024, WIDTH), []
if __name__ == "__main__":
    {"trainer": with_trainer, "fsdp": with_fsdp, "lightning": with_lightning, "accelerate": with_accelerate}[sys.argv[1]]()
    done()
