"""Drives a Run by calls, as an adapter does, from step 100 on. Arguments: a folder, then faults as RANK:STEP:POINT:KIND."""

from __future__ import annotations

import hashlib
import os
import signal
import sys
import time
import types
from pathlib import Path
from typing import Any

import muster
import torch
from muster._position.positions import DataPosition

FIRST, LAST, EVALUATES_EVERY = 100, 124, 3
FOLDER, FAULTS = Path(sys.argv[1]), [fault.split(":") for fault in sys.argv[2:]]

torch.manual_seed(1)
data = torch.randn(28, 8)
model = torch.nn.Sequential(torch.nn.Linear(8, 8), torch.nn.Dropout(), torch.nn.Linear(8, 1))
optimizer = torch.optim.AdamW(model.parameters(), lr=0.05)
position = DataPosition()


def reach(run: Any, step: int, point: str) -> None:
    for rank, at, where, kind in FAULTS:
        mark = FOLDER / f"fault-{run.rank}-{at}-{where}"
        if rank not in (str(run.rank), "all") or (int(at), where) != (step, point) or mark.exists():
            continue
        mark.touch()
        if rank == "all":
            while not all((FOLDER / f"fault-{each}-{at}-{where}").exists() for each in range(run.world_size)):
                time.sleep(0.01)
        if kind == "slow":
            time.sleep(3)
            continue
        for record in Path(run._agent.folder).glob("rank-*") if kind == "host" else ():
            record.unlink()
        os.kill(os.getpid(), signal.SIGSTOP if kind == "stop" else signal.SIGKILL)


def train(run: Any) -> None:
    torch.manual_seed(run.rank)
    model.to(run.device)
    shared, own = types.SimpleNamespace(scores=[]), types.SimpleNamespace(loss=0.0)
    plateau = torch.optim.lr_scheduler.ReduceLROnPlateau(optimizer, patience=0, threshold=0.5, factor=0.8)
    loader = torch.utils.data.DataLoader(data[run.rank :: run.world_size], 2, shuffle=True)
    run.register(model=model, data=position.state(run), own=muster.PerRank(muster.PlainState.of(own, "loss"), early=True))
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    run.restore(optimizer=optimizer, plateau=plateau, shared=muster.PlainState.of(shared, "scores"))
    if run.rank == 0:
        with open(FOLDER / "starts", "a") as starts:
            print(run.step, "tail" if run.tail_pending else "step", file=starts)
    if not run.step:
        run.start_at(FIRST)
    run.plan(LAST)

    def evaluate() -> None:
        model.eval()
        score = model(torch.randn(8).to(run.device)).detach().abs() + own.loss
        own.loss = 0.0
        reach(run, run.step, "evaluation")
        torch.distributed.all_reduce(score)
        shared.scores.append(score.item())
        plateau.step(score.item())
        model.train()
        run.end_tail()

    if run.tail_pending:
        run.begin_tail()
        evaluate()
    epoch = position.epoch or 0
    while run.step < LAST:
        run.begin_step()
        for batch in position.iterate(loader, epoch):
            reach(run, run.step, "forward")
            loss = parallel(batch.to(run.device)).square().mean()
            own.loss += loss.item()
            loss.backward()
            optimizer.step()
            reach(run, run.step, "update")
            optimizer.zero_grad()
            evaluates = (run.step + 1) % EVALUATES_EVERY == 0
            run.commit_step(tail=evaluates)
            if evaluates:
                evaluate()
            if run.step == LAST:
                break
            run.begin_step()
        epoch += 1
    run.end_steps()
    result = repr(([parameter.tolist() for parameter in model.parameters()], shared.scores, own.loss))
    (FOLDER / f"final-{run.rank}").write_text(hashlib.sha256(result.encode()).hexdigest())


muster.elastic(train)
