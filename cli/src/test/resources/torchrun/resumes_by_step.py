"""A script that saves a file for each rank, and resumes from a step's number. Each of its first two starts completes a
checkpoint, begins another on rank 0 alone, and waits to be stopped."""

import argparse
import json
import os
import signal

parser = argparse.ArgumentParser()
parser.add_argument("--resume", type=int, default=0)
step, rank = parser.parse_args().resume, int(os.environ["RANK"])
print(f"rank {rank} begins after step {step}", flush=True)
if step < 20:
    for saved in (step + 10, step + 15) if rank == 0 else (step + 10,):
        with open(f"state-{saved:04}-{rank}.json", "w") as file:
            json.dump({"step": saved}, file)
    print(f"rank {rank} waits", flush=True)
    signal.pause()
