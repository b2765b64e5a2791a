"""Loops in `muster.resumable` as people write them. The argument names a loop, and each loop makes 12 steps."""

import copy
import io
import itertools
import os
import queue
import random
import sys

import numpy as np
import torch
import torch.distributed as dist
from fp8_layer import Scaling
from muster import resumable
from resumed_probe import done, step
from torch import nn
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.fsdp import fully_shard
from torch.utils.data import DataLoader, DistributedSampler, TensorDataset
from tqdm import tqdm

torch.multiprocessing.set_start_method("fork")  # or a loader's workers would run this script
dist.init_process_group("gloo")
torch.manual_seed(0)
encoder, head = nn.Linear(8, 8), nn.Linear(8, 8)
model = nn.parallel.DistributedDataParallel(nn.Sequential(encoder, Scaling() if "fp8" in sys.argv else nn.Dropout(0.1), head))
torch.manual_seed(dist.get_rank())
data, losses = torch.randn(16, 8), []


def update(optimizer, rows):
    model.zero_grad()
    loss = (model(rows) - rows).square().mean()
    loss.backward()
    optimizer.step()
    losses.append(loss.item())
    step(len(losses))
    return losses[-1]


def adam(*parts):
    return torch.optim.AdamW([each for part in parts or [model] for each in part.parameters()], 0.01)


class Meters:
    def __init__(self):
        self.series = {"loss": [], "mean": []}

    def __getattr__(self, name):
        if name not in self.series:
            raise AttributeError(name)
        return self.series[name]

    def log_every(self, batches):
        for rows in batches:
            yield rows
            self.mean.append(sum(self.loss) / len(self.loss))


def logging_generator():
    def one_epoch():
        meters = Meters()
        for rows in resumable(meters.log_every(loader)):
            meters.loss.append(update(optimizer, rows))
        return meters.mean

    optimizer, loader = adam(), DataLoader(data, 4, shuffle=True)
    means = []
    for _ in resumable(range(3)):
        means += one_epoch()
    return means


class Progress:
    seen = 0


def loader_from_counter():
    optimizer, progress, count, is_first = adam(), Progress(), 0, False
    for _ in resumable(range(3)):
        size, is_first = (2 if count < 3 else 3) + (progress.seen > 3), True
        for rows in resumable(DataLoader(data[: 4 * size], size, shuffle=True)):
            update(optimizer, 2 * rows if is_first else rows)
            count, progress.seen, is_first = count + 1, progress.seen + len(rows), False
    return count, progress.seen


def group_added_later():
    optimizer, loader = adam(head), DataLoader(data, 4)
    for epoch in resumable(range(3)):
        if epoch == 1:
            optimizer.add_param_group({"params": encoder.parameters(), "lr": 0.1})
        for rows in resumable(loader):
            update(optimizer, rows)


def groups_in_a_variable():
    groups = [{"params": list(head.parameters())}, {"params": list(encoder.parameters())}]
    optimizer = torch.optim.AdamW(groups, 0.01)
    for at in resumable(range(12)):
        groups[at % 2]["lr"] *= 0.5
        update(optimizer, data[at:])


def stages():
    """The second stage depends on the weights and on a variable that the first stage has left, and ends with a `break`."""

    def train(optimizer, scale, count):
        for number, rows in enumerate(resumable(DataLoader(data, 4, shuffle=True))):
            last = update(optimizer, rows * scale)
            if number + 1 == count:
                break
        return last

    loss = train(adam(head), 1, 9)
    teacher = copy.deepcopy(head).weight.detach().mean(0) + loss
    loss = train(adam(encoder), teacher, 4)
    return train(adam(), loss, 9), teacher.tolist()


def skipped_stage():
    """The script keeps its own result of the first stage, and then leaves that stage out."""
    file = f"stage{dist.get_rank()}.pt"
    if not os.path.exists(file):
        first = adam(head)
        for at in resumable(range(4)):
            update(first, data[at:])
        torch.save((model.state_dict(), losses, torch.get_rng_state()), file)
    weights, losses[:], generator = torch.load(file)
    model.load_state_dict(weights)
    torch.set_rng_state(generator)
    second = adam()
    for at in resumable(range(8)):
        update(second, data[at:])


