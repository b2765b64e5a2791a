"""Tells the campaign where a rank is, and lets a mishap happen there. It keeps no state that a snapshot would have to hold."""

from __future__ import annotations

import hashlib
import os
import signal
import socket

import torch


def at(phase: str, step: int = 0, digest: str = "-") -> None:
    """Returns when the campaign has answered.

    step: the number of updates that the rank's state has had, if the script knows it"""
    with socket.socket(socket.AF_UNIX) as link:
        link.connect(os.environ["PROBE_SOCKET"])
        link.sendall(f"{phase} {os.environ.get('RANK', '-1')} {step} {digest}\n".encode())
        answer = link.recv(16)
    if answer == b"RAISE":
        raise TimeoutError("the tracking server has not answered")
    if answer == b"DIE":
        os.kill(os.getpid(), signal.SIGKILL)


def finish(model: torch.nn.Module) -> None:
    """Stands for the final evaluation and the export of this rank's weights."""
    at("AFTER_LOOP")
    shards = [each.to_local() if hasattr(each, "to_local") else each for each in model.parameters()]
    at("RESULT", digest=hashlib.sha256(repr([each.tolist() for each in shards]).encode()).hexdigest()[:16])
