"""A loop's integer that holds the time is not taken for a counter of steps."""

import time

from muster._frameworks.resumable.variables import is_reading_of_clock


def test_readings_of_clocks_are_told_from_counters():
    readings = [int(time.time()), int(time.time() * 1000), time.time_ns(), time.monotonic_ns(), time.perf_counter_ns()]
    assert all(map(is_reading_of_clock, readings))
    assert not any(map(is_reading_of_clock, [0, 1, 100_000, 400_000_000, 10**400, time.time(), True]))
