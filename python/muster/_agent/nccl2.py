"""Where ProcessGroupNCCL2, the NCCL backend of PyTorch 2.16, needs other handling than ProcessGroupNCCL."""

from __future__ import annotations

import contextlib
import ctypes
import functools
import os
import threading
import weakref
from collections.abc import Callable, Iterator
from typing import Any

import torch
import torch.distributed as dist

from . import nccl

REVOKE_DEFAULT = 0
LOG_LEVEL_ERROR = 2

_abort_locks: weakref.WeakKeyDictionary[Any, threading.Lock] = weakref.WeakKeyDictionary()


def is_nccl2(backend: Any) -> bool:
    """Whether this NCCL backend is ProcessGroupNCCL2. Its lazy variant counts too."""
    return hasattr(backend, "name") and backend.name() != "nccl"


def can_defer(backend: str) -> bool:
    """Whether a group with this `backend` argument would set up its communicator at once, and can be told not to."""
    return "nccl" in str(backend).lower() and hasattr(getattr(nccl.backend_class(), "Options", None), "lazy_init")


def deferred(options: Any) -> Any:
    """The script's `pg_options`, or the default ones, with the set-up left to the first operation."""
    options = options or nccl.backend_class().Options()
    options.lazy_init = True
    return options


def current_device() -> torch.device:
    """For `device_id`. PyTorch would take `LOCAL_RANK`, which is another GPU once a rank has moved off a failed one."""
    return torch.device("cuda", torch.cuda.current_device())


def recorders(dump: str) -> list[Callable[..., Any]]:
    """That function of the flight recorder, for each of these backends in use: each has a recorder of its own."""
    function = getattr(torch._C._distributed_c10d, dump, None)
    names = {backend.name() for backend in nccl.backends() if is_nccl2(backend)}
    return [functools.partial(function, backend=name) for name in sorted(names)] if function else []


def interrupt(group: Any) -> None:
    """Ends the operations of a group that another thread may be using. The backend's abort would free the communicator
    under that thread, so it is only revoked; any other is aborted."""
    backend = nccl.backend_of(group)
    if is_nccl2(backend) and hasattr(backend, "comm_ptr") and _revoke_function():
        with _abort_locks.setdefault(backend, threading.Lock()):
            _revoke(backend)
    else:
        group.abort()


def revoke_and_abort(abort: Callable[[Any], None], owner: Any) -> None:
    """Calls the `abort` of a process group or a backend.

    The backend holds one mutex during every call of NCCL, so its abort would wait behind a call that connects to a dead
    peer. Revoking the communicator ends that call, and frees nothing under it. The backend also lets two threads abort
    at once, which would free the communicator twice.
    """
    backend = nccl.backend_of(owner) if isinstance(owner, dist.ProcessGroup) else owner
    if not is_nccl2(backend):
        abort(owner)
        return
    with _abort_locks.setdefault(backend, threading.Lock()):
        _revoke(backend)
        abort(owner)


def _revoke(backend: Any) -> None:
    communicator, revoke = getattr(backend, "comm_ptr", 0), _revoke_function()
    if communicator and revoke:
        revoke(ctypes.c_void_p(communicator), REVOKE_DEFAULT)  # it refuses a second call, which is harmless


@functools.lru_cache(maxsize=None)
def _revoke_function() -> Any:
    """Returns `ncclCommRevoke` of the NCCL that PyTorch calls, searched in the order of the dynamic linker.
    None if NCCL is linked in and hidden."""
    for library in (None, "libtorch_cuda.so"):
        with contextlib.suppress(OSError, AttributeError):
            return ctypes.CDLL(library, os.RTLD_NOLOAD).ncclCommRevoke
    return None


@contextlib.contextmanager
def without_warnings() -> Iterator[None]:
    """Silences the warnings of PyTorch's C++ code: the shutdown of an aborted backend warns, with a stack trace."""
    try:
        level = ctypes.c_int.in_dll(ctypes.CDLL("libc10.so", os.RTLD_NOLOAD), "FLAGS_caffe2_log_level")
    except (OSError, ValueError):  # a build that logs through glog
        level = ctypes.c_int()
    former, level.value = level.value, max(level.value, LOG_LEVEL_ERROR)
    try:
        yield
    finally:
        level.value = former