def without_last_stage():
    """After the kill, the script ends before the stage of the snapshot."""
    for stage in range(1 if os.path.exists("steps0") else 2):
        optimizer = adam()
        for at in resumable(range(4)):
            update(optimizer, stage + data[at:])
    os._exit(0)


def average_of_shards():
    sharded = fully_shard(nn.Linear(8, 8), mesh=init_device_mesh("cpu", (dist.get_world_size(),)))
    optimizer, average = adam(sharded), [each.to_local().detach().clone() for each in sharded.parameters()]
    for at in resumable(range(12)):
        optimizer.zero_grad()
        sharded(data[at:]).square().mean().backward()
        optimizer.step()
        for mean, each in zip(average, sharded.parameters()):
            mean.lerp_(each.to_local().detach(), 0.1)
        step(at + 1)
    return [each.tolist() for each in average]


class Unloadable:
    def __init__(self):
        self.count = 0

    def __setstate__(self, state):
        raise ValueError("no state is accepted")


def unloadable():
    optimizer, notes = adam(), []
    for at in resumable(range(12)):
        notes.append(Unloadable())
        update(optimizer, data[at:])


class Endless(DataLoader):
    epochs = 0

    def __iter__(self):
        return self

    def __next__(self):
        rows = next(self._iterator, None) if self._iterator else None
        if rows is None:
            self._iterator, self.epochs = super().__iter__(), self.epochs + 1
            rows = next(self._iterator)
        return rows


def loader_keeps_iterator():
    optimizer, loader = adam(), Endless(data, 4, shuffle=True)
    while resumable() and len(losses) < 12:
        update(optimizer, next(loader))
    return loader.epochs


def iterator_made_again():
    optimizer, loader = adam(), DataLoader(data, 4, shuffle=True, num_workers=1, collate_fn=lambda rows: torch.stack(rows) + torch.rand(1))
    batches = iter(loader)
    for _ in resumable(range(12)):
        try:
            rows = next(batches)
        except StopIteration:
            batches = iter(loader)
            rows = next(batches)
        update(optimizer, rows)


class Repeating:
    def __init__(self, sampler):
        self.sampler = sampler

    def __iter__(self):
        while True:
            yield from self.sampler


class Infinite(DataLoader):
    """Its worker reads into the next epoch before the script calls `set_epoch`."""

    def __init__(self, *arguments, **named):
        super().__init__(*arguments, **named)
        object.__setattr__(self, "batch_sampler", Repeating(self.batch_sampler))
        self.iterator = super().__iter__()

    def __iter__(self):
        for _ in range(4):
            yield next(self.iterator)


def loader_with_one_pass():
    optimizer = adam()
    loader = Infinite(data, 2, sampler=DistributedSampler(data), num_workers=1, collate_fn=lambda rows: torch.stack(rows) + torch.rand(1))
    for epoch in resumable(range(3)):
        loader.sampler.set_epoch(epoch)
        bar = tqdm(enumerate(loader), disable=dist.get_rank() > 0, file=io.StringIO())
        for at, rows in resumable(bar):
            bar.set_description(str(update(optimizer, rows + at)))


def iterators_made_ahead():
    def valid(batches):
        for rows in batches:
            yield rows.clamp(-1, 1)

    optimizer, loader, held_out, scores = adam(), DataLoader(data, 4, shuffle=True), DataLoader(data, 8), []
    batches, others = iter(loader), iter(held_out)
    for _ in resumable(range(3)):
        for rows in resumable(valid(batches)):
            update(optimizer, rows)
            if len(losses) % 4 == 1:
                with torch.no_grad():
                    scores.append(sum(head(each).sum().item() for each in others))
                    others = iter(held_out)
        batches = iter(loader)
    return scores


class Prefetcher:
    def __init__(self, loader):
        self.loader, self.batches = loader, iter(loader)

    def next(self):
        return next(self.batches, None)

    def reset(self):
        self.batches = iter(self.loader)


def fetches_after_the_update():
    """As in BasicSR. A resume repeats the fetch between the loops, whose batch no step gets."""
    optimizer, sampler = adam(), DistributedSampler(data)
    prefetcher = Prefetcher(DataLoader(data, 1, sampler=sampler))
    for epoch in resumable(range(2)):
        sampler.set_epoch(epoch)
        prefetcher.reset()
        rows = prefetcher.next()
        while resumable() and rows is not None and len(losses) < 12:
            update(optimizer, rows)
            rows = prefetcher.next()


