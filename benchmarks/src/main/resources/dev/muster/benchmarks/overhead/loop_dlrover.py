"""The loop with DLRover's flash checkpoint to memory in every step."""

import copy
import os

import observer
import torch.distributed as dist
import workload
from dlrover.trainer.torch.flash_checkpoint.ddp import DdpCheckpointer, StorageType
from torch.nn.parallel import DistributedDataParallel

model, samples = workload.load()
optimizer = workload.optimizer(model)
dist.init_process_group("gloo")
checkpointer = DdpCheckpointer(os.path.abspath("saved"))
saved = checkpointer.load_checkpoint()
if saved:
    model.load_state_dict(saved["model"])
    optimizer.load_state_dict(copy.deepcopy(saved["optimizer"]))  # on a CPU it would otherwise keep the shared memory itself
parallel = DistributedDataParallel(model)
for step in range(saved.get("step", 0), workload.STEPS):
    workload.update(parallel, optimizer, samples, step, dist.get_rank())
    state = {"model": model.state_dict(), "optimizer": optimizer.state_dict(), "step": step + 1}
    checkpointer.save_checkpoint(step + 1, state, storage_type=StorageType.MEMORY)
    if observer.is_last(step + 1, model):
        break
