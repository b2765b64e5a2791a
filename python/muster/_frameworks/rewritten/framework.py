"""What the loop needs of the object through which a script uses its framework."""

from __future__ import annotations

import os
from typing import Any, Callable

from ..._in_place.step_loss import StepLoss
from ..._patching import Patches
from ...run import Run
from .inventory import Inventory


class Framework:
    """Wraps an `Accelerator` or a `Fabric`.

    patches: the patches of that object's methods; they last as long as that object
    losses: the losses of the step's backward passes
    logged: how often the script has logged
    before_backward: called ahead of each backward pass on a GPU
    """

    def __init__(self, owner: Any) -> None:
        self.owner = owner
        self.patches = Patches()
        self.losses = StepLoss()
        self.logged = 0
        self.run: Run | None = None
        self._count_file = ""  # empty on all ranks but 0
        self.before_backward: Callable[[], None] = lambda: None

    @property
    def loss(self) -> Any:
        """The loss of the step so far; None before its first backward pass."""
        return self.losses.value()

    def divides_loss(self) -> bool:
        """Whether `backward` divides by the number of micro-batches."""
        return False

    def objection(self) -> str | None:
        """Why this version or set-up cannot recover in place."""
        raise NotImplementedError

    def survey(self, inventory: Inventory) -> None:
        """Adds the state that the script's variables need not lead to, and wraps the methods that the loop calls."""
        inventory.keep("framework", self, "logged")
        self.patches.wrap(self.owner, "backward", self._backward)

    def join(self, run: Run) -> None:
        """Replaces the rank and the device that the framework has cached. Called before the state is restored."""
        self.run, self._count_file = run, "" if run.rank else os.path.join(run._agent.folder, "logged")
        run.skipping.loss_ahead = self.losses.value

    def own_step(self) -> int:
        """Returns the step of the checkpoint that the script has asked the framework to load, if this run has saved it; else 0."""
        return 0

    def restored(self) -> None:
        """Called after the state is restored."""

    def leave(self) -> None:
        """The group has ended, perhaps in the middle of a step."""
        self.losses.clear()

    def release(self) -> None:
        """Training has ended. The script may keep its framework's object, and delete its model."""
        self.run, self.before_backward = None, lambda: None
        self.losses.clear()

    def derive(self, loader: Any) -> Any:
        """If the framework has made this loader from another loader, returns the function that made it and its arguments, the first
        of which is that other loader."""

    def _backward(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
        if arguments and arguments[0].numel() == 1:
            self.losses.add(arguments[0], self.divides_loss())
        if self.run and self.run.device.type == "cuda":
            self.run.running_statistics.read_ahead()
            self.before_backward()
        return plain(*arguments, **named)

    def log_once(self, plain: Callable[..., Any], *arguments: Any, **named: Any) -> None:
        """Leaves out the calls that a recovery repeats. Their count is in a file, which outlives rank 0."""
        self.logged += 1
        if not self._count_file:
            plain(*arguments, **named)
            return
        file = os.open(self._count_file, os.O_CREAT | os.O_RDWR, 0o600)
        try:
            if self.logged > int.from_bytes(os.pread(file, 8, 0), "little"):
                plain(*arguments, **named)
                os.pwrite(file, self.logged.to_bytes(8, "little"), 0)
        finally:
            os.close(file)