def slices_of_a_stream():
    def endless(loader):
        while True:
            yield from loader

    optimizer, batches = adam(), endless(DataLoader(data[:12], 4, shuffle=True))
    for _ in resumable(range(3)):
        for rows in resumable(itertools.islice(batches, 4)):
            update(optimizer, rows)


def own_skip():
    """The script saves within an epoch, and then leaves out the batches that its checkpoint has."""
    optimizer, file, first_epoch, skipped = adam(), f"own{dist.get_rank()}.pt", 0, 0
    scale = int(os.environ.get("SCALE", "1"))
    if os.path.exists(file):
        first_epoch, skipped, weights, moments = torch.load(file)
        model.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    for epoch in resumable(range(first_epoch, 3)):
        start, factor = skipped if epoch == first_epoch else 0, scale
        for at, rows in enumerate(resumable(DataLoader(data[4 * start :] + epoch, 4)), start + 1):
            update(optimizer, rows * at * factor)
            if at == 1:
                torch.save((epoch, at, model.state_dict(), optimizer.state_dict()), file)
    return scale


def own_start_in_tqdm():
    optimizer, file, start = adam(), f"own{dist.get_rank()}.pt", 0
    if os.path.exists(file):
        start, weights, moments = torch.load(file)
        model.load_state_dict(weights)
        optimizer.load_state_dict(moments)
    for at in resumable(tqdm(range(start, 12), file=io.StringIO())):
        update(optimizer, data[at:])
        if at % 4 == 0:
            torch.save((at + 1, model.state_dict(), optimizer.state_dict()), file)


def filled_queue():
    batches = queue.Queue()
    for at in range(12):
        batches.put(data[at:])
    return batches


def queue_in_a_generator():
    optimizer, waiting = adam(), filled_queue()
    batches = (waiting.get() for _ in itertools.count())
    for _ in resumable(range(12)):
        update(optimizer, next(batches))


def bare_queue():
    optimizer, waiting = adam(), filled_queue()
    for _ in resumable(range(12)):
        update(optimizer, waiting.get())


class Journal:
    def __init__(self):
        self.folder, self.is_ready = f"logs/{os.getpid():08}", False

    def write(self, value):
        if not self.is_ready:
            os.makedirs(self.folder)
            self.is_ready = True
        with open(f"{self.folder}/values", "a") as file:
            print(value, file=file)


def late_folder():
    optimizer, journal = adam(), Journal()
    for at in resumable(range(12)):
        journal.write(update(optimizer, data[at:]))


def edited_samples():
    """Another list shares the samples, of which few are edited."""
    optimizer, samples = adam(), [{"scale": 1.0} for _ in range(3000)]
    shared = samples[1:]
    for at in resumable(range(12)):
        samples[2 + at % 3]["scale"] += 0.5
        update(optimizer, data * sum(each["scale"] for each in shared[:5]))


class Jitter:
    def __init__(self):
        self.numbers, self.choices = np.random.default_rng(7), [random.Random(1)]

    def __call__(self, row):
        return row + self.numbers.normal() + self.choices[0].random()


class Augmented(TensorDataset):
    def __getitem__(self, index):
        return self.transforms[0](super().__getitem__(index)[0])


def transform_with_generator():
    optimizer, dataset = adam(), Augmented(data)
    dataset.transforms = [Jitter()]
    loader = DataLoader(dataset, 4, num_workers=2, persistent_workers=True)
    for _ in resumable(range(3)):
        for rows in resumable(loader):
            update(optimizer, rows)


def result_in_a_variable():
    optimizer, loader, numbers = adam(), resumable(DataLoader(data, 4, shuffle=True, generator=torch.Generator().manual_seed(1))), []
    assert isinstance(loader, DataLoader) and next(iter(loader)).shape == (loader.batch_size, 8)
    for epoch in resumable(range(12 // len(loader))):
        for number, rows in enumerate(loader):
            update(optimizer, rows)
            numbers.append(epoch * len(loader) + number)
    return numbers


done(model, losses, globals()[sys.argv[1]]())
