"""Steps whose loss is NaN or infinite."""

from __future__ import annotations

import math


class LossWatch:
    """Tells the first one, then each time there are twice as many, in a row or in all, and once that the
    loss is a number again. As the Java class of this name does."""

    def __init__(self) -> None:
        self._since = self._in_row = self._total = 0
        self._told = False
        self._odd = ""

    def after(self, step: int, loss: float | None) -> dict[str, int | str] | None:
        """What is to be told after this step; None: nothing.

        loss: None: unknown"""
        if loss is None or math.isfinite(loss):
            told, self._in_row, self._told = self._told, 0, False
            return self._message(step) if told and loss is not None else None
        self._since = self._since if self._in_row else step
        self._in_row += 1
        self._total += 1
        self._odd = "NaN" if math.isnan(loss) else "Infinity" if loss > 0 else "-Infinity"
        tells = _power(self._in_row) and (self._in_row > 1 or _power(self._total))
        self._told = self._told or tells
        return self._message(step) if tells else None

    def _message(self, step: int) -> dict[str, int | str]:
        return {
            "step": step,
            "since": self._since,
            "steps": self._in_row,
            "total": self._total,
            "loss": self._odd,
        }


def _power(count: int) -> bool:
    return count & (count - 1) == 0


def used_batch(step: int, skipped: list[int] | None) -> int:
    """Which batch a step uses, both from 0.

    skipped: a step, from 1, how many batches are left out behind it, and so on"""
    pairs = skipped or []
    return step + sum(count for after, count in zip(pairs[::2], pairs[1::2]) if step >= after)
