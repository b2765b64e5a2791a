"""Tensors and NumPy arrays as nodes. Their memory is compared, because a write through `.data` leaves no other trace.

Reading a GPU's memory waits for the GPU. There a sweep relies on version counters, and only a deep sweep reads.
"""

from __future__ import annotations

import ctypes
import sys
import zlib
from collections.abc import Callable
from typing import Any

import torch

from .._state.rollback import checksum
from .._tensors.layouts import is_dense
from .._tensors.memory import size_of, view_of
from .._tensors.tensors import as_bytes
from .nodes import UNCOPYABLE, Node

WHOLE_ELEMENTS_MAX = 4096
SAMPLES = 128
FORMATS: dict[int, Any] = {1: "B", 2: "H", 4: "I", 8: "Q"}
OPTIMIZER_BYTES_MAX = 1 << 20


def is_array(value: Any) -> bool:
    """Whether the value is a tensor or an array whose bytes are its value."""
    if type(value) in (torch.Tensor, torch.nn.Parameter):
        return bool(is_dense(value) and (value.data_ptr() or not value.numel()))
    return type(value) is getattr(sys.modules.get("numpy"), "ndarray", None) and not value.dtype.hasobject


def bytes_in(array: Any) -> int:
    return int(size_of(array) if torch.is_tensor(array) else array.nbytes)


def clone(array: Any) -> Any:
    return array.detach().clone() if torch.is_tensor(array) else array.copy()


def overwritten(own: Any, saved: Any) -> Any:
    """Returns the saved value, written into `own` if possible, since other code may refer to the tensor or array. A tensor's version
    counter shows the write."""
    if own is None or (own.shape, own.dtype, getattr(own, "device", None)) != (saved.shape, saved.dtype, getattr(saved, "device", None)):
        return saved
    if not (own == saved).all():
        (own.detach() if isinstance(own, torch.Tensor) else own)[...] = saved
    return own


def version_of(array: Any) -> int:
    return int(array._version) if torch.is_tensor(array) and not array.is_inference() else 0


def _is_quick(array: Any) -> bool:
    return not torch.is_tensor(array) or (array.is_cpu and array.is_contiguous() and array.element_size() in FORMATS)


def sampling_stride(elements: int) -> int:
    return 1 if elements <= WHOLE_ELEMENTS_MAX else elements // SAMPLES | 1


def fingerprint(array: Any) -> int:
    """Returns a checksum of all elements of a small array, or of samples of a large array. It is independent of device and layout."""
    count = array.numel() if torch.is_tensor(array) else array.size
    stride = sampling_stride(count)
    if not torch.is_tensor(array):
        return zlib.crc32(array.flat[::stride].tobytes())
    if not count:
        return 0
    if _is_quick(array) and not (array.is_conj() or array.is_neg()):
        return zlib.crc32(view_of(array).cast(FORMATS[array.element_size()])[::stride].tobytes())
    samples = as_bytes(array.detach().reshape(-1)[::stride].clone(memory_format=torch.contiguous_format)).cpu()
    return zlib.crc32(view_of(samples))


def _small_content(array: Any) -> bytes | None:
    """Returns the bytes of a small tensor on the CPU, with as few calls as possible."""
    if type(array) is not torch.Tensor or array.numel() > WHOLE_ELEMENTS_MAX or not _is_quick(array) or not array.data_ptr():
        return None
    return ctypes.string_at(array.data_ptr(), size_of(array))


def _whole_sum(array: Any) -> int | None:
    if not torch.is_tensor(array):
        return zlib.crc32(array.tobytes())
    total = checksum(array)
    return None if total is None else int(total)


