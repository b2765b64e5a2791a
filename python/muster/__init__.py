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

from typing import TYPE_CHECKING as _TYPE_CHECKING

from ._tensors import garbage_collection as _collector

with _collector.while_importing():
    from . import _aliases, checkpoint, deepspeed, optim
    from ._agent.script import is_worker as _is_worker
    from ._data.dataset import Samples
    from ._state.perrank import PerRank
    from ._state.plain import PlainState
    from ._tensors.parts import Part
    from ._frameworks.rewritten.explicit import stateless, training_loop
    from .elastic import elastic
    from .elastic import follow_files_without_launcher as _follow_files
    from .run import GroupEnded, Run
    from .steps import step

__all__ = ["GroupEnded", "Part", "PerRank", "PlainState", "Run", "Samples", "checkpoint", "deepspeed", "elastic", "optim", "resumable", "stateless", "step", "training_loop"]

if _TYPE_CHECKING:
    from ._frameworks.resumable import resumable


def __getattr__(name: str) -> object:
    """The import of `resumable` tells the hooks that this script will resume, before it checks for the output of a former run."""
    if name != "resumable":
        raise AttributeError(f"module {__name__!r} has no attribute {name!r}")
    from ._frameworks.resumable import resumable

    return resumable


_aliases.install()
_follow_files()
_collector.begin_loading(_is_worker)
