"""Replaces the module `pickle` where the script is absent: an object of one of the script's classes becomes an empty placeholder."""

from __future__ import annotations

import io
import pickle
from typing import Any

load = pickle.load  # which `torch.load` asks for


class Absent(dict):  # type: ignore[type-arg]
    """Takes whatever a pickle gives an object."""

    def __init__(self, *_: Any, **__: Any) -> None:
        super().__init__()

    def __setstate__(self, state: Any) -> None:
        pass

    def extend(self, items: Any) -> None:
        pass

    append = extend


class Unpickler(pickle.Unpickler):
    def find_class(self, module: str, name: str) -> Any:
        try:
            return super().find_class(module, name)
        except (ImportError, AttributeError):
            return Absent


def loads(content: Any) -> Any:
    return Unpickler(io.BytesIO(content)).load()
