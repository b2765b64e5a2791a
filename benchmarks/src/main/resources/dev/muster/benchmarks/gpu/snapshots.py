"""How long a step waits while its state is saved, beside a plain copy from the device and torch.save:
snapshots.py MIB ROUNDS FOLDER. One line of JSON: seconds, medians of rounds in which all take turns."""

from __future__ import annotations

import json
import os
import statistics
import sys
import tempfile
import time
from collections.abc import Callable

import torch
from muster._snapshots.buffers import Buffers
from muster._tensors.tensors import TensorFile

TENSORS = 16


def seconds(work: Callable[[], object]) -> float:
    if torch.cuda.is_available():
        torch.cuda.synchronize()
    started = time.perf_counter()
    work()
    if torch.cuda.is_available():
        torch.cuda.synchronize()
    return time.perf_counter() - started


def main() -> None:
    mib, rounds, folder = int(sys.argv[1]), int(sys.argv[2]), sys.argv[3]
    gpu = torch.cuda.is_available()
    count = mib * (1 << 20) // 4 // TENSORS
    state = {f"layer.{i}": torch.randn(count, device="cuda" if gpu else "cpu") for i in range(TENSORS)}
    copies = {name: torch.empty(count, pin_memory=gpu) for name in state}

    def copy() -> None:
        for name, tensor in state.items():
            copies[name].copy_(tensor, non_blocking=gpu)

    with tempfile.TemporaryDirectory(dir="/dev/shm") as memory:
        path = os.path.join(memory, "state")
        layout = TensorFile(path).describe(state)
        shared = Buffers(None).open({"file": path, "offset": 0, "bytes": layout.size, "dataOffset": 0}, layout)[0]
        if gpu:
            shared.register()
        ways: dict[str, Callable[[], object]] = {
            "muster": lambda: shared.write(state),
            "copy": copy,
            "torch.save to memory": lambda: torch.save(state, os.path.join(memory, "saved")),
            "torch.save to disk": lambda: torch.save(state, os.path.join(folder, "saved")),
        }
        for way in ways.values():
            way()  # takes pages, as the first save of a run does
        taken: dict[str, list[float]] = {name: [] for name in ways}
        for _ in range(rounds):
            for name, way in ways.items():
                taken[name].append(seconds(way))
    os.unlink(os.path.join(folder, "saved"))
    print(json.dumps({name: statistics.median(each) for name, each in taken.items()}))


if __name__ == "__main__":
    main()
