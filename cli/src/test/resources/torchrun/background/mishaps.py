"""Saves while the storage stalls or is full. Each start has another mishap; with the argument `stop`, it waits to be stopped,
and with `host`, for the loss of a host."""

import atexit
import os
import signal
import sys
import threading
import time
from pathlib import Path
from typing import Any

import torch
import torch.distributed as dist
import torch.distributed.checkpoint as dcp
from torch.distributed.device_mesh import init_device_mesh
from torch.distributed.tensor import Shard, distribute_tensor

START, RANK, LATEST = int(os.environ["MUSTER_GENERATION"]), int(os.environ["RANK"]), Path("out/latest")
found = sorted(path.parent.name for path in Path("out").glob("*/.metadata"))
storage = threading.Event()
storage.set()
vars(os)["fsync"] = lambda _: storage.wait()
dist.init_process_group("gloo")
state: dict[str, Any] = {"weights": distribute_tensor(torch.arange(1000.0), init_device_mesh("cpu", (2,)), [Shard(0)]), "step": 0}


def train() -> None:
    state["weights"] += 1
    state["step"] += 1


def save(stalls: bool = False) -> None:
    train()
    if stalls:
        os.listdir("out")  # waits for the previous save
        storage.clear()
    dcp.save(state, checkpoint_id=f"out/step-{state['step']}")
    if RANK == 0:
        LATEST.write_text(f"step-{state['step']}")
    dist.barrier()


def load(folder: str, step: int) -> None:
    state["weights"].zero_()
    dcp.load(state, checkpoint_id=f"out/{folder}")
    assert state["step"] == step
    assert torch.equal(state["weights"].full_tensor(), torch.arange(1000.0) + step)


if sys.argv[1:] == ["stop"]:
    save()
    save(stalls=True)
    Path("stalled").touch()
    while not sys.modules["muster._recovery.stop"]._stop._signals.heard:
        time.sleep(0.01)
    storage.set()
    threading.Event().wait()
elif sys.argv[1:] == ["host"] and START == 1:
    storage.clear()
    train()
    dcp.async_save(state, checkpoint_id="out/step-1")
    threading.Event().wait()
elif sys.argv[1:] == ["host"]:
    assert found == ["step-1"]
    load("step-1", 1)
elif START == 1:
    save()
    save(stalls=True)
    train()
    if RANK == 1:
        os.kill(os.getpid(), signal.SIGKILL)
    threading.Event().wait()
elif START == 2:
    assert found == ["step-1", "step-2"]
    own = Path(f"out/step-2/__{RANK}_0.distcp")
    own.rename(f"hidden-{RANK}")
    dcp.load({"weights": state["weights"]}, checkpoint_id="out/step-2")  # only memory has this checkpoint
    Path(f"hidden-{RANK}").rename(own)
    load(LATEST.read_text(), 2)
    if RANK == 1:
        os.mkdir("out/step-3")
        os.symlink("/dev/full", "out/step-3/__1_0.distcp")
    save(stalls=True)
    storage.set()  # and the script ends as if all were well
else:
    assert (START, found) == (3, ["step-1", "step-2"])
    load(LATEST.read_text(), 2)
    dcp.save({"small": torch.ones(1)}, checkpoint_id="out/small")
    dcp.save(state, checkpoint_id="out/draft")
    train()
    if RANK == 0:
        os.rename("out/draft", "out/best")
    dist.barrier()
    load("best", 2)
    train()
    dcp.save(state, checkpoint_id="out/best")
    load("best", 3)
    storage.clear()
    saving: Any = dcp.async_save(state, checkpoint_id="out/async", process_group=dist.new_group(backend="gloo"))
    train()
    assert not saving.done()
    storage.set()
    assert "weights" in saving.result().state_dict_metadata or RANK
    load("async", 3)
    saving = dcp.async_save(state, checkpoint_id="out/async")
    saving.result()
    save(stalls=True)
    atexit.register(storage.set)
dist.destroy_process_group()
