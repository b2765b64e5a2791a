"""What the scripts of test_resumed.py share."""

import json
import os
from pathlib import Path

import deepspeed
import torch.distributed as dist

KILLED = 9


def step(number):
    """All ranks end after the update of the step that $KILL_AT names."""
    with open(f"steps{dist.get_rank()}", "a") as file:
        print(number, file=file)
    if str(number) == os.environ.get("KILL_AT"):
        dist.barrier()
        os._exit(KILLED)


def done(model, losses, *others):
    weights = [number for each in model.parameters() for number in getattr(each, "ds_tensor", each).flatten().tolist()]
    Path(f"result{dist.get_rank()}").write_text(json.dumps({"weights": weights, "losses": losses, "others": others}))
    dist.barrier()


def zero_config(words):
    deepspeed.ops.__compatible_ops__ = {}  # on a CPU, DeepSpeed would compile an all-reduce for two minutes
    stages = [int(word[4:]) for word in words if word.startswith("zero")]
    zero = {"reduce_bucket_size": 10_000, **({"offload_optimizer": {"device": "cpu"}} if "offload" in words else {})}
    return {"zero_optimization": {"stage": stages[0], **zero}, "zero_force_ds_cpu_optimizer": False} if stages else {}
