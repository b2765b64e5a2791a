"""Two slots of memory that two ranks of one host share."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import os
import secrets

import torch
import torch.distributed as dist

ALIGNMENT = 64  # bytes
MFD_CLOEXEC = 1


class SharedSlots:
    """The memory is an anonymous file, which the peer opens through /proc. It takes no room in /dev/shm, and the kernel
    frees it however the two processes end."""

    def __init__(self, descriptor: int, slot_bytes: int) -> None:
        memory = mmap.mmap(descriptor, _file_bytes(slot_bytes), flags=mmap.MAP_SHARED)
        self._slots = torch.frombuffer(memory, dtype=torch.uint8).chunk(2)

    def slot(self, index: int) -> torch.Tensor:
        """The bytes for the chunk of this number."""
        return self._slots[index % 2]

    @classmethod
    def offer(cls, peer: int, slot_bytes: int) -> SharedSlots | None:
        """While the peer calls `accept`; None, on both, if they cannot share memory."""
        slots, address, accepted = None, [0, 0, 0, 0], torch.zeros(1)
        with contextlib.ExitStack() as files:
            with contextlib.suppress(OSError, AttributeError):  # glibc has memfd_create from 2.27 on
                token = secrets.randbits(63)
                descriptor = _anonymous_file(_name(token))
                files.callback(os.close, descriptor)
                os.posix_fallocate(descriptor, 0, _file_bytes(slot_bytes))  # a write without room ends the process
                slots, address = cls(descriptor, slot_bytes), [os.getpid(), descriptor, token, _network()]
            dist.send(torch.tensor(address), peer)
            dist.recv(accepted, peer)
        return slots if accepted.item() else None

    @classmethod
    def accept(cls, peer: int, slot_bytes: int) -> SharedSlots | None:
        """While the peer calls `offer`."""
        address = torch.zeros(4, dtype=torch.int64)
        dist.recv(address, peer)
        process, descriptor, token, network = address.tolist()
        path, slots = f"/proc/{process}/fd/{descriptor}", None
        with contextlib.suppress(OSError):  # the peer is on another host, or in another container
            if network == _network() and os.readlink(path).startswith(f"/memfd:{_name(token)}"):
                with open(path, "r+b") as file:
                    slots = cls(file.fileno(), slot_bytes)
        dist.send(torch.tensor([float(slots is not None)]), peer)
        return slots


def _anonymous_file(name: str) -> int:
    """Conda's builds of Python lack `os.memfd_create`."""
    descriptor: int = ctypes.CDLL(None, use_errno=True).memfd_create(name.encode(), MFD_CLOEXEC)
    if descriptor < 0:
        raise OSError(ctypes.get_errno(), "memfd_create has failed")
    return descriptor


def _name(token: int) -> str:
    return f"muster-{token:016x}"


def _file_bytes(slot_bytes: int) -> int:
    return 2 * (slot_bytes + -slot_bytes % ALIGNMENT)


def _network() -> int:
    """Ranks in different network namespaces count as being on different hosts."""
    return os.stat("/proc/self/ns/net").st_ino
