"""Has no resume code. Trains three times: through a kill within a save, undisturbed, and until it is stopped."""

import time

import faults
import torch
from transformers import Trainer, TrainerCallback, TrainingArguments, set_seed


class Net(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.layers = torch.nn.Sequential(torch.nn.Linear(8, 16), torch.nn.Dropout(0.2), torch.nn.Linear(16, 1))

    def forward(self, x, labels):
        y = self.layers(x)
        return {"loss": torch.nn.functional.mse_loss(y, labels), "logits": y}


class DiesInSave(TrainerCallback):
    def on_step_end(self, args, state, control, lr_scheduler, **_):
        if (faults.ATTEMPT, faults.RANK, state.global_step) == (0, 0, 12):
            lr_scheduler.state_dict = faults.die


def slow_metrics(_):
    time.sleep(2.5 if faults.RANK == 0 else 0)
    return {}


def train(folder, steps, callbacks=(), resume=None, **options):
    set_seed(1)
    data = [{"x": x, "labels": x.sum(0, True)} for x in torch.randn(80, 8)]
    args = TrainingArguments(folder, max_steps=steps, per_device_train_batch_size=4, use_cpu=True, disable_tqdm=True, report_to="none", **options)
    trainer = Trainer(Net(), args, train_dataset=data, eval_dataset=data[:8], callbacks=list(callbacks), compute_metrics=slow_metrics)
    trainer.train(resume)
    return faults.digest(trainer.model)


killed = train("killed", 16, [DiesInSave()], save_steps=4)
print("same parameters:", killed == train("calm", 16, resume=True, save_steps=4))


class EvaluatesOnce(TrainerCallback):
    def on_step_end(self, args, state, control, **_):
        control.should_evaluate = state.global_step == 100
        time.sleep(0.01)


try:
    train("stopped", 100_000, [EvaluatesOnce()], save_steps=100_000, logging_steps=100_000)
finally:
    print("exported")
