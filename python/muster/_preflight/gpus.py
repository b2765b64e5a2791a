"""Times a matmul on each GPU and an all-reduce between them, for the agent's `GpuTiming`.

It prints a line for each GPU, `gpu INDEX UUID NANOSECONDS RIGHT MODEL`, and then `all-reduce NANOSECONDS`. The quickest of many
attempts counts, since the ranks are importing their libraries meanwhile.
"""

from __future__ import annotations

import signal
import time
from collections.abc import Callable
from concurrent.futures import ThreadPoolExecutor
from datetime import timedelta

import torch
import torch.distributed as dist

ATTEMPTS, CALLS = 40, 3  # calls in a row hide the time of a launch
GIB = 1 << 30
SMALL, SMALL_NS_MIN = 128, 10_000_000  # the time of so small a matrix is mostly the CPU's time, so only a gross delay counts
LIMIT_SECONDS = 60  # after the imports; the ranks wait for the check


def quickest_ns(call: Callable[[], object], size: int) -> int:
    times = []
    for _ in range(ATTEMPTS):
        torch.cuda.synchronize()
        began_ns = time.perf_counter_ns()
        for _ in range(CALLS):
            call()
        torch.cuda.synchronize()
        times.append((time.perf_counter_ns() - began_ns) // CALLS)
    return max(min(times), SMALL_NS_MIN if size == SMALL else 0)


def _size(index: int) -> int:
    """The three matrices take at most a hundredth of the memory."""
    memory = torch.cuda.get_device_properties(index).total_memory
    return 8192 if memory >= 38 * GIB else 4096 if memory >= 10 * GIB else SMALL


def matmul(index: int) -> str:
    torch.cuda.set_device(index)
    size, gpu = _size(index), torch.cuda.get_device_properties(index)
    left = torch.randint(-1, 2, (size, size), device="cuda", dtype=torch.half)  # whole numbers, so that all sums are exact
    right = torch.randint(-1, 2, (size, size), device="cuda", dtype=torch.half)
    product = torch.empty_like(left)
    ns = quickest_ns(lambda: torch.mm(left, right, out=product), size)
    row_sums = (left[:128].float() * right.sum(1, dtype=torch.float)).sum(1)
    is_right = torch.equal(product[:128].sum(1, dtype=torch.float), row_sums)
    return f"gpu {index} {getattr(gpu, 'uuid', '-')} {ns} {int(is_right)} {gpu.name}"


def all_reduce(store: dist.Store, index: int, count: int) -> int:
    torch.cuda.set_device(index)
    group = dist.ProcessGroupNCCL(store, index, count)  # `init_process_group` allows one rank in a process
    numbers = torch.zeros(_size(index) ** 2, device="cuda", dtype=torch.half)
    return quickest_ns(lambda: group.allreduce([numbers]).wait(timedelta(seconds=60)), _size(index))


def main() -> None:
    signal.alarm(LIMIT_SECONDS)
    count = torch.cuda.device_count()
    for index in range(count):
        print(matmul(index), flush=True)
        torch.cuda.empty_cache()
    if count > 1:
        store = dist.HashStore()
        with ThreadPoolExecutor(count) as threads:
            print("all-reduce", max(threads.map(lambda index: all_reduce(store, index, count), range(count))), flush=True)


if __name__ == "__main__":
    main()
