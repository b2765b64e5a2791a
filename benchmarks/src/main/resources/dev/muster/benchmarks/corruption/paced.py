"""paced.py FOLDER WIDTH SEED: flips one bit of a parameter in a state whose checks the budget paces, and trains until it is found.

Rank 1 then writes the steps and the seconds since the flip to the file `log`. Muster is told nothing.
"""

from __future__ import annotations

import random
import sys
import time
from pathlib import Path

import muster
import torch

LAYERS = 146
FLIP_STEPS = range(60, 120)  # the budget has set the pace by then
STEPS_MAX = 20_000


def train(run: muster.Run) -> None:
    log, width, draws = Path(sys.argv[1], "log"), int(sys.argv[2]), muster.stateless(random.Random(sys.argv[3]))
    model = torch.nn.Sequential(*(torch.nn.Linear(width, width) for _ in range(LAYERS)))
    for layer in model:
        torch.nn.init.eye_(layer.weight)
    optimizer = torch.optim.AdamW(model.parameters(), lr=1e-6)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    flip_step, flipped = draws.choice(FLIP_STEPS), 0.0
    try:
        for step in run.steps(run.step + 1 if log.exists() else STEPS_MAX):
            optimizer.zero_grad()
            parallel(torch.randn(16, width)).square().mean().backward()
            optimizer.step()
            if step == flip_step and run.rank == 1 and not log.exists():
                bits = draws.choice(model).bias.data.view(torch.int32)
                bits[draws.randrange(width)] ^= 1 << draws.randrange(8, 23)
                flipped = time.monotonic()
    except (muster.GroupEnded, RuntimeError):
        if flipped:
            log.write_text(f"{run.step - flip_step - 1} {time.monotonic() - flipped:.1f}\n")
        raise


if __name__ == "__main__":
    torch.set_num_threads(1)
    muster.elastic(train)
