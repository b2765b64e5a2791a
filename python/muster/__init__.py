"""The Python client of Muster, an elastic runtime for distributed training.

    import muster

    def train(run):
        model = Net()
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        run.restore(model=model, optimizer=optimizer)
        ddp = DistributedDataParallel(model)
        for step in run.steps(1000):
            optimizer.zero_grad()
            ddp(batch(step)).sum().backward()
            optimizer.step()

    muster.elastic(train)
"""

from . import checkpoint, optim
from .dataset import Samples
from .elastic import elastic
from .parts import Part
from .perrank import PerRank
from .run import GroupEnded, Run
from .steps import step

__all__ = ["GroupEnded", "Part", "PerRank", "Run", "Samples", "checkpoint", "elastic", "optim", "step"]
