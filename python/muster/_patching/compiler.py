"""Keeps `torch.compile` out of Muster's code that runs within a script's compiled function."""

from __future__ import annotations

import functools
import sys
from collections.abc import Callable
from typing import Any

import torch


def uncompiled(function: Callable[..., Any]) -> Callable[..., Any]:
    """Neither the function nor what it calls is compiled."""
    compiler: Any = sys.modules.get("torch._dynamo")  # a script that compiles has imported it, which takes seconds
    disabled: Callable[..., Any] = getattr(torch, "compiler", compiler).disable(function) if compiler else function
    return disabled


@functools.lru_cache(maxsize=None)
def compiler_probe() -> Callable[[], bool]:
    """Returns a function that tells whether it is called within a compiled function. Building an optimizer has imported the compiler."""
    if not hasattr(getattr(torch, "compiler", None), "is_compiling"):  # before PyTorch 2.3
        return bool
    confirm = uncompiled(lambda: True)

    def is_within_compiled() -> bool:
        """Without the graph break, the compiler would drop this frame as empty, and `is_compiling` would be false."""
        return bool(torch.compiler.is_compiling() and confirm())

    return is_within_compiled
