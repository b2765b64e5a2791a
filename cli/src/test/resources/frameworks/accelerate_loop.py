"""A loop on Accelerate in the style of its tutorials: accumulation, evaluation, a tracker, and resume code of its own."""

import argparse
import os

import probe
import torch
from accelerate import Accelerator
from accelerate.utils import ProjectConfiguration, set_seed
from tensorboard.backend.event_processing.event_accumulator import EventAccumulator
from torch.utils.data import DataLoader, TensorDataset
from tqdm.auto import tqdm

STEPS_PER_EPOCH, STEPS_PER_SAVE = 7, 5


class Average:
    def __init__(self) -> None:
        self.total, self.count = 0.0, 0

    def add(self, value: float) -> None:
        self.total, self.count = self.total + value, self.count + 1


def rows(count: int) -> TensorDataset:
    inputs = torch.randn(count, 16)
    return TensorDataset(inputs, inputs.sum(1, True))


def main(args: argparse.Namespace) -> None:
    project = ProjectConfiguration("out", automatic_checkpoint_naming=True)
    accelerator = Accelerator(
        cpu=not args.fp16,
        mixed_precision="fp16" if args.fp16 else "no",
        gradient_accumulation_steps=2,
        project_config=project,
        log_with="tensorboard",
    )
    set_seed(1)
    model = torch.nn.Sequential(torch.nn.Linear(16, 32), torch.nn.Dropout(0.1), torch.nn.Tanh(), torch.nn.Linear(32, 1)).eval()
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-2)
    scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.98)
    loaders = DataLoader(rows(102), batch_size=4, shuffle=True), DataLoader(rows(21), batch_size=4)
    model, optimizer, scheduler, training, held_out = accelerator.prepare(model, optimizer, scheduler, *loaders)
    accelerator.init_trackers("board")
    accelerator.register_save_state_pre_hook(lambda *_: probe.mark(f"saving={step}"))

    step = STEPS_PER_SAVE * len(os.listdir("out/checkpoints")) if os.path.isdir("out/checkpoints") else 0
    if step:
        accelerator.load_state()
    first_epoch, done = divmod(step, STEPS_PER_EPOCH)
    history, best = [], float("inf")
    bar = tqdm(total=args.epochs * STEPS_PER_EPOCH, disable=not accelerator.is_local_main_process)

    for epoch in range(first_epoch, args.epochs):
        model.train()
        average = Average()
        batches = accelerator.skip_first_batches(training, 2 * done) if epoch == first_epoch and done else training
        for index, (inputs, targets) in enumerate(batches):
            probe.mark(f"batch={epoch}.{index}")
            with accelerator.accumulate(model):
                loss = torch.nn.functional.mse_loss(model(inputs), targets)
                accelerator.backward(loss)
                average.add(loss.item())
                if accelerator.sync_gradients:
                    accelerator.clip_grad_norm_(model.parameters(), 1.0)
                    probe.mark(f"clipped={step + 1}")
                optimizer.step()
                scheduler.step()
                optimizer.zero_grad()
            if accelerator.sync_gradients:
                step += 1
                bar.update()
                accelerator.log({"loss": loss.item()}, step=step)
                probe.step(step)
                if step % STEPS_PER_SAVE == 0:
                    accelerator.save_state()

        model.eval()
        errors = []
        for inputs, targets in held_out:
            with torch.no_grad():
                errors.append(accelerator.gather_for_metrics(model(inputs) - targets))
            probe.mark(f"evaluating={epoch}")
        best = min(best, torch.cat(errors).square().mean().item())
        history.append((epoch, average.total / average.count, best))

    probe.mark("finished")
    accelerator.wait_for_everyone()
    accelerator.end_training()
    logged = [(event.step, event.value) for event in EventAccumulator("out/board", purge_orphaned_data=False).Reload().Scalars("loss")]
    probe.done(model, (history, best, logged, sorted(os.listdir("out/checkpoints"))))


if __name__ == "__main__":
    parser = argparse.ArgumentParser()
    parser.add_argument("--epochs", type=int, default=4)
    parser.add_argument("--fp16", action="store_true")
    main(parser.parse_args())
