"""A loop on Accelerate that begins its table of results afresh, and adds a row in each step."""

import contextlib
import sqlite3

import probe
import torch
from accelerate import Accelerator


def execute(statements: str) -> None:
    with contextlib.closing(sqlite3.connect("results.db", isolation_level=None)) as results:
        results.executescript(statements)


torch.manual_seed(0)
accelerator, model = Accelerator(cpu=True), torch.nn.Linear(2, 2)
if accelerator.is_main_process:
    execute("drop table if exists steps; create table steps(step)")
loader = torch.utils.data.DataLoader(torch.ones(12 * accelerator.num_processes, 2))
model, optimizer, loader = accelerator.prepare(model, torch.optim.AdamW(model.parameters()), loader)
for step, batch in enumerate(loader, 1):
    optimizer.zero_grad()
    accelerator.backward(model(batch).sum())
    optimizer.step()
    if accelerator.is_main_process:
        execute(f"insert into steps values ({step})")
    probe.step(step)
if accelerator.is_main_process:
    print("rows:", *sqlite3.connect("results.db").execute("select count(distinct step) from steps").fetchone())
probe.done(model)
