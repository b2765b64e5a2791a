"""Waiting for room in shared memory."""

from types import SimpleNamespace
from unittest import mock

from muster._tensors import host_memory

FULL, FREE = SimpleNamespace(total=1 << 30, free=4096), SimpleNamespace(total=1 << 30, free=1 << 20)


def test_a_recovery_waits_while_the_folder_is_missing_or_full():
    with mock.patch("shutil.disk_usage", side_effect=[FileNotFoundError(), FULL, FREE, FULL]) as usage:
        host_memory.await_room("folder", lambda: False)
    assert usage.call_count == 3


def test_the_wait_ends_with_the_group():
    with mock.patch("shutil.disk_usage", return_value=FULL) as usage:
        host_memory.await_room("folder", iter([False, True]).__next__)
    assert usage.call_count == 2
