"""Runs `train` of the script that the argument names under NVRx's in-process restart. A third process is the spare."""

import importlib
import os
import sys
from datetime import timedelta

import workload
from nvidia_resiliency_ext import inprocess
from nvidia_resiliency_ext.inprocess.rank_assignment import MaxActiveWorldSize, ShiftRanks

script = importlib.import_module(sys.argv[1].removesuffix(".py"))
SOON = timedelta(seconds=0.1)


@inprocess.Wrapper(
    store_kwargs={"port": 29501},
    rank_assignment=inprocess.Compose(MaxActiveWorldSize(workload.RANKS), ShiftRanks()),
    monitor_thread_interval=SOON,
    monitor_process_interval=SOON,
    last_call_wait=SOON,
)
def train() -> None:
    os.environ.update(LOCAL_RANK=os.environ["RANK"], LOCAL_WORLD_SIZE=os.environ["WORLD_SIZE"])  # Trainer reads them
    script.train()


train()
