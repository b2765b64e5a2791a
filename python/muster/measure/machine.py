"""Measures what programs reach on this machine: `python -m muster.measure.machine` prints it as one line of
JSON. A rank for each GPU, or for each core without one: all compute at the same time, as they do in a training,
and share what the machine has."""

from __future__ import annotations

import json
import multiprocessing
import os
import sys
import tempfile
import time
from collections.abc import Callable
from datetime import timedelta
from typing import Any

import torch
import torch.distributed as dist

MOST_RANKS = 16
WITHIN = timedelta(seconds=60)
MIB = 1 << 20
ROUNDS = 5  # what disturbs a core may last for seconds
GPU_SIDE = 8192
CORE_SIDES = (768, 384, 192, 96)
PRODUCT_SECONDS = 0.04  # some 600 are made


def typical(values: list[float]) -> float:
    """Other programs make some of them longer, none shorter."""
    return sorted(values)[len(values) // 4]


def median(values: list[Any]) -> Any:
    return sorted(values)[len(values) // 2]


class Clock:
    """Times work on a device, whose results come later than the calls return."""

    def __init__(self, device: torch.device, seconds: float = 0.4) -> None:
        self._device = device
        self._seconds = seconds
        # of a core: its processor time, in which what other programs take of it does not count
        self._now = time.perf_counter if device.type == "cuda" else time.thread_time

    def _wait(self) -> None:
        if self._device.type == "cuda":
            torch.cuda.synchronize(self._device)

    def __call__(self, work: Callable[[], object]) -> float:
        """Seconds that one call takes, of as many as fit into a moment, of three at least."""
        work()
        work()
        self._wait()
        times: list[float] = []
        end = time.perf_counter() + self._seconds
        while len(times) < 3 or time.perf_counter() < end:
            begin = self._now()
            work()
            self._wait()
            times.append(self._now() - begin)
        return typical(times)

    def together(self, work: Callable[[], object], calls: int) -> float:
        """Seconds that one call of a collective takes. The number of calls is fixed, since all ranks must make the same."""
        work()
        taken = []
        for _ in range(calls):
            self._wait()
            begin = time.perf_counter()
            work()
            self._wait()
            taken.append(time.perf_counter() - begin)
        return typical(taken)


def side(operations: float) -> int:
    """Returns the side of the matrices for a core that makes so many operations a second. A PyTorch without a
    tuned BLAS, as Debian's may be, is a hundred times slower than others, and would be measured for minutes."""
    return next((size for size in CORE_SIDES if 2 * size**3 <= PRODUCT_SECONDS * operations), CORE_SIDES[-1])


def common_side(clock: Clock, device: torch.device) -> int:
    """Returns the side of the matrices for the slowest rank."""
    if device.type == "cuda":
        return GPU_SIDE
    size = torch.tensor([side(products(clock, device, CORE_SIDES[-2]))])
    dist.all_reduce(size, dist.ReduceOp.MIN)
    return int(size)


def products(clock: Clock, device: torch.device, size: int) -> float:
    """Operations a second, in matrices of this side."""
    gpu = device.type == "cuda"
    kind = torch.bfloat16 if gpu and torch.cuda.is_bf16_supported() else torch.float16 if gpu else torch.float32
    a = torch.randn(size, size, device=device, dtype=kind)
    out = torch.empty_like(a)
    return 2 * size**3 / clock(lambda: torch.mm(a, a, out=out))


def memory(clock: Clock, device: torch.device) -> float:
    """Bytes a second, read and written."""
    source = torch.empty((1024 if device.type == "cuda" else 64) * MIB, dtype=torch.uint8, device=device)
    target = torch.empty_like(source)
    return 2 * source.numel() / clock(lambda: target.copy_(source))


def bus(clock: Clock, device: torch.device) -> float:
    """Bytes a second from the host; of a core: what it copies."""
    if device.type != "cuda":
        return memory(clock, device) / 2
    source = torch.empty(256 * MIB, dtype=torch.uint8).pin_memory()
    target = torch.empty_like(source, device=device)
    return source.numel() / clock(lambda: target.copy_(source, non_blocking=True))


def start(clock: Clock, device: torch.device) -> float:
    """Seconds that a layer takes which has nearly nothing to compute, forward and backward."""
    layer = torch.nn.TransformerEncoderLayer(16, 2, 16, dropout=0.0, batch_first=True).to(device)
    tokens = torch.randn(1, 2, 16, device=device, requires_grad=True)
    return clock(lambda: layer(tokens).sum().backward())


def layer(clock: Clock, samples: int) -> dict[str, float]:
    """A small one, whose time is less than half matrix products, with what it computed."""
    hidden, heads, length = 64, 4, 64
    model = torch.nn.TransformerEncoderLayer(hidden, heads, 4 * hidden, 0.0, "gelu", batch_first=True)
    tokens = torch.randn(samples, length, hidden, requires_grad=True)
    return {
        "layerSeconds": clock(lambda: model(tokens).sum().backward()),
        "layerHidden": hidden,
        "layerHeads": heads,
        "layerSequence": length,
        "layerBatch": samples,
    }


def waiting(clock: Clock, size: int) -> float:
    """How many times as long work takes that ends with the slowest rank: whatever disturbs one core holds up
    all."""
    matrix, done = torch.randn(size, size), torch.ones(1)

    def work() -> None:
        for _ in range(8):  # about as long as a short step
            torch.mm(matrix, matrix)

    alone = clock(work)
    dist.all_reduce(done)
    taken = []
    for _ in range(10):
        begin = time.perf_counter()
        work()
        dist.all_reduce(done)
        taken.append(time.perf_counter() - begin)
    return float(median(taken)) / alone


def exchange(clock: Clock, device: torch.device, ranks: int) -> tuple[float, float]:
    """Bytes a second that each rank sends while all add up numbers, and the seconds of a small sum."""
    small = torch.ones(1, device=device)
    large = torch.ones((256 if device.type == "cuda" else 8) * MIB // 4, device=device)
    latency = clock.together(lambda: dist.all_reduce(small), 30)
    taken = clock.together(lambda: dist.all_reduce(large), 7)
    return 2 * (ranks - 1) / ranks * large.numel() * 4 / taken, latency


def measured(clock: Clock, device: torch.device, ranks: int, size: int) -> dict[str, float]:
    dist.all_reduce(torch.ones(1, device=device))  # all begin together
    found = {"operations": products(clock, device, size)}
    for name, measure in (("memoryRate", memory), ("busRate", bus), ("start", start)):
        dist.all_reduce(torch.ones(1, device=device))
        found[name] = measure(clock, device)
    if device.type == "cpu":
        dist.all_reduce(torch.ones(1))
        found.update(layer(clock, 32 * size // CORE_SIDES[0]))
    if ranks > 1:
        found["nodeRate"], found["exchange"] = exchange(clock, device, ranks)
        if device.type == "cpu":
            found["waiting"] = waiting(clock, size)
    return found


def rank(number: int, ranks: int, gpus: int, folder: str, results: Any) -> None:
    torch.set_num_threads(1)
    device = torch.device("cuda", number) if gpus else torch.device("cpu")
    if gpus:
        torch.cuda.set_device(device)
    backend = "nccl" if gpus else "gloo"
    os.environ.setdefault("GLOO_SOCKET_IFNAME", "lo")  # all ranks are on this machine
    dist.init_process_group(backend, f"file://{folder}/meet", timeout=WITHIN, rank=number, world_size=ranks)
    clock = Clock(device, 0.4 if gpus else 0.15)
    size = common_side(clock, device)
    rounds = [measured(clock, device, ranks, size) for _ in range(1 if gpus else ROUNDS)]
    results.put({name: median([found[name] for found in rounds]) for name in rounds[0]})
    dist.destroy_process_group()


def host_bytes() -> int:
    return os.sysconf("SC_PAGE_SIZE") * os.sysconf("SC_PHYS_PAGES")


def network_rate() -> float:
    """Bytes a second of the fastest interface that says so; 0: none does."""
    fastest = 0
    for name in os.listdir("/sys/class/net") if os.path.isdir("/sys/class/net") else []:
        try:
            with open(f"/sys/class/net/{name}/speed") as file:
                fastest = max(fastest, int(file.read()))
        except (OSError, ValueError):
            continue  # loopback and virtual ones have no speed
    return fastest * 1e6 / 8


def processor() -> str:
    try:
        with open("/proc/cpuinfo") as file:
            names = [line.split(":", 1)[1].strip() for line in file if line.startswith("model name")]
    except OSError:
        names = []
    return f"{names[0]} core" if names else "core"


def main() -> None:
    gpus = torch.cuda.device_count()
    ranks = min(gpus or len(os.sched_getaffinity(0)), MOST_RANKS)
    context = multiprocessing.get_context("spawn")
    results = context.Queue()
    with tempfile.TemporaryDirectory() as folder:
        processes = [
            context.Process(target=rank, args=(number, ranks, gpus, folder, results), daemon=True)
            for number in range(ranks)
        ]
        for process in processes:
            process.start()
        for process in processes:
            process.join()
    if any(process.exitcode for process in processes):
        sys.exit("a rank failed during the measurement")
    found = [results.get() for _ in processes]
    host = host_bytes()
    answer = {name: median([one[name] for one in found]) for name in found[0]}
    answer.update(
        device=torch.cuda.get_device_name(0) if gpus else processor(),
        processor=not gpus,
        perNode=gpus or len(os.sched_getaffinity(0)),
        memory=torch.cuda.get_device_properties(0).total_memory if gpus else host // ranks,
        host=host,
        networkRate=network_rate() / (gpus or ranks),
        pytorch=torch.__version__,
    )
    print(json.dumps(answer))


if __name__ == "__main__":
    main()
