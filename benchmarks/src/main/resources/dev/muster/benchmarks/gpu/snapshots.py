"""How long a step waits while its state is saved, compared with a plain copy from the device and torch.save:
snapshots.py MIB ROUNDS FOLDER. Prints one line of JSON: the median seconds of each method. The methods take turns."""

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
        methods: dict[str, Callable[[], object]] = {
            "muster": lambda: shared.write(state),
            "copy": copy,
            "torch.save to memory": lambda: torch.save(state, os.path.join(memory, "saved")),
            "torch.save to disk": lambda: torch.save(state, os.path.join(folder, "saved")),
        }
        for method in methods.values():
            method()  # faults the pages in, as the first save of a run does
        taken: dict[str, list[float]] = {name: [] for name in methods}
        for _ in range(rounds):
            for name, method in methods.items():
                taken[name].append(seconds(method))
    os.unlink(os.path.join(folder, "saved"))
    print(json.dumps({name: statistics.median(each) for name, each in taken.items()}))


if __name__ == "__main__":
    main()
