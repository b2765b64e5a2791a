"""Trains with the framework `toy`. $TOY_HABITS names the habits of real scripts that it has."""

import os
import shutil
import socket
import sys
import time
import uuid

import probe
import torch
import torch.distributed as dist


def report(step):
    import muster

    muster.step(step, of=30)
    probe.step(step)


def fail_in_muster(*_):
    """Muster's record of rank 1 fails once in step 6, and in every process in step 13."""
    from muster._agent import script

    run = script.session._worker._run
    if run and run.rank == 1 and (run.step == 12 or (run.step == 5 and not os.path.exists("failed"))):
        open("failed", "w").close()
        run.own.note = None


generations = []


def use_first_group(*_):
    """Behaves as an object that has kept a process group of this process."""
    generations.append(os.environ.copy()["TORCHELASTIC_RESTART_COUNT"])
    if generations[0] == "0" != generations[-1]:
        raise RuntimeError("Connection closed by peer")


def refuse_connections(count):
    """Behaves as a firewall that blocks this process for a while."""
    connect, refusals = socket.create_connection, iter(range(count))

    def create_connection(*args):
        if next(refusals, None) is not None:
            raise OSError("No route to host")
        return connect(*args)

    socket.create_connection = create_connection


def main(habits):
    import toy

    dist.init_process_group("nccl" if torch.cuda.is_available() else "gloo")
    print(f"rank {os.environ['RANK']} of {dist.get_world_size()} loads")
    if "slow" in habits:
        time.sleep(7)
    if "clears" in habits:
        shutil.rmtree("out", ignore_errors=True)
    name = [uuid.uuid4().hex]
    dist.broadcast_object_list(name)
    probe.mark("loading")
    dist.barrier()
    os.makedirs("out", exist_ok=True)
    if "passing-group" in habits:
        dist.destroy_process_group(dist.new_group())
    if "subgroup" in habits:
        dist.new_group()
    if "main" in habits and dist.get_rank() == 0:
        habits.append("reports")
    torch.manual_seed(1)
    model = torch.nn.Sequential(torch.nn.Linear(4, 8), torch.nn.Dropout(0.1), torch.nn.Linear(8, 4))
    if "ranked" in habits:
        torch.manual_seed(1 + int(os.environ["RANK"]))
    trainer = toy.Trainer(model, torch.randn(60, 4), report if "steps" in habits else probe.step)
    if "faulty" in habits:
        trainer.model.register_forward_pre_hook(fail_in_muster)
    if "stale" in habits:
        trainer.model.register_forward_pre_hook(use_first_group)
    if "firewall" in habits and dist.get_rank() == 0:
        refuse_connections(10)
    trainer.fit(30)
    os.environ.pop("PROBE_AWAITS_SPARE", None)  # spares run ahead only during training
    probe.mark("evaluating")
    history = [trainer.evaluate()]
    if "twice" in habits:
        trainer.on_step = lambda step: probe.step(30 + step)
        trainer.fit(5)
    names = [None] * dist.get_world_size()
    dist.all_gather_object(names, name[0])
    dist.destroy_process_group()
    probe.done(model, [history, len(set(names)), habits, os.environ["LOCAL_WORLD_SIZE"], os.environ["GROUP_RANK"]])
    if "faulty-at-end" in habits and "muster.elastic" in sys.modules:
        sys.modules["muster.elastic"].Worker._tell_left = None
    if "deaf-at-end" in habits and "muster.elastic" in sys.modules:
        sys.modules["muster._agent.agent"].Agent.obey = None


if __name__ == "__main__":
    main(os.environ.get("TOY_HABITS", "").split())