class Array(Node):
    """is_copied: the array's baseline is kept, so that a first change can be undone
    is_summed: a deep sweep reads the whole array
    is_quiet: as for `Node`
    """

    def __init__(self, array: Any, is_copied: bool, is_summed: bool, is_quiet: bool = False) -> None:
        self._is_summed, self.is_quiet = is_summed, is_quiet
        self._take(array)
        self._base = clone(array) if is_copied else None
        self.versioned = array if torch.is_tensor(array) and not array.is_inference() else None

    def _take(self, array: Any) -> None:
        self._array, self._has_moved, self._is_rewritten = array, not is_array(array) and array is not None, False
        self._content = _small_content(array) if is_array(array) and not self.is_quiet else None
        if is_array(array):
            self._version, self._fingerprint = version_of(array), fingerprint(array)
            self._sum = _whole_sum(array) if self._is_summed else None

    def _differs(self, deep: bool) -> bool:
        array = self._array
        before, self._version = self._version, version_of(array)
        is_written = before != self._version
        looks = deep or (is_written and not self._is_rewritten)
        if not is_array(array) or ((looks or _is_quick(array)) and fingerprint(array) != self._fingerprint):
            return True
        if looks and (is_written if self._sum is None else _whole_sum(array) != self._sum):
            return True
        self._is_rewritten |= is_written and not _is_quick(array)  # as DDP does with buffers, in each step
        return False

    def _is_untouched(self) -> bool:
        """The quick answer for most small tensors."""
        content = None if self._has_moved else _small_content(self._array)
        if content is None or not self.is_quiet:
            return content is not None and content == self._content
        return zlib.crc32(content) == self._fingerprint  # a dataset's samples are not kept twice

    def changes(self, deep: bool) -> dict[Any, Any]:
        if self._is_untouched():
            return {}
        self._has_moved = self._has_moved or self._differs(deep)
        return {"": _alias(self._array)} if self._has_moved else {}

    def on_gpu(self) -> torch.Tensor | None:
        """The tensor, if it has not been seen to change, and reading it would wait for a GPU."""
        array = self._array
        return array if not self._has_moved and torch.is_tensor(array) and array.is_cuda and is_array(array) else None

    def write(self, key: Any, value: Any) -> None:
        array, self._has_moved = self._array, True
        if not torch.is_tensor(array):
            array[...] = value
        elif (array.shape, array.dtype) == (value.shape, value.dtype):
            with torch.inference_mode(array.is_inference()):
                array.data.copy_(value)
        else:
            array.data = value.to(array.device, copy=True)

    def revert(self, key: Any) -> None:
        if self._base is None:
            raise LookupError(key)
        self.write(key, self._base)
        self._take(self._array)


class Buffer(Array):
    """A buffer of a layer that `run.restore` covers. `Rollback` undoes the changes of an interrupted step to the buffer.

    is_persistent: a new rank gets another rank's buffer, unless its own record has the buffer
    """

    def __init__(self, buffers: dict[str, Any], name: str, is_summed: bool, is_persistent: bool = True) -> None:
        self._buffers, self._name, self._is_persistent = buffers, name, is_persistent
        super().__init__(buffers[name], False, is_summed)
        self.versioned = None

    def digest(self) -> tuple[int, int | None] | None:
        """Returns the checksums of the baseline, if the buffer is persistent."""
        return (self._fingerprint, self._sum) if self._is_persistent and is_array(self._array) and not self._has_moved else None

    def on_gpu(self) -> torch.Tensor | None:
        return super().on_gpu() if self._buffers.get(self._name) is self._array else None

    def pin(self) -> None:
        """Has the buffer recorded although it has not changed."""
        self._has_moved = True

    def changes(self, deep: bool) -> dict[Any, Any]:
        now = self._buffers.get(self._name)
        if now is not self._array:
            self._array, self._has_moved = now, True
        if self._is_untouched():
            return {}
        if not is_array(now):
            return {"": None} if self._has_moved and now is None else {}
        return super().changes(deep)

    def write(self, key: Any, value: Any) -> None:
        now: Any = self._buffers.get(self._name)
        self._array = now
        if value is not None and is_array(now) and now.is_contiguous() and (now.shape, now.dtype) == (value.shape, value.dtype):
            super().write(key, value)
        else:
            self._buffers[self._name] = value

    def revert(self, key: Any) -> None:
        self._take(self._buffers.get(self._name))


class OptimizerState(Node):
    """The state of an optimizer that shares its work among the ranks, as Muon does.

    is_own: the state has been seen to differ between the ranks
    """

    def __init__(self, read: Callable[[], torch.optim.Optimizer]) -> None:
        self._read, self.is_own = read, False

    def _parameters(self) -> list[torch.Tensor]:
        return [parameter for group in self._read().param_groups for parameter in group["params"]]

    def _states(self) -> list[dict[str, Any]]:
        return [dict(self._read().state.get(parameter, {})) for parameter in self._parameters()]

    def digest(self, with_values: bool) -> int:
        """Equal on ranks that have the same state."""
        entries = [[(str(key), with_values and is_array(each) and fingerprint(each)) for key, each in of.items()] for of in self._states()]
        return zlib.crc32(repr([sorted(each) for each in entries]).encode())

    def changes(self, deep: bool) -> dict[Any, Any]:
        if not self.is_own:
            return {}
        states = self._states()
        size = sum(bytes_in(each) for state in states for each in state.values() if is_array(each))
        return {"": states if size <= OPTIMIZER_BYTES_MAX else UNCOPYABLE}

    def write(self, key: Any, value: Any) -> None:
        self.is_own = True
        self._read().state.clear()
        self._read().state.update({parameter: state for parameter, state in zip(self._parameters(), value) if state})

    def revert(self, key: Any) -> None:
        """`run.restore` has reverted the state already."""


def _alias(array: Any) -> Any:
    """Returns another object on the same memory, so that the array is copied by value and not as its path."""
    return UNCOPYABLE if not is_array(array) else array.detach() if torch.is_tensor(array) else array.view()
