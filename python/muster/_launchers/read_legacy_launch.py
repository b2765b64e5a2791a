"""Prints how the installed `torch.distributed.launch` spells its argument for the local rank, for the Java class TorchrunLine.

This file runs by its path, in the script's Python. It does not import PyTorch, which would take seconds.
"""

from __future__ import annotations

import importlib.util
import json
import sys
from pathlib import Path


def answer() -> dict[str, str]:
    """PyTorch 2 has changed the underscore to a dash, and a script may accept only one of them."""
    spec = importlib.util.find_spec("torch")
    if spec is None or spec.origin is None:
        return {"refusal": f"PyTorch is not installed for {sys.executable}; activate its environment, or set PYTHON_EXEC"}
    source = Path(spec.origin).with_name("distributed").joinpath("run.py").read_bytes()
    return {"flag": "--local-rank" if b'"--local-rank=' in source else "--local_rank"}


if __name__ == "__main__":
    print(json.dumps(answer()))
