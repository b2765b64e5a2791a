"""Trainer with ZeRO-2 on CPUs."""

import os

os.environ["DS_ACCELERATOR"] = "cpu"
os.environ["ACCELERATE_USE_DEEPSPEED"] = "true"

import deepspeed
import with_trainer
from accelerate import PartialState

deepspeed.ops.__compatible_ops__.clear()  # it would compile an all-reduce
PartialState(backend="gloo")  # or Accelerate would let each rank train alone
automatic = dict.fromkeys(("train_micro_batch_size_per_gpu", "gradient_accumulation_steps", "gradient_clipping"), "auto")
config = {"zero_optimization": {"stage": 2, "reduce_bucket_size": 50_000_000, "allgather_bucket_size": 50_000_000}, **automatic}
with_trainer.train(use_cpu=False, deepspeed=config, accelerator_config={"use_configured_state": True})
