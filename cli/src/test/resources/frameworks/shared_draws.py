"""A `muster.elastic` loop whose ranks split each batch by a permutation that all of them draw from one seed.

The data and the noise come from global generators, which the script does not pass to `run.restore`.
"""

import os
import random
from pathlib import Path

import muster
import numpy
import probe
import torch

STEPS = 24
source, scales = numpy.random.default_rng(0), random.Random(0)


def batch(data, run):
    return scales.random() * data[torch.randperm(len(data))[run.rank :: run.world_size]]


def lose_host(run):
    for record in Path(run._agent.folder).glob("rank-*"):
        record.unlink()
    probe.mark("lost")


def train(run):
    torch.manual_seed(0)
    model, data = torch.nn.Linear(4, 1), torch.tensor(source.random((8, 4), dtype=numpy.float32))
    optimizer = torch.optim.AdamW(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in run.steps(STEPS):
        if step == STEPS // 2 and run.rank == 1 and run.generation == 1 and "1@lost" in os.environ["PROBE_KILLS"]:
            lose_host(run)
        optimizer.zero_grad()
        parallel(batch(data, run) + source.random()).square().mean().backward()
        optimizer.step()
        probe.step(step + 1)
    probe.done(model)


if __name__ == "__main__":
    muster.elastic(train)
