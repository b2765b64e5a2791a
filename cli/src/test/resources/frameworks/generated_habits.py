"""generated_habits.py SEED [SHAPE…]: a framework and some of the habits in python/tests/habits.py, both chosen by the seed.

Shapes: `stream` reads a stream that the seed chooses, `twice` has two trainings, and `requeued` waits in a step for the file `stopped`.
"""

import os
import random
import sys
import time
from pathlib import Path

import habits
import probe
import torch
from torch.utils.data import DataLoader, IterableDataset

STEPS, BATCH = 12, 4


class Buffered(IterableDataset):
    """Shuffles through a buffer, and has no state."""

    def __iter__(self):
        order, buffer = random.Random(seed), []
        for row in [*rows, *rows, *rows]:
            buffer.append({"x": row})
            if len(buffer) > 5:
                yield buffer.pop(order.randrange(len(buffer)))


def streamed(has_buffer):
    import datasets

    stream = datasets.Dataset.from_dict({"x": rows.tolist() * 3}).to_iterable_dataset(num_shards=4)
    return (stream.shuffle(seed=seed, buffer_size=5) if has_buffer else stream).with_format("torch")


def data():
    if "stream" not in shapes:
        return [{"x": row} for row in rows]
    kind = seed // 3 % 3
    return streamed(has_buffer=kind == 2) if kind else Buffered()


def weighted(output):
    step, rank = clock["step"] + 1, torch.distributed.get_rank()
    weight = sum(each.forward(net, step, rank) for each in chosen)
    probe.mark(f"forward={step}")
    return (weight * output).square().mean()


def updated():
    clock["step"] += 1
    probe.mark(f"update={clock['step']}")
    if "requeued" in shapes and "MUSTER_RUN_ID" in os.environ and clock["step"] == STEPS * trainings - 7:
        Path("stopping").touch()
        while not Path("stopped").exists():
            time.sleep(0.02)
    for each in chosen:
        each.after_update(net, optimizer, clock["step"], torch.distributed.get_rank())


def logged():
    for each in chosen:
        each.in_tail(net, optimizer, clock["step"], torch.distributed.get_rank())
    probe.mark(f"tail={clock['step']}")


def with_trainer():
    import transformers

    class Trainer(transformers.Trainer):
        def compute_loss(self, model, inputs, **_):
            return weighted(model(inputs["x"]))

    class Hooks(transformers.TrainerCallback):
        def on_step_end(self, *_, **__):
            updated()

        def on_log(self, *_, logs, **__):
            if "loss" in logs:
                logged()

    quiet = {"save_strategy": "no", "disable_tqdm": True, "remove_unused_columns": False, "use_cpu": True}
    arguments = transformers.TrainingArguments("out", max_steps=STEPS, per_device_train_batch_size=BATCH, logging_steps=1, **quiet)
    schedule = torch.optim.lr_scheduler.StepLR(optimizer, 5, 0.9)
    Trainer(net, arguments, train_dataset=data(), callbacks=[Hooks()], optimizers=(optimizer, schedule)).train()


def with_lightning():
    import lightning

    class Module(lightning.LightningModule):
        def __init__(self):
            super().__init__()
            self.net = net

        def training_step(self, batch):
            return weighted(self.net(batch["x"]))

        def optimizer_step(self, *arguments, **named):
            super().optimizer_step(*arguments, **named)
            updated()

        def on_train_batch_end(self, *_):
            logged()

        def configure_optimizers(self):
            return optimizer

    quiet = dict.fromkeys(("logger", "enable_checkpointing", "enable_progress_bar", "enable_model_summary"), False)
    trainer = lightning.Trainer(accelerator="cpu", devices=2, strategy="ddp", max_steps=STEPS, **quiet)
    trainer.fit(Module(), DataLoader(data(), BATCH, shuffle="stream" not in shapes))


def with_accelerate():
    import accelerate

    accelerator = accelerate.Accelerator(cpu=True)
    model, prepared_optimizer, loader = accelerator.prepare(net, optimizer, DataLoader(data(), BATCH, shuffle="stream" not in shapes))
    for _ in range(1 if "stream" in shapes else STEPS // len(loader)):
        for batch in loader:
            accelerator.backward(weighted(model(batch["x"])))
            prepared_optimizer.step()
            model.zero_grad()
            updated()
            logged()


seed, shapes = int(sys.argv[1]), sys.argv[2:]
trainings = 1 + ("twice" in shapes)
dice = random.Random(seed)
torch.manual_seed(seed)
net = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Dropout(0.5), torch.nn.Linear(4, 4))
optimizer, rows, clock = torch.optim.Adam(net[2].parameters()), torch.randn(STEPS * BATCH, 4), {"step": 0}
chosen = [kind(net) for kind in dice.sample(habits.ALL, dice.randint(3, 7))]
print(os.path.basename(sys.argv[0]), "has", *(type(each).__name__ for each in chosen))
for _ in range(trainings):
    (with_trainer, with_lightning, with_accelerate)[seed % 3]()
probe.done(net, [each.value() for each in chosen])
