"""Trains with everything that is hard to recover, and dies at the places that its arguments name.

Arguments: a folder, a scenario, and deaths as RANK:STEP:PLACE (RANK may be `all`), each of which happens once.
Each rank leaves a digest of all its state in the folder. Under torchrun the script gives the undisturbed result.
"""

from __future__ import annotations

import atexit
import hashlib
import os
import random
import signal
import sys
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import muster
import torch
import torch.distributed as dist
from torch.distributed.optim import ZeroRedundancyOptimizer
from torch.nn.parallel import DistributedDataParallel

FOLDER, SCENARIO, DEATHS = Path(sys.argv[1]), sys.argv[2], sys.argv[3:]
STEPS = 24


class Stream(torch.utils.data.IterableDataset[int]):
    """Records rank, rank + size, ... of one endless source."""

    def __init__(self, rank: int, size: int) -> None:
        self.next, self.size = rank, size

    def __iter__(self) -> Iterator[int]:
        while True:
            self.next += self.size
            yield self.next - self.size

    def state_dict(self) -> dict[str, int]:
        return {"next": self.next}

    def load_state_dict(self, state: dict[str, int]) -> None:
        self.next = state["next"]


class Total:
    """A metric of a class that Muster does not know."""

    def __init__(self) -> None:
        self.value = 0.0

    def state_dict(self) -> Any:
        return self.value

    def load_state_dict(self, state: Any) -> None:
        self.value = state


class Gathered(Total):
    """Its state is that of all ranks."""

    def state_dict(self) -> Any:
        values = [torch.zeros(1, dtype=torch.float64) for _ in range(dist.get_world_size())]
        dist.all_gather(values, torch.tensor([self.value], dtype=torch.float64))
        return [value.item() for value in values]

    def load_state_dict(self, state: Any) -> None:
        dist.barrier()
        self.value = state[dist.get_rank()]


class Net(torch.nn.Module):
    """Moves its teacher and assigns a buffer in `forward`."""

    def __init__(self) -> None:
        super().__init__()
        self.student = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.3), torch.nn.Linear(8, 4))
        self.teacher = torch.nn.Linear(4, 8).requires_grad_(False)
        self.register_buffer("calls", torch.zeros(()))

    def forward(self, x: torch.Tensor) -> Any:
        self.teacher.weight.data.lerp_(self.student[0].weight.data, 0.1)
        self.calls: torch.Tensor = self.calls + 1
        return (self.student(x) - self.teacher(x)[:, :4]).square().mean() * (1 + self.calls / 100)


def may_die(rank: int, step: int, place: str) -> None:
    for death in {f"{rank}:{step}:{place}", f"all:{step}:{place}"} & set(DEATHS):
        done = FOLDER / f"died-{rank}-{death}"
        if not done.exists():
            done.touch()
            if place == "error":
                raise ValueError("a bug in the script")
            if death.startswith("all"):
                dist.barrier()
            os.kill(os.getpid(), signal.SIGKILL)


def train(run: muster.Run) -> None:
    torch.manual_seed(run.rank)
    random.seed(run.rank)
    model = Net()
    objects: dict[str, Any] = {"model": model, "total": Total(), "stream": Stream(run.rank, run.world_size)}
    objects["noise"] = torch.Generator().manual_seed(run.rank)
    if SCENARIO.startswith("zero"):
        optimizer: Any = ZeroRedundancyOptimizer(model.student.parameters(), torch.optim.Adam, lr=0.01)
        objects["gathered"] = Gathered()
        for parameter in model.parameters():
            dist.broadcast(parameter.data, 0)
    else:
        kind = torch.optim.SGD if (FOLDER / "other-optimizer").exists() else torch.optim.Adam
        if kind is torch.optim.SGD and run.rank == 0:
            atexit.register(signal.pause)  # as a tracker that uploads its files
        optimizer = kind(model.student.parameters(), lr=0.01)
    if (FOLDER / "added").exists():
        objects["average"] = torch.optim.swa_utils.AveragedModel(model)
    run.restore(optimizer=optimizer, **objects)
    with (FOLDER / f"starts-{run.rank}").open("a") as starts:
        print(run.step, file=starts)
    parallel = DistributedDataParallel(model)
    for step, records in zip(run.steps(STEPS), torch.utils.data.DataLoader(objects["stream"], batch_size=2)):
        x = records[:, None] / 100 + torch.rand(2, 4, generator=objects["noise"]) * random.random()
        objects["total"].value += x.sum().item()
        objects.get("gathered", Total()).value += x.sum().item()
        may_die(run.rank, step, "error")

        def closure(x: torch.Tensor = x, step: int = step) -> Any:
            optimizer.zero_grad()
            loss = parallel(x)
            may_die(run.rank, step, "forward")
            loss.backward()
            may_die(run.rank, step, "backward")
            return loss

        optimizer.step(closure)
        may_die(run.rank, step, "update")
    state = [[t.tolist() for t in model.state_dict().values()], objects["total"].value, objects["stream"].next]
    assert objects.get("gathered", objects["total"]).value == objects["total"].value
    (FOLDER / f"final-{run.rank}").write_text(hashlib.sha256(repr(state).encode()).hexdigest())


if __name__ == "__main__":
    muster.elastic(train, sharded=SCENARIO.endswith("sharded"))
