"""What a test script tells the Java class FrameworkRuns, through files in the working directory.

$PROBE_KILLS lists where a rank kills itself, once each, such as `1@step=13 0@evaluating`; the rank `*` is every rank.
"""

from __future__ import annotations

import ctypes
import hashlib
import json
import os
import signal
import sys
import time
from pathlib import Path
from typing import Any

# Preload stops at a call of ctypes or a lookup in sys.modules, since either could change a later import. Those of this module
# change none, so they go through this table, which preload does not follow.
UNSEEN = {"open": ctypes.pythonapi.open, "sys": sys}


def _module(name: str) -> Any:
    return UNSEEN["sys"].modules.get(name)


def append(file: str, *words: object) -> None:
    """Appends through the C library, because Muster drops what a spare appends."""
    descriptor = UNSEEN["open"](file.encode(), os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
    os.write(descriptor, (" ".join(map(str, words)) + "\n").encode())
    os.close(descriptor)


def _rank() -> str:
    return os.environ.copy().get("RANK", "0")  # from a copy, so that the script does not depend on its rank


def _has_spare() -> bool:
    """Whether a spare is ready. If spares run the script ahead, only a spare that has done so counts."""
    try:
        progress = json.loads(Path("runs", os.environ["MUSTER_RUN_ID"], "progress.json").read_text())
    except OSError:
        return False
    if progress["generation"] != int(os.environ["TORCHELASTIC_RESTART_COUNT"]) + 1 or not progress["spares"]:
        return False
    ahead = Path(os.environ["MUSTER_SOCKET"]).with_name("prelude").exists()
    log = "warm.log" if os.environ.get("PROBE_AWAITS_WARM") else "starts.log"
    return not ahead or any(str(spare["pid"]) in Path(log).read_text().split() for spare in progress["spareWorkers"])


def _trains() -> bool:
    """Spares start only after the first commit, which a gradient scaler can delay by several steps."""
    overhead = _module("muster._overhead.budget")
    if overhead and overhead.budget._at_commit is None and os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
        return False
    return Path("steps.log").exists() and Path("steps.log").read_text().count(f" {os.getpid()} ") > 1


def mark(point: str) -> None:
    """The script is at this point."""
    for kill in {f"{_rank()}@{point}", f"*@{point}"} & set(os.environ.get("PROBE_KILLS", "").split()):
        done = Path(f"killed.{_rank()}@{point}")
        if not done.exists():
            while os.environ.get("PROBE_AWAITS_SPARE") and _trains() and not _has_spare():
                time.sleep(0.02)
            done.touch()
            while kill.startswith("*") and len(list(Path().glob(f"killed.*@{point}"))) < int(os.environ.copy()["WORLD_SIZE"]):
                time.sleep(0.001)
            append("steps.log", f"{time.time():.3f}", _rank(), os.getpid(), "killed")
            os.kill(os.getpid(), signal.SIGKILL)


def stateless(hook: Any) -> Any:
    """Declares a step hook that only calls `mark` as stateless. Under torchrun a script has no Muster."""
    return _module("muster").stateless(hook) if "muster" in sys.modules else hook


def step(number: int) -> None:
    """This step, counted from 1, has made its update."""
    append("steps.log", f"{time.time():.3f}", _rank(), os.getpid(), number)
    mark(f"step={number}")


def done(model: Any, history: Any = None) -> None:
    """Leaves this rank's result: a digest of the model's state, and whatever else has to equal that under torchrun."""
    import torch

    hashed = hashlib.sha256()
    for tensor in model.state_dict().values():
        whole = tensor.full_tensor() if hasattr(tensor, "full_tensor") else tensor
        hashed.update(bytes(whole.detach().cpu().contiguous().reshape(-1).view(torch.uint8).tolist()))
    Path(f"result.{_rank()}").write_text(f"{hashed.hexdigest()[:16]} {history!r}\n", encoding="utf-8")


def _note_when_warm(worker: Any) -> None:
    """The progress also counts a spare whose script is still on its way to training."""
    plain = worker.idle

    def idle(self: Any) -> None:
        append("warm.log", os.getpid())
        plain(self)

    worker.idle = idle
    append("warm.log")


if os.environ.get("PROBE_AWAITS_WARM") and "muster._launch.worker" in sys.modules:
    _note_when_warm(_module("muster._launch.worker").ScriptWorker)
append("starts.log", os.getpid())
