"""A small training with dropout and random augmentation. The argument says how it resumes, or what keeps it from that."""

import ctypes
import os
import pathlib
import sys
import time

import muster
import torch
from muster import resumable
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader

KIND = sys.argv[1]
DATA = torch.arange(512.0).view(64, 8).sin()


class Meter:
    def __init__(self):
        self.seconds, self.total = time.time(), 0.0

    if KIND == "unloadable":

        def __setstate__(self, state):
            raise ValueError("no state is accepted")


class Channel:
    """Only its flag can be restored."""

    is_open = False

    def send(self):
        if not self.is_open:
            self.is_open, os.environ["OPENED"] = True, "yes"
        assert os.environ.get("OPENED"), "the channel is closed"


def build():
    torch.manual_seed(0)
    model = torch.nn.Sequential(torch.nn.Linear(8, 8), torch.nn.Dropout(0.2))
    return model, torch.optim.AdamW(model.parameters())


def update(model, optimizer, rows):
    optimizer.zero_grad()
    loss = (model(rows) - rows).square().mean()
    loss.backward()
    optimizer.step()
    return loss.item()


def save(model):
    """Changes the files in the output folder, if the second argument names one."""
    for folder in map(pathlib.Path, sys.argv[2:]):
        torch.save(model.state_dict(), folder / "best.pt")
        (folder / "old.pt").unlink(missing_ok=True)
        (folder / "last.pt").write_text("by the script")
        with open(folder / "log.txt", "a") as log:
            log.write("by the script")
        while (folder / "hold").exists():
            time.sleep(0.02)


def noisy(rows):
    return torch.stack(rows) + torch.rand(1)


def wrapped():
    torch.distributed.init_process_group("gloo")
    model, optimizer = build()
    parallel, loader, native = DistributedDataParallel(model), DataLoader(DATA, 4, shuffle=True, collate_fn=noisy), ctypes.CDLL(None)
    native.srand48(1)
    native.drand48.restype, meters, channel = ctypes.c_double, [], Channel()
    for epoch in resumable(range(2)):
        meters.append(Meter())
        for rows in resumable(loader):
            meters[-1].total += update(parallel, optimizer, rows * (1 + 9 * native.drand48() if KIND == "native" else 1))
            meters[-1].seconds = time.time()
            if KIND == "connected":
                channel.send()
            assert not (KIND == "faulty" and epoch), "the script has a bug"
            time.sleep(0.02)  # `--fail` follows the reported steps
            pathlib.Path("written").write_text("by the script")
            save(model)
    torch.distributed.destroy_process_group()


def in_place(run):
    model, optimizer = build()
    run.restore(model=model, optimizer=optimizer)
    parallel = DistributedDataParallel(model)
    for _ in run.steps(30):
        update(parallel, optimizer, DATA[torch.randint(64, (4,))])
        save(model)


if KIND == "in_place":
    muster.elastic(in_place)
else:
    wrapped()
