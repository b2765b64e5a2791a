"""Records what a training script does in record.log, and kills its rank as kills.txt plans. The scripts know nothing of Muster.

A line of kills.txt is STEP RANK MOMENT FRACTION. After that step the rank creates waits.STEP and waits for the file go.STEP,
which says that the launcher has a spare or a preloaded parent again.
"""

from __future__ import annotations

import hashlib
import os
import signal
import threading
import time
from pathlib import Path
from typing import Any

import torch

STEPS = int(os.environ["STEPS"])
EVERY = 10  # steps between evaluations, and between saves
PLAN = {(int(words[0]), int(words[1])): words[2:] for words in map(str.split, Path("kills.txt").read_text().splitlines())}

_own = threading.local()  # a recovery restores globals, and the replacement of a killed rank must not be armed
_own.armed, _own.last_step = "", time.monotonic()
_save = torch.save


def _rank() -> int:
    return int(os.environ.get("RANK", "0"))


def _record(kind: str, number: int = 0, value: Any = "-") -> None:
    with open("record.log", "a") as file:
        file.write(f"{kind} {time.monotonic_ns()} {_rank()} {os.getpid()} {number} {value}\n")


def _die() -> None:
    _record("kill")
    os.kill(os.getpid(), signal.SIGKILL)


def step(number: int) -> None:
    """Call on all ranks after each update."""
    _record("step", number)
    seconds, planned = time.monotonic() - _own.last_step, PLAN.get((number, _rank()))
    if planned and not os.path.exists(f"waits.{number}"):
        Path(f"waits.{number}").touch()
        while not os.path.exists(f"go.{number}"):
            time.sleep(0.01)
        _own.armed = planned[0]
        if _own.armed == "step":
            threading.Timer(float(planned[1]) * seconds, _die).start()
    _own.last_step = time.monotonic()


def loss(number: int, value: float) -> None:
    """Call where the script logs its loss."""
    if _rank() == 0:
        _record("loss", number, float(value).hex())


def watch(model: torch.nn.Module) -> None:
    """Lets a kill fall into an evaluation."""
    model.register_forward_pre_hook(_before_forward)


def _before_forward(module: torch.nn.Module, inputs: Any) -> None:
    if _own.armed == "evaluation" and not module.training:
        _die()


def _save_or_die(*arguments: Any, **named: Any) -> None:
    if _own.armed == "save":
        _die()
    _save(*arguments, **named)


def done(model: torch.nn.Module) -> None:
    """Call on all ranks after training."""
    raw = b"".join(parameter.detach().numpy().tobytes() for parameter in model.parameters())
    _record("parameters", value=hashlib.sha256(raw).hexdigest())


torch.save = _save_or_die
