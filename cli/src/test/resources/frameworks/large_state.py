"""A state of argv[1] MiB with cheap steps. Rank 0 notes the bytes that the first group has in shared memory. With $HOLD, ranks
wait for the file `go` after step 2. With $COPIES, rank 0 first waits for the agent to allocate that many buffers."""

import os
import sys
import time
from pathlib import Path

import muster
import probe
import torch


def shared_bytes():
    return sum(file.lstat().st_blocks * 512 for file in Path(os.environ["MUSTER_SOCKET"]).parent.rglob("*"))


def note_shared_memory(run):
    if run.rank == 0 and run.generation == 1:
        deadline = time.monotonic() + 30
        while shared_bytes() < int(os.environ.get("COPIES", "0")) * int(sys.argv[1]) << 20 and time.monotonic() < deadline:
            time.sleep(0.02)  # the agent allocates the second buffer after it has answered the first snapshot
        probe.append("shared.log", shared_bytes())
        for stripes in Path(run._agent.folder).glob("stripes-*"):
            probe.append("stripes.log", int.from_bytes(stripes.read_bytes()[8:16], "little"))  # the newest step that rank 1 has written


def train(run):
    torch.manual_seed(1)
    model = torch.nn.Linear(4, 1).to(run.device)
    tables = (torch.full((1 << 20,), float(at), device=run.device) for at in range(int(sys.argv[1]) // 4))
    model.tables = torch.nn.ParameterList(torch.nn.Parameter(table) for table in tables)
    optimizer = torch.optim.SGD(model.parameters(), 0.01)
    run.restore(model=model, optimizer=optimizer)
    for step in run.steps(14):
        if run._agent:
            run._saver._settle()  # real steps last longer than the checksums
        if step == 5:
            note_shared_memory(run)
        optimizer.zero_grad()
        model(model.tables[step % len(model.tables)][-4:]).tanh().sum().backward()
        torch.distributed.all_reduce(model.weight.grad)
        optimizer.step()
        probe.step(step + 1)
        while step == 2 and os.environ.get("HOLD") and not Path("go").exists():
            time.sleep(0.02)
    note_shared_memory(run)
    ends = [table[-5:].tolist() for table in model.tables]
    Path(f"result.{run.rank}").write_text(repr((model.weight.tolist(), ends)), encoding="ascii")


muster.elastic(train)
