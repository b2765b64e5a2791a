"""Trainer's arguments for the set-ups that cannot recover in place. None of them compiles C++."""

from __future__ import annotations

import os
from typing import Any

import hugging_face
import torch
from accelerate import PartialState

COMMON = {**hugging_face.ARGUMENTS, "eval_strategy": "no", "logging_steps": 3, "use_cpu": not torch.cuda.is_available()}
SMALL = {"hidden_size": 32, "intermediate_size": 64, "num_hidden_layers": 1}


def arguments(setup: str) -> dict[str, Any]:
    if setup == "compiled":
        return {**COMMON, "torch_compile": True, "torch_compile_backend": "eager"}
    if setup == "fsdp1":
        return {**COMMON, "fsdp": True, "fsdp_config": {"version": 1}}
    saves = setup != "zero3-host" or "MUSTER_RUN_ID" not in os.environ  # or the script's own checkpoint could hide a missing copy
    return {**COMMON, **_zero(3 if "zero3" in setup else 2, setup == "offload"), "save_strategy": "steps" if saves else "no"}


def _zero(stage: int, offload: bool) -> dict[str, Any]:
    import deepspeed

    deepspeed.ops.__compatible_ops__.clear()  # on a CPU, it would compile an all-reduce
    zero: dict[str, Any] = {"stage": stage, "reduce_bucket_size": 1_000_000}
    if stage == 3:
        zero["stage3_param_persistence_threshold"] = 0  # or each rank would keep a model this small whole
    if offload:
        zero["offload_optimizer"] = {"device": "cpu"}
    automatic = dict.fromkeys(("train_micro_batch_size_per_gpu", "gradient_accumulation_steps", "gradient_clipping"), "auto")
    options = {"use_cpu": False, "deepspeed": {"zero_optimization": zero, "zero_force_ds_cpu_optimizer": False, **automatic}}
    if not torch.cuda.is_available():  # Accelerate would let each rank train alone
        os.environ["ACCELERATE_USE_DEEPSPEED"] = "true"
        PartialState(backend="gloo")
        options["accelerator_config"] = {"use_configured_state": True}
    return options
