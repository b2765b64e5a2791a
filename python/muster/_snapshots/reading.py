"""Reads a checkpoint's weights in a process that is no rank. The command `muster` knows the formats and the storages."""

from __future__ import annotations

import os
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path

import torch


def weights(run: str | os.PathLike[str], model: str | None, step: int | None) -> dict[str, torch.Tensor]:
    from safetensors.torch import load_file

    choice = [f"--model={model}" if model else "--model-only", *([] if step is None else [f"--step={step}"])]
    with tempfile.TemporaryDirectory(prefix="muster-export-") as folder:
        file = os.path.join(folder, "model.safetensors")
        line = [_command(), "checkpoints", "export", *choice, "--to", file, "--", os.fspath(run)]
        ended = subprocess.run(line, stdout=subprocess.DEVNULL, stderr=subprocess.PIPE, text=True, errors="replace", check=False)
        if ended.returncode:
            raise RuntimeError(ended.stderr.strip())
        sys.stderr.write(ended.stderr)
        return dict(load_file(file))  # the tensors map the file, and so outlive its name


def _command() -> str:
    """The command `muster` of this checkout, of this Python's installation, or on the path."""
    places = [Path(__file__).parents[3], Path(sys.executable).parent, *os.get_exec_path()]
    found = shutil.which("muster", path=os.pathsep.join(map(str, places)))
    if found is None:
        raise RuntimeError("muster.checkpoint.read needs the command muster, which is not on the PATH")
    return found
