"""Whether the results of NCCL operations can be used.

NCCL only queues an operation on a stream. If the communicator is aborted, the operation ends without an error and leaves
garbage in its output. So nothing that came through NCCL is used before `arrived` has returned.

Every abort is recorded before it begins: by `Life.end` if it comes from Python, by the backend's error if it comes from
PyTorch's watchdog. A check after the stream has finished therefore sees each abort that can have affected it.

An aborted kernel also releases the kernels of its neighbors, with garbage. The ranks of a host see each other's record
through a file; between hosts, `confirm` checks a sum to which every rank has to contribute.

A `Ballot` makes both checks on the GPU instead, where they cost no wait.
"""

from __future__ import annotations

import contextlib
import functools
import os
from collections.abc import Callable
from typing import Any

import torch
import torch.distributed as dist

from .._agent import nccl, nccl2, script
from .._overhead.budget import TRAINING, charged
from .._patching import LASTING
from .._tensors import readback
from .abort_flag import AbortFlag
from .graphs import GRAPHS

MODULUS = 2**31 - 1
MULTIPLIER = 48271


class AbortedError(RuntimeError):
    """The group has ended, and results of its collectives may be garbage."""

    def __init__(self, reason: str) -> None:
        super().__init__(f"NCCL communicator was aborted: {reason}")


class Life:
    """Records the end of one generation's groups.

    marker: path of the file by which the ranks of this host tell each other

    checked: `issued()` when results last arrived
    confirmations: calls of `next_token`, the same number on all ranks
    had_nccl: there were NCCL groups when it ended; PyTorch forgets the groups that a script aborts
    """

    def __init__(self, marker: str | None = None) -> None:
        self._marker = marker
        self._stale = _size(marker)  # an earlier start of the run may have left one
        self._reason: str | None = None
        self.flag = AbortFlag(f"{marker}.{self._stale}") if marker else None
        self.checked: int | None = None
        self.confirmations = 0
        self.had_nccl = False

    def end(self, reason: str) -> None:
        """Call it before an abort, from any thread."""
        self.had_nccl = self.had_nccl or bool(nccl.backends())
        self._reason = self._reason or reason
        if self._marker and self.had_nccl and _size(self._marker) <= self._stale:
            with contextlib.suppress(OSError):  # the folder was deleted
                open(self._marker, "ab").close()
                os.truncate(self._marker, self._stale + 1)  # needs no room
        if self.flag and self.had_nccl:
            self.flag.set()

    def ended(self) -> str | None:
        """Why the groups have ended, or None."""
        if self._reason is None and _size(self._marker) > self._stale:
            self._reason = "another rank of this host has left the group"
        self._reason = self._reason or nccl.error()
        return self._reason


def _size(path: str | None) -> int:
    try:
        return os.path.getsize(path) if path else 0
    except OSError:
        return 0


_life: Life | None = None


def follow(life: Life | None) -> None:
    """Makes it the record of the current group; None between groups."""
    global _life
    if _life and _life.flag and _life is not life:
        _life.flag.close()
    _life = life
    _record_aborts()


@charged(TRAINING)
def arrived() -> None:
    """Waits for the work on the current stream, and raises `AbortedError` unless all groups were alive until then.

    The stream includes every operation that was called synchronously or whose `wait()` was called. Other streams are
    not waited for: a receive that was posted for the next step would never finish. It does nothing without NCCL or
    outside Muster.
    """
    if not _applies():
        return
    count = issued()
    torch.cuda.current_stream().synchronize()
    require_alive()
    checked(count)


def require_alive() -> None:
    """Raises `AbortedError` unless all that has been read from the GPU so far is valid. It does not wait."""
    reason = _applies() and ended()
    if reason:
        raise AbortedError(reason)


def checked(count: int | None) -> None:
    """The results of so many collectives have arrived."""
    if _life:
        _life.checked = count


def aborted_on_gpu() -> torch.Tensor | None:
    """Instead of `arrived`: a boolean on the GPU that is true unless all groups are alive when the current stream gets there.
    None if only the host can tell, as when PyTorch's watchdog may abort, which sets no flag."""
    flag = _life.flag if _life else None
    if not (flag and _applies() and os.environ.get(nccl.ERROR_HANDLING) == nccl.WATCHDOG[nccl.ERROR_HANDLING]):
        return None
    if not flag.was_opened:
        flag.open()
        if ended():  # before the flag had a file
            flag.set()
    return flag.on_gpu()


def unchecked() -> bool:
    """Whether a collective was called since `arrived` last returned. PyTorch does not count sends and receives."""
    return _applies() and (_life is None or _life.checked is None or _life.checked != issued())


def trusted() -> bool:
    """Whether a value that has already been read from the GPU is valid. It does not wait."""
    return not (unchecked() and ended())


def confirm() -> None:
    """Called by all ranks after `arrived`: returns only if all of them got that far. Needs the default group on NCCL."""
    token = next_token()
    total = torch.full((1,), token, dtype=torch.int64, device="cuda")
    dist.all_reduce(total)
    readback.begin(total)
    arrived()
    if readback.read(total).item() != token * dist.get_world_size():
        raise AbortedError("a rank on another host has left the group")


def next_token() -> int:
    """Called by all ranks, for a sum. NCCL's buffers may still hold an earlier one, so each has another token."""
    life = _life or Life()
    life.confirmations += 1
    return pow(MULTIPLIER, life.confirmations, MODULUS)


def ended() -> str | None:
    """Why the current groups have ended, or None."""
    return _life.ended() if _life else nccl.error()


def _applies() -> bool:
    if not torch.cuda.is_initialized() or not (_life or script.started_by_muster()):
        return False
    return bool(nccl.backends()) or (_life is not None and _life.had_nccl)


def issued() -> int | None:
    """The number of collectives so far; None if this PyTorch does not tell, or if a CUDA graph may have replayed some."""
    return None if GRAPHS.have_collectives else called()


def called() -> int | None:
    """The number of collectives so far, without the replays of CUDA graphs; None if this PyTorch does not tell."""
    try:
        return sum(backend._get_sequence_number_for_group() for backend in nccl.backends())
    except (AttributeError, RuntimeError):
        return None


@functools.lru_cache(maxsize=None)
def _record_aborts() -> None:
    """PyTorch keeps no trace of an abort that Python code asks for, as `_abort_process_group` does."""
    if nccl.backend_class() is None:
        return
    for owner in (dist.ProcessGroup, nccl.backend_class()):
        LASTING.wrap(owner, "abort", _abort)


def _abort(plain: Callable[[Any], None], owner: Any) -> None:
    if _life:
        _life.end("the script has aborted a process group")
    nccl2.revoke_and_abort(plain, owner)
