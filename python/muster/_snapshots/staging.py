"""Copies a state from the GPU to host memory, concurrently with the next step's forward and backward passes."""

from __future__ import annotations

from collections.abc import Collection, Hashable, Iterable, Mapping
from typing import Any

import torch

from .._tensors import device_sums
from .._tensors.memory import size_of
from .._tensors.parts import Part, stored
from .._tensors.tensors import as_bytes


def on_gpu(found: dict[str, Any]) -> bool:
    """found: by name, each as `split` gives it"""
    return gpu_of(found) is not None


def gpu_of(found: dict[str, Any]) -> torch.device | None:
    return next((_tensor(value).device for value in found.values() if _tensor(value).is_cuda), None)


def names_of(steady: Iterable[Any], found: dict[str, Any]) -> set[str]:
    """The names of the tensors in `found` that share their memory with one of the `steady` tensors."""
    places = {_storage(tensor) for tensor in steady if tensor.is_cuda}
    return {name for name, value in found.items() if _tensor(value).is_cuda and _storage(_tensor(value)) in places}


class Staging:
    """One copy is under way at most.

    Tensors that only an update changes are copied on a stream of their own, so the update has to wait: for `finish`, or through
    `hold_update`. All other tensors, such as running means, are copied on the current stream, ahead of the step that changes them.

    A write through `.data` leaves no trace on the host, and a script may undo it before the copy ends. So the GPU compares the
    checksums of the very bytes that it has sent with the checksums that the tensors had at `begin`.
    """

    def __init__(self) -> None:
        self._stream: Any = None
        self._done: Any = None
        self._concurrent: dict[Hashable, torch.Tensor] = {}  # keeps their memory allocated
        self._batches: list[set[Hashable]] = []
        self._have_changed: torch.Tensor | None = None  # for each batch, on the host
        self._doubt: torch.Tensor | None = None  # on the host
        self._changing: set[Hashable] = set()  # were written to during a copy
        self._stalls: list[tuple[Any, Any]] = []  # pairs of events, between which the training's stream has worked for a copy

    @torch.no_grad()
    def begin(
        self,
        found: Mapping[Any, Any],
        steady: Collection[Any],
        rooms: Mapping[Any, torch.Tensor],
        gpu: torch.device | None = None,
        doubt: torch.Tensor | None = None,
    ) -> None:
        """Returns without waiting for the GPU.

        steady: the keys of tensors that are not expected to change before the next update
        rooms: by key, in memory that is registered with CUDA
        doubt: a boolean on the GPU; if it is true, the copy counts as changed"""
        current = torch.cuda.current_stream(gpu)
        if self._stream is None or self._stream.device != current.device:
            self._stream = torch.cuda.Stream(current.device)
        began, self._concurrent = _timed(current), {}
        for key, tensor in ((key, _tensor(value)) for key, value in found.items()):
            is_here = tensor.device == current.device
            if is_here and key in steady and key not in self._changing and type(tensor) in (torch.Tensor, torch.nn.Parameter) and tensor.numel():
                self._concurrent[key] = tensor
            else:
                rooms[key].copy_(tensor, non_blocking=is_here)
        batches = device_sums.batches(self._concurrent.items())
        before = [device_sums.of_batch(batch) for batch in batches]
        expected = torch.stack(before) if before else None
        self._doubt = None if doubt is None else doubt.to("cpu", non_blocking=True)
        self._stalls = [(began, _timed(current))]
        self._stream.wait_stream(current)
        with torch.cuda.stream(self._stream):
            sent = [_send(batch, rooms) for batch in batches]
            self._have_changed = None
            if expected is not None:
                expected.record_stream(self._stream)
                self._have_changed = (torch.stack(sent) != expected).any(1).to("cpu", non_blocking=True)
        self._batches = [{span.key for span in batch} for batch in batches]
        self._done = self._stream.record_event(torch.cuda.Event(blocking=True))

    def hold_update(self) -> None:
        """The work that is queued from now on waits for the copy. The host does not."""
        if self._concurrent:
            current = torch.cuda.current_stream(self._stream.device)
            began = _timed(current)
            current.wait_event(self._done)
            self._stalls.append((began, _timed(current)))

    def finish(self) -> bool:
        """Waits for the copy, on any thread. Returns False if a tensor has changed meanwhile; later copies take that tensor
        on the current stream."""
        with torch.cuda.device(self._stream.device):
            self._done.synchronize()
        verdicts = [] if self._have_changed is None else self._have_changed.tolist()
        changed = {key for keys, has_changed in zip(self._batches, verdicts) if has_changed for key in keys}
        self._changing |= changed
        self._concurrent = {}
        return not (changed or self._doubt)

    def stalled_ns(self) -> int:
        """By how much the last copy has delayed the training's kernels, as far as the GPU has come."""
        return int(sum(began.elapsed_time(ended) for began, ended in self._stalls if ended.query()) * 1e6)


def _send(batch: list[device_sums.Span], rooms: Mapping[Any, torch.Tensor]) -> torch.Tensor:
    """Copies the batch into its rooms, and returns the checksum of the bytes sent."""
    content, at = device_sums.joined(batch), 0
    for span in batch:
        size = size_of(span.source)
        as_bytes(rooms[span.key])[span.offset : span.offset + size].copy_(content[at : at + size], non_blocking=True)
        at += size
    return device_sums.of_rows(content)


def _timed(stream: Any) -> Any:
    return stream.record_event(torch.cuda.Event(enable_timing=True))


def _tensor(value: Any) -> torch.Tensor:
    return value.tensor if isinstance(value, Part) else value


def _storage(tensor: Any) -> int:
    local = stored(tensor)
    try:
        return int((local.untyped_storage() if hasattr(local, "untyped_storage") else local.storage()).data_ptr())
    except RuntimeError:  # sparse, or a subclass without storage
        return 0
