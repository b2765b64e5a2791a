"""Times calls to all of Ray's actors at once. Arguments: the head's address, and the numbers of actors, rounds and programs."""

import sys
import time

import ray


class Device:
    def started(self) -> int:
        return time.monotonic_ns()


address, (count, rounds, programs) = sys.argv[1], map(int, sys.argv[2:])
ray.init(address, _node_ip_address=address.partition(":")[0], log_to_driver=False)
devices = [ray.remote(num_cpus=1, enable_task_events=False)(Device).remote() for _ in range(count)]
for number in range(-1, rounds):  # the first one warms up
    delays = []
    for _ in range(programs):
        asked = time.monotonic_ns()
        delays.append((max(ray.get([device.started.remote() for device in devices])) - asked) / 1e6)
    delays.sort()
    began = time.monotonic()
    ray.get([device.started.remote() for _ in range(programs) for device in devices])
    rate = programs / (time.monotonic() - began)
    if number >= 0:
        print(f"{'Ray ' + ray.__version__:<12}{delays[programs // 2]:8.2f} ms {delays[programs * 99 // 100]:8.2f} ms {rate:10.0f}")
