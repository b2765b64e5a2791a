"""The memory behind tensors: reading it, taking over another tensor's memory, and getting fresh memory cheaply."""

from __future__ import annotations

import contextlib
import ctypes
import mmap
import sys
from typing import Any

import torch
from torch.multiprocessing.reductions import StorageWeakRef

HUGE_PAGE_BYTES = 2 << 20

_Unbounded = ctypes.c_ubyte * sys.maxsize  # an array of a given size is a new class, which takes 0.1 ms to build


def has_size(tensor: torch.Tensor | None) -> bool:
    """The parameters of a lazy module have no size before the module's first call."""
    return tensor is not None and not torch.nn.parameter.is_lazy(tensor)


def size_of(tensor: torch.Tensor) -> int:
    """In bytes."""
    return int(tensor.numel() * tensor.element_size()) if type(tensor) is torch.Tensor or has_size(tensor) else 0


def view_at(address: int, size: int) -> memoryview:
    """Unlike `ctypes.string_at`, this also works from 2 GiB on."""
    return memoryview(_Unbounded.from_address(address))[:size].cast("B") if size else memoryview(b"")


def view_of(tensor: torch.Tensor) -> memoryview:
    """The bytes of a contiguous tensor on the CPU; valid while the tensor lives."""
    return view_at(tensor.data_ptr(), size_of(tensor))


def is_same(one: torch.Tensor, other: torch.Tensor) -> bool:
    """Whether both are the same elements in the same memory."""
    return one.layout == other.layout == torch.strided and _is_alike(one, other) and one.data_ptr() == other.data_ptr()


def adopt(tensor: torch.Tensor, former: torch.Tensor) -> bool:
    """Makes `tensor` use the memory of `former` and frees its own, if nothing else can refer to that memory. Returns whether it did.

    A view or a flat buffer would keep the old values, so a tensor that shares its storage is left alone. So is a tensor on a
    GPU: a CUDA graph may have recorded its address.
    """
    if not (_owns_storage(tensor) and _owns_storage(former) and _is_alike(tensor, former)):
        return False
    own = StorageWeakRef(_storage(tensor))
    tensor.data = former.detach()
    shared = torch.UntypedStorage._new_with_weak_ptr(own.cdata)
    if shared is not None:
        tensor.data = tensor.new_empty(0).set_(shared, 0, tensor.shape, tensor.stride())
    return shared is None


def prefer_huge_pages(tensor: torch.Tensor) -> None:
    """Asks for huge pages for memory that is about to be written for the first time: page faults would take longer than the copy."""
    if tensor.device.type == "cpu" and tensor.is_contiguous() and size_of(tensor) >= 2 * HUGE_PAGE_BYTES:
        advise_huge_pages(tensor.data_ptr(), size_of(tensor))


def advise_huge_pages(address: int, size: int) -> None:
    """Covers all pages that this range of bytes touches, so that a huge page can span the border between two tensors."""
    begin = address - address % mmap.PAGESIZE
    length = address + size - begin
    with contextlib.suppress(AttributeError):  # only Linux has this advice
        ctypes.CDLL(None).madvise(ctypes.c_void_p(begin), ctypes.c_size_t(length), mmap.MADV_HUGEPAGE)


def _is_alike(one: torch.Tensor, other: torch.Tensor) -> bool:
    return (one.device, one.dtype, one.shape, one.stride()) == (other.device, other.dtype, other.shape, other.stride())


def _owns_storage(tensor: torch.Tensor) -> bool:
    """Whether the tensor fills a storage in ordinary host memory."""
    if type(tensor) not in (torch.Tensor, torch.nn.Parameter) or tensor.layout != torch.strided or tensor.device.type != "cpu":
        return False
    if tensor.is_quantized or tensor.is_conj() or tensor.grad_fn is not None or tensor.is_shared():
        return False
    pinned = torch.cuda.is_initialized() and tensor.is_pinned()
    return not pinned and 0 < size_of(tensor) == _storage(tensor).nbytes()


def _storage(tensor: torch.Tensor) -> Any:
    return tensor.untyped_storage() if hasattr(tensor, "untyped_storage") else tensor.storage().untyped()
