"""Reports how many tokens and FLOPs a framework says that it trains on, for the run's utilization."""

from __future__ import annotations

import contextlib
import math
import os
import time

import torch

from .link import Link

FIRST_SECONDS, SECONDS = 2.0, 10.0  # over which a rate is measured


class Rate:
    """The first call only starts the clock, so that a process's start does not count."""

    def __init__(self) -> None:
        self.restart()

    def restart(self) -> None:
        """A group begins, and the time since the last group is no training time."""
        self._since: float | None = None
        self._seconds = FIRST_SECONDS
        self._tokens = self._flops = 0.0

    def add(self, tokens: float, flops: float, is_16_bit: bool) -> None:
        """tokens: of all ranks since the last call
        flops: of one rank since then; 0 if they are unknown"""
        now = time.monotonic()
        if self._since is not None:
            self._tokens, self._flops, seconds = self._tokens + tokens, self._flops + flops, now - self._since
            if seconds < self._seconds:
                return
            report(self._tokens / seconds, self._flops / seconds, is_16_bit)
            self._seconds = SECONDS
        self._since, self._tokens, self._flops = now, 0.0, 0.0


def report(tokens_per_second: float, flops_per_second: float, is_16_bit: bool) -> None:
    """Any rank may call it, and rank 0 sends. The peak rate of a GPU is known only for matmuls in 16 bits."""
    tokens, flops = float(tokens_per_second), float(flops_per_second)
    if Link.newest and os.environ.get("RANK") == "0" and math.isfinite(tokens + flops):
        on_gpu = torch.cuda.is_initialized()
        gpu = torch.cuda.get_device_name() if on_gpu and is_16_bit else ""
        with contextlib.suppress(OSError):  # the agent is gone, which the link's reader notices
            Link.newest.send("work", tokensPerSecond=tokens, flopsPerSecond=flops if on_gpu else 0.0, gpu=gpu)


RATE = Rate()
