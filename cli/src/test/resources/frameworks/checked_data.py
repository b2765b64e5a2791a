"""checked_data.py HABIT: ways to read a stream. With `early`, `late` and `order`, the data is off after a kill."""

import os
import random
import sys
from pathlib import Path

import probe
import torch
from torch.utils.data import DataLoader, IterableDataset

STEPS, BATCH, SAMPLES = 16, 2, 200
habit = sys.argv[1]


class Net(torch.nn.Linear):
    def forward(self, number):
        return {"loss": (super().forward((number[:, None] * torch.arange(1, 5)).sin()) - number[:, None].cos()).square().mean()}


class Stream(IterableDataset):
    def __iter__(self):
        numbers, of_a_step = list(range(SAMPLES)), 2 * BATCH
        if any(Path().glob("killed.*")):
            faults = {"early": numbers[:of_a_step] + numbers, "late": numbers[of_a_step:], "order": numbers[::-1]}
            numbers = faults.get(habit, numbers)
        if habit == "unseeded":
            random.Random().shuffle(numbers)
        for number in numbers:
            yield {"number": number}


class Augmented(torch.utils.data.Dataset):
    def __len__(self):
        return SAMPLES

    def __getitem__(self, number):
        return {"number": number + random.SystemRandom().random()}


def shuffled():
    import datasets

    return datasets.Dataset.from_dict({"number": range(SAMPLES)}).to_iterable_dataset(num_shards=4).shuffle(seed=1, buffer_size=20)


def with_trainer():
    import transformers

    class Steps(transformers.TrainerCallback):
        def on_step_end(self, args, state, control, **_):
            probe.step(state.global_step)

    last = transformers.trainer_utils.get_last_checkpoint("out") if os.path.isdir("out") else None
    data = {"own-skip": shuffled, "augmented": Augmented}.get(habit, Stream)()
    if habit == "own-skip" and last:
        data = data.skip(2 * BATCH * int(last.rpartition("-")[2]))
    quiet = {"disable_tqdm": True, "use_cpu": True, "report_to": "none", "ignore_data_skip": habit == "own-skip"}
    arguments = transformers.TrainingArguments("out", max_steps=STEPS, per_device_train_batch_size=BATCH, save_steps=6, **quiet)
    transformers.Trainer(net, arguments, train_dataset=data, callbacks=[Steps]).train(resume_from_checkpoint=last)
    probe.done(net)


def with_function(run):
    from datasets.distributed import split_dataset_by_node
    from torchdata.stateful_dataloader import StatefulDataLoader

    torch.manual_seed(0)
    model = Net(4, 1)
    optimizer = torch.optim.Adam(model.parameters())
    if habit == "shuffle-buffer":
        loader = StatefulDataLoader(split_dataset_by_node(shuffled(), run.rank, run.world_size), BATCH)
    else:
        loader = DataLoader(Stream(), BATCH)
    run.restore(model=model, optimizer=optimizer, loader=loader)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step, batch in zip(run.steps(STEPS), loader):
        optimizer.zero_grad()
        parallel(batch["number"])["loss"].backward()
        optimizer.step()
        probe.step(step + 1)
    probe.done(model)


torch.manual_seed(0)
net = Net(4, 1)
if "function" in sys.argv:
    import muster

    muster.elastic(with_function)
else:
    with_trainer()
