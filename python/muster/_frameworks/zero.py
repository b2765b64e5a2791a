"""What DeepSpeed's checkpoints need, whichever loop drives the engine."""

from __future__ import annotations

import contextlib
import os
import shutil
import subprocess
import sys
from collections.abc import Callable, Iterator, Mapping
from typing import Any

import torch

from .._groups.spread import gather
from .._patching import Patches
from .._snapshots.capture import alone
from .._snapshots.folder import Folder

SAME_RANKS = "DeepSpeed has partitioned the state among that many ranks, and Muster cannot keep this loop's global batch on others"
CLONING = ("deepspeed.runtime.engine", "deepspeed.runtime.pipe.module")


def obstacle(config: Mapping[str, Any]) -> str | None:
    """Why an engine with this configuration gets no snapshots."""
    zero, checkpoint = config.get("zero_optimization") or {}, config.get("checkpoint") or {}
    zero = zero if isinstance(zero, Mapping) else {}
    used = {
        "offload to NVMe": any((zero.get(key) or {}).get("device") == "nvme" for key in ("offload_optimizer", "offload_param")),
        "elastic_checkpoint": zero.get("elastic_checkpoint"),
        "load_universal": checkpoint.get("load_universal"),
        "another checkpoint engine": checkpoint.get("writer") or config.get("nebula", {}).get("enabled") or "datastates_ckpt" in config,
    }
    return next((f"Muster takes no snapshots of DeepSpeed with {name}" for name, is_used in used.items() if is_used), None)


@contextlib.contextmanager
def saving_snapshot() -> Iterator[None]:
    """In this context, an engine's save does not wait for the GPU. Its barriers are needless, since each rank has a folder of its own."""
    with contextlib.closing(Patches()) as patches:
        if "deepspeed" in sys.modules:
            patches.skip(sys.modules["deepspeed.comm"], "barrier")
            patches.skip(sys.modules["deepspeed"].DeepSpeedEngine, "checkpoint_tag_validation_enabled")
            for name in CLONING:
                if hasattr(sys.modules.get(name), "clone_tensors_for_torch_save"):
                    patches.set(sys.modules[name], "clone_tensors_for_torch_save", _without_neighbors)
        yield


def _without_neighbors(value: Any, *_: Any, **__: Any) -> Any:
    """DeepSpeed would copy each tensor to the CPU, only so that `torch.save` does not write all of a flat buffer."""
    if isinstance(value, dict):
        return type(value)({key: _without_neighbors(each) for key, each in value.items()})
    if type(value) in (list, tuple):
        return type(value)(map(_without_neighbors, value))
    return alone(value) if torch.is_tensor(value) and value.layout == torch.strided else value


def map_weights(folder: Folder, patches: Patches) -> None:
    """Each rank reads the file of the weights twice. Under ZeRO the rank keeps none of those tensors, so mapping the file is enough."""

    def load(plain: Callable[..., Any], f: Any, *more: Any, **named: Any) -> Any:
        is_weights = isinstance(f, str) and f.startswith(str(folder.path)) and f.endswith("model_states.pt")
        return plain(f, *more, **({**named, "mmap": True} if is_weights else named))

    if any(folder.path.glob("*/*zero_pp_rank*")):
        patches.wrap(torch, "load", load)


def convert(folder: Folder, patches: Patches) -> None:
    """Called by all ranks. Makes the folder a universal checkpoint, which engines load until the patches are closed."""
    problem = next(filter(None, gather(_convert(folder) if folder.leads else None)), None)
    if problem:
        raise RuntimeError(f"DeepSpeed cannot convert the snapshot for another number of ranks: {problem}")
    patches.set(sys.modules["deepspeed"].DeepSpeedEngine, "load_universal_checkpoint", lambda engine: True)


def _convert(folder: Folder) -> str | None:
    """Converts in a new process, because the converter forks, and a rank may have started CUDA."""
    source = folder.path / (folder.path / "latest").read_text().strip()
    command = [sys.executable, "-m", "deepspeed.checkpoint.ds_to_universal", "--inject_missing_state"]
    command += ["--input_folder", str(source), "--output_folder", f"{source}_universal"]
    environment = {name: value for name, value in os.environ.items() if not name.startswith("MUSTER_")}
    ended = subprocess.run(command, env=environment, capture_output=True, text=True, errors="replace", check=False)
    shutil.rmtree(source)
    return f"exit code {ended.returncode}: {ended.stderr.strip()[-500:]}" if ended.returncode else None
