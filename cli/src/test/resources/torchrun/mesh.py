"""Ranks in rows and columns, each with groups of its own, as HSDP and tensor parallelism make them; and a
connection of the script's own, which outlives them.

    mesh.py STEPS
"""

import socket
import sys
import time

import muster
import torch
import torch.distributed as dist

SIDE = 2


def connected():
    """As to a logger or a database."""
    server = socket.create_server(("127.0.0.1", 0))
    client = socket.create_connection(server.getsockname())
    return client, server.accept()[0]


def groups(run):
    """Row and column of this rank."""
    try:
        from torch.distributed.device_mesh import init_device_mesh
    except ImportError:  # before PyTorch 2.2
        ranks = torch.arange(run.world_size).reshape(-1, SIDE)
        lines = [*ranks.tolist(), *ranks.T.tolist()]
        return [group for line in lines for group in [dist.new_group(line)] if run.rank in line]
    names = ("replicate", "shard")
    mesh = init_device_mesh("cpu", (run.world_size // SIDE, SIDE), mesh_dim_names=names)
    return [mesh.get_group(name) for name in names]


def train(run):
    global logger
    torch.manual_seed(1)
    model = torch.nn.Linear(8, 8)
    optimizer = torch.optim.SGD(model.parameters(), lr=0.01)
    run.restore(model=model, optimizer=optimizer)
    own = groups(run)
    logger = logger or connected()  # since the first group began
    for _ in run.steps(int(sys.argv[1])):
        time.sleep(0.02)
        optimizer.zero_grad()
        loss = model(torch.ones(8)).square().sum()
        loss.backward()
        for parameter in model.parameters():
            for group in own:
                dist.all_reduce(parameter.grad, group=group)
        logger[0].sendall(b"?")
        assert logger[1].recv(1) == b"?", "the logger's connection was cut"
        optimizer.step()
        run.report(loss=loss.detach(), units=1)


logger = None
muster.elastic(train)
