"""forked_torchrun.py MODULE…: imports the modules, and then runs a script for each line of its input, as torchrun does on one node.

A line is a JSON object; see ForkedTorchrun.java. The answer is a line with 0 if all ranks have succeeded.
"""

import atexit
import gc
import importlib
import json
import os
import signal
import socket
import sys
import types


def load(modules):
    os.environ.setdefault("OMP_NUM_THREADS", "1")
    os.environ["PYTORCH_NVML_BASED_CUDA_CHECK"] = "1"  # the other check starts the driver, which no fork survives
    gc.disable()
    for module in ("torch.distributed", *modules):
        importlib.import_module(module)
    gc.freeze()
    gc.enable()
    del os.environ["PYTORCH_NVML_BASED_CUDA_CHECK"]


def serve():
    """Returns a request in each of its ranks, and None in the server at the end of its input."""
    answers = os.dup(1)
    os.dup2(2, 1)
    os.environ["HF_HOME"] = os.path.abspath("target/hf-home")  # it is read at the import, before any test's is known
    load(sys.argv[1:])
    for request in map(json.loads, sys.stdin):
        agent = os.fork()
        if not agent:
            os.close(answers)
            start_ranks(request)
            return request
        os.write(answers, b"%d\n" % os.waitpid(agent, 0)[1])
    return None


def start_ranks(request):
    """Returns in each rank. Like torchrun's agent, this process holds the store, and ends all ranks when one fails."""
    os.chdir(os.path.dirname(request["log"]))
    os.dup2(os.open(os.devnull, os.O_RDONLY), 0)
    log = os.open(request["log"], os.O_WRONLY | os.O_CREAT | os.O_APPEND)
    for stream in (1, 2):
        os.dup2(log, stream)
    listener = socket.create_server(("127.0.0.1", 0))
    port, pids = listener.getsockname()[1], set()
    for rank in range(request["ranks"]):
        pid = os.fork()
        if not pid:
            listener.close()
            os.environ.update(request["environment"], **variables(rank, request["ranks"], port))
            return
        pids.add(pid)
    status = 1
    try:
        store = sys.modules["torch.distributed"].TCPStore("127.0.0.1", port, is_master=True, master_listen_fd=listener.detach())
        status = 0
        while pids and not status:
            pid, status = os.wait()
            pids.discard(pid)
        del store
    finally:
        for pid in pids:
            os.kill(pid, signal.SIGKILL)
        os._exit(bool(status))


def variables(rank, ranks, port):
    every = dict.fromkeys(("RANK", "LOCAL_RANK", "ROLE_RANK"), rank)
    every |= dict.fromkeys(("WORLD_SIZE", "LOCAL_WORLD_SIZE", "ROLE_WORLD_SIZE"), ranks)
    every |= {"GROUP_RANK": 0, "GROUP_WORLD_SIZE": 1, "ROLE_NAME": "default", "MASTER_ADDR": "127.0.0.1", "MASTER_PORT": port}
    elastic = {"RESTART_COUNT": 0, "MAX_RESTARTS": 0, "RUN_ID": "none", "USE_AGENT_STORE": True}
    every |= {f"TORCHELASTIC_{name}": value for name, value in elastic.items()} | {"TORCH_NCCL_ASYNC_ERROR_HANDLING": 1}
    return {name: str(value) for name, value in every.items()}


def redo_imports():
    """Gives the rank what its own imports would have read from its environment or drawn at random."""
    sys.modules["torch"].default_generator.seed()
    if "numpy.random" in sys.modules:
        sys.modules["numpy.random"].seed()
    for name in ("lightning.fabric.utilities.rank_zero", "torchmetrics.utilities.prints"):
        if name in sys.modules:
            sys.modules[name].rank_zero_only.rank = int(os.environ["RANK"])


def run(command):
    sys.argv[:] = command
    sys.path[:1] = [os.path.dirname(command[0]), *filter(None, os.environ.get("PYTHONPATH", "").split(os.pathsep))]
    main = sys.modules["__main__"] = types.ModuleType("__main__")
    main.__file__ = command[0]
    with open(command[0], "rb") as file:
        code = compile(file.read(), command[0], "exec")
    exec(code, vars(main))  # noqa: S102 - this is the script


server = sys.modules["__main__"]  # its functions need it after the script has taken its name
if served := serve():
    redo_imports()
    run(served["command"])
    atexit._run_exitfuncs()
    os._exit(0)  # taking PyTorch apart costs more than a test's training
