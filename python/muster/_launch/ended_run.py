"""What a worker keeps of a training that has ended, while its script continues."""

from __future__ import annotations

import weakref
from typing import Any

from ..run import Run


class EndedRun:
    """Stands in for a `Run`, which lives only as long as the script keeps one of its optimizers. Until then the worker can
    save the last step again, should its snapshot be lost."""

    def __init__(self, run: Run) -> None:
        self.held, self.generation, self.form, self.sharded, self.device = run.held, run.generation, run.form, run.sharded, run.device
        self._run = weakref.ref(run)
        for optimizer in run.state.optimizers:
            vars(optimizer)["_muster_run"] = _Anchor(run)

    def __getattr__(self, name: str) -> Any:
        run = self._run()
        if run is None:
            raise RuntimeError("the snapshot of the last step is gone, and the script has deleted that training's objects")
        return getattr(run, name)


class _Anchor:
    def __init__(self, run: Run) -> None:
        self._run = run

    def __reduce__(self) -> tuple[Any, ...]:
        """A copy or a pickle of the optimizer has `None` instead."""
        return type(None), ()
