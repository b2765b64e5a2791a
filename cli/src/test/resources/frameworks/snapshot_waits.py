"""A script that imports this prints where a snapshot makes its host wait for the GPU.

The first snapshot of a process may wait, since the ranks exchange their sizes, and so may the last one before an exit.
"""

import os
import sys
import threading
import traceback
import warnings

import torch
from torch.optim.optimizer import register_optimizer_step_post_hook

first_steps = {}  # by process, since a resume restores this module's variables


def waits():
    stack = list(traceback.walk_stack(sys._getframe(1)))
    saving = [frame for frame, _ in stack if frame.f_code.co_filename.endswith("adapters/_snapshots.py")]
    frame = next((each for each in saving if each.f_code.co_name in ("save", "is_due")), None)
    if frame is None or frame.f_locals.get("last") or threading.current_thread().name.startswith("muster-"):
        return
    step = frame.f_locals["step"]
    first_step = first_steps.setdefault(os.getpid(), step)
    places = " < ".join(f"{os.path.basename(each.f_code.co_filename)}:{line}" for each, line in stack[1:8])
    os.write(1, f"{'the first' if step == first_step else 'a later'} snapshot waits for the GPU: step={step} {places}\n".encode())


def watch(owner, name):
    plain = getattr(owner, name)

    def watched(*arguments, **named):
        waits()
        return plain(*arguments, **named)

    setattr(owner, name, watched)


def updates(*_):
    """Libraries set their own filters as they start."""
    if torch.cuda.is_initialized() and warnings.showwarning is not warned:
        warnings.filterwarnings("always", "called a synchronizing")
        warnings.showwarning = warned
        torch.cuda.set_sync_debug_mode("warn")


def warned(message, *_):
    if "called a synchronizing" in str(message):
        waits()


for waiting in (torch.cuda, torch.cuda.Event):
    watch(waiting, "synchronize")
watch(torch.distributed, "barrier")
register_optimizer_step_post_hook(updates)
