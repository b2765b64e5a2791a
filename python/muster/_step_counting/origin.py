"""Finds the step after which a loop without a framework resumes.

SGD keeps no count, and a script may restore its weights alone. So a sample of the weights is noted with the step whenever the
script saves, and a later start looks its own weights up.
"""

from __future__ import annotations

import hashlib
import json
from pathlib import Path
from typing import Any

import torch

from .._recovery.rank import tolerated
from .._recovery.training import read_lines

TENSORS, VALUES = 4, 256  # about so many tensors are sampled, and so many values of each


class Origins:
    """The notes of rank 0."""

    def __init__(self, file: Path) -> None:
        self._file = file

    def find(self, optimizer: Any, is_first_start: bool, ahead: int) -> int | None:
        """Called before the first update. Returns None if the script has loaded a state whose step is not known.

        ahead: the updates in the optimizer's count that were no steps; the checkpoints of the first start include them too
        """
        notes = [] if is_first_start else read_lines(self._file)
        sample, writes = sample_of(optimizer), sum(parameter._version for parameter in _trained(optimizer))
        count = max(0, count_in(optimizer) - max(ahead, notes[0].get("ahead", 0) if notes else 0))
        if not notes:
            self._write("w", step=count, sample=sample, writes=writes, ahead=ahead)
            return count
        steps: list[int] = [note["step"] for note in notes if sample and note["sample"] == sample]
        if steps:
            return count if count in steps else steps[-1]
        is_new = not any(states_of(optimizer)) and writes <= notes[0].get("writes", -1)  # nothing was loaded over its random weights
        return count or (0 if is_new else None)

    def saved(self, optimizer: Any, step: int) -> None:
        self._write("a", step=step, sample=sample_of(optimizer))

    @tolerated("note a step in the run folder")
    def _write(self, mode: str, **note: Any) -> None:
        self._file.parent.mkdir(exist_ok=True)
        with open(self._file, mode, encoding="utf-8") as file:
            file.write("\n" + json.dumps(note))


def count_in(optimizer: Any) -> int:
    """The updates that the optimizer has counted itself; 0 if it does not count."""
    holders = (*states_of(optimizer), *(group for each in _with_inner(optimizer) for group in each.param_groups))
    return next((int(holder["step"]) for holder in holders if isinstance(holder, dict) and "step" in holder), 0)


def states_of(optimizer: Any) -> list[Any]:
    """The state of each parameter. An optimizer that only calls other optimizers has no state of its own."""
    return [state for each in _with_inner(optimizer) for state in each.state.values()]


def _with_inner(optimizer: Any) -> list[Any]:
    optimizers = [optimizer]
    for outer in optimizers:
        for value in list(vars(outer).values()):
            for each in value.values() if isinstance(value, dict) else value if isinstance(value, (list, tuple)) else (value,):
                is_optimizer = isinstance(each, torch.optim.Optimizer) and hasattr(each, "state") and hasattr(each, "param_groups")
                if is_optimizer and not any(each is known for known in optimizers):
                    optimizers.append(each)
    return optimizers


def _trained(optimizer: Any) -> list[torch.Tensor]:
    return [parameter for group in optimizer.param_groups for parameter in group["params"] if parameter.requires_grad]


@tolerated("sample the weights, by which a restart finds its step")
def sample_of(optimizer: Any) -> str:
    """Leaves out subclasses, which may communicate when they are read, and tensors whose memory FSDP has freed."""
    plain = [each for each in _trained(optimizer) if type(each) in (torch.Tensor, torch.nn.Parameter) and each.device.type in ("cpu", "cuda")]
    dense = [each for each in plain if each.layout == torch.strided and each.is_contiguous() and each.untyped_storage().nbytes()]
    chosen = dense[:: max(1, len(dense) // TENSORS)] + dense[-1:]
    values = [each.detach().view(-1)[:: max(1, each.numel() // VALUES)].tolist() for each in chosen]
    return hashlib.sha256(repr(values).encode()).hexdigest()[:16] if values else ""
