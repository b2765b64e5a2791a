"""How long a step waits while its state is saved: the copy into shared memory that muster.elastic
makes, beside torch.save of the same state. Medians of rounds in which all take turns.

    PYTHONPATH=python /usr/bin/python3 benchmarks/python/save_cost.py --mib 64,512
"""
import argparse
import os
import platform
import statistics
import tempfile
import time

import torch

from muster._state.state import State
from muster._tensors.tensors import TensorFile


def state_of(mib):
    """A model of a third, and what Adam keeps of it."""
    width = int((mib / 3 * 2**20 / 4 / 4) ** 0.5)
    model = torch.nn.Sequential(*(torch.nn.Linear(width, width, bias=False) for _ in range(4)))
    optimizer = torch.optim.Adam(model.parameters())
    for parameter in model.parameters():
        parameter.grad = torch.ones_like(parameter)
    optimizer.step()
    return State({"model": model, "optimizer": optimizer})


def seconds(work):
    started = time.perf_counter()
    work()
    return time.perf_counter() - started


def save(state, file):
    torch.save({name: own.state_dict() for name, own in state.objects.items()}, file)


def synced(state, file):
    save(state, file)
    with open(file, "rb") as written:
        os.fsync(written.fileno())


def measure(mib, rounds):
    state = state_of(mib)
    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory, tempfile.TemporaryDirectory() as disk:
        shared = TensorFile(os.path.join(memory, "state"))
        shared.write(state.tensors())  # takes the pages, as the first save of a run does
        ways = {
            "muster.elastic": lambda: shared.write(state.tensors()),
            "torch.save to memory": lambda: save(state, os.path.join(memory, "saved")),
            "torch.save to disk": lambda: save(state, os.path.join(disk, "saved")),
            "torch.save, fsync": lambda: synced(state, os.path.join(disk, "synced")),
        }
        times = {name: [] for name in ways}
        for _ in range(rounds):
            for name, way in ways.items():
                times[name].append(seconds(way))
    ours = statistics.median(times["muster.elastic"])
    for name, taken in times.items():
        median = statistics.median(taken)
        print(f"{mib:6} MiB  {name:21} {median * 1000:9.1f} ms  {median / ours:6.1f} times ours")


def main():
    parser = argparse.ArgumentParser()
    parser.add_argument("--mib", default="64,512")
    parser.add_argument("--rounds", type=int, default=9)
    arguments = parser.parse_args()
    print(f"{time.strftime('%Y-%m-%d')}  {os.cpu_count()} cores  {platform.platform()}  PyTorch {torch.__version__}")
    for mib in arguments.mib.split(","):
        measure(int(mib), arguments.rounds)


if __name__ == "__main__":
    main()
