"""preloaded.py FRAMEWORK: leaves what a rank finds at its start, and whether its framework was imported before the script."""

import importlib
import os
import sys
from pathlib import Path

import probe
import torch

MODULES = {"trainer": "transformers.trainer", "lightning": "lightning.pytorch.trainer.trainer", "accelerate": "accelerate.accelerator"}
VARIABLES = "RANK LOCAL_RANK ROLE_RANK WORLD_SIZE LOCAL_WORLD_SIZE ROLE_WORLD_SIZE GROUP_RANK GROUP_WORLD_SIZE ROLE_NAME OMP_NUM_THREADS"

torch.manual_seed(torch.initial_seed())  # as scripts do before they import their framework in a function
module = MODULES[sys.argv[1]]
probe.append(os.environ["PRELOADED_LOG"], module in sys.modules)
importlib.import_module(module)
torch.distributed.init_process_group("gloo")
seeds = [None] * torch.distributed.get_world_size()
torch.distributed.all_gather_object(seeds, torch.initial_seed())
found = [__name__, sys.argv, sys.path[0], len(set(seeds)), torch.get_num_threads(), [os.environ.get(name) for name in VARIABLES.split()]]
if sys.argv[1] == "lightning":
    found.append(sys.modules["lightning.pytorch.utilities"].rank_zero_only.rank)
Path(f"result.{os.environ['RANK']}").write_text(repr(found))
torch.distributed.destroy_process_group()
