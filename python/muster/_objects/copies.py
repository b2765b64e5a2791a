"""State slots as bytes. An object of the baseline is written as its path, so identities survive; a newer object is copied.

A *small* copy goes into the record of the rank. A *large* copy is assumed to be the same on all ranks and travels with the model;
the record has only its fingerprint.
"""

from __future__ import annotations

import functools
import importlib
import importlib.util
import io
import logging
import marshal
import pickle
import sys
import types
import zlib
from collections.abc import Callable, Collection, Mapping
from typing import Any, Dict, List, NamedTuple, Tuple

import torch

from .._overhead.identities import are_same
from .._state import records
from .._tensors import readback
from . import arrays, iterator_copies
from .nodes import UNCOPYABLE, Content, Gone
from .ownership import PLAIN, Owner, declared_stateless, is_scripts, owner_of
from .sweep import Slot
from .tensor_batch import TensorBatch, layouts_of

VALUE_BYTES_MAX = 512 << 10  # of a small copy
RECORD_BYTES_MAX = 2 << 20  # of all tensors that change in place, and again of all other small copies
OBJECTS_MAX = 20_000  # in a small copy
LARGE_BYTES_MAX, LARGE_OBJECTS_MAX = 32 << 20, 500_000  # in a large copy, without its arrays
CHUNK = 64  # entries of a long list, which are pickled once
BLOCK = 16 * CHUNK  # entries whose chunks are then kept as one chunk
UNREAD_MAX = 512  # small tensors that stay on their GPU; more of them are cheaper to read together
BY_NAME = (type, types.FunctionType, types.BuiltinFunctionType)  # pickle writes these by name
LARGE = b"L"  # the first byte of a fingerprint; no pickle begins with it

Slots = Tuple[Slot, ...]  # several if they share a new object
Large = Dict[Slots, List[Any]]  # a pickle, and the arrays that it refers to


class Copy(NamedTuple):
    """entries: pickles of the small copies, and fingerprints of the large copies
    uncopied: state slots that have changed, and have no copy
    """

    entries: dict[Slots, bytes]
    large: Large
    uncopied: list[Slot]


class _HandleError(Exception):
    """The value holds a file, a thread or the like, and so belongs to its process."""


class _Chunk(NamedTuple):
    entries: list[Any]
    pickled: bytes
    arrays: list[Any]


class Copier:
    """Copies the state slots that differ from one baseline, through all steps.

    reads_gpus: False if the caller saves the large copies itself. Tensors on a GPU then count as large, and no fingerprint is made
    kinds: the classes of the objects copied so far
    """

    def __init__(self, paths: Mapping[int, str], reads_gpus: bool = True) -> None:
        self.paths, self._reads_gpus = paths, reads_gpus
        self.kinds: set[type] = set()
        self.unread_left = 0 if reads_gpus else UNREAD_MAX
        self.chunks: dict[tuple[int, int], _Chunk] = {}  # by the list's address and the position; of the last copy
        self.used: dict[tuple[int, int], _Chunk] = {}
        self._held: dict[Any, tuple[Any, Any, Any]] = {}  # large arrays: each with its stamp, and its value at that time
        self._hopeless: set[Slot] = set()  # trying again would take long
        self._batch = TensorBatch([], 0, 0)
        self._one_array = _Writer(self, 0).dumps(torch.zeros(1, device="cpu"))  # the pickle of any large tensor

    def copy(self, changes: Mapping[Slot, Any], reused: Mapping[Slots, bytes] | None = None, deep: bool = False) -> Copy:
        """reused: entries whose large copies are not made again; if given, no array is held
        deep: old entries of long lists are pickled again"""
        if not (changes or self._held or self.used or self._batch.tensors):
            return Copy({}, {}, [])
        kept = {slots: entry for slots, entry in (reused or {}).items() if entry.startswith(LARGE) and slots[0] in changes}
        held: dict[Any, Any] = {}
        result, room = Copy(kept, {}, []), RECORD_BYTES_MAX
        read = changes if self._reads_gpus else {slot: value for slot, value in changes.items() if not _is_on_gpu(value)}
        self._copy_tensors(read, result, held if reused is None else None)
        skipped = {slot for slots in result.entries for slot in slots}
        self.chunks, self.used = {} if deep else self.used, {}
        pickled, uncopied = self._pickled({slot: value for slot, value in changes.items() if slot not in skipped})
        result.uncopied.extend(uncopied)
        for slots, (raw, writer) in pickled.items():
            if writer and (writer.arrays or writer.count > OBJECTS_MAX or len(raw) > min(VALUE_BYTES_MAX, room)):
                stamped = [(each, (arrays.version_of(each), arrays.fingerprint(each))) for each in writer.arrays if self._reads_gpus]
                result.large[slots] = [raw, *([self._hold(*each, held) for each in stamped] if reused is None else writer.arrays)]
                raw = _fingerprint(raw, [stamp[1] for _, stamp in stamped])
            result.entries[slots] = raw
            room -= len(raw)
        self.used = {**self.chunks, **self.used} if reused is not None else self.used
        self._held = held if reused is None else self._held
        return result

    def _copy_tensors(self, changes: Mapping[Slot, Any], result: Copy, held: dict[Any, Any] | None) -> None:
        """Adds the tensors of the baseline that have changed in place."""
        slots = sorted(slot for slot, value in changes.items() if type(value) is torch.Tensor and slot[1] == "")
        tensors = [changes[slot] for slot in slots]
        if layouts_of(tensors) != self._batch.layouts:
            self._batch = TensorBatch(tensors, VALUE_BYTES_MAX, RECORD_BYTES_MAX)
        self._batch.read(tensors)
        result.entries.update({(slots[at],): raw for at, raw in self._batch.pickles.items()})
        for at, stamp in self._batch.stamps.items():
            if (slots[at],) not in result.entries:
                result.large[slots[at],] = [self._one_array, tensors[at] if held is None else self._hold(tensors[at], stamp, held)]
                result.entries[slots[at],] = _fingerprint(self._one_array, [stamp[1]])

    def _pickled(self, changes: Mapping[Slot, Any]) -> tuple[dict[Slots, tuple[bytes, _Writer | None]], list[Slot]]:
        pickled: dict[Slots, tuple[bytes, _Writer | None]] = {}
        holders: dict[int, Slot] = {}
        sharing: set[Slot] = set()
        uncopied, room = [], RECORD_BYTES_MAX
        others = tuple(_searched(value) for slot, value in changes.items() if slot not in self._hopeless)
        on_host = _Writer.on_host
        stateless = {id(each) for each in declared_stateless if id(each) not in self.paths}  # made during training
        for slot in sorted(changes, key=str):
            value = changes[slot]
            if type(value) in PLAIN:
                pickled[slot,] = pickle.dumps(value, 4), None
                continue
            if id(value) in stateless:
                continue
            writer = _Writer(self, min(VALUE_BYTES_MAX, room))
            try:
                if value is UNCOPYABLE or slot in self._hopeless:
                    raise pickle.PicklingError(slot)
                pickled[slot,] = writer.dumps(value, others, on_host), writer
                on_host = on_host or writer.on_host
            except _HandleError:
                continue
            except Exception:  # noqa: BLE001 - the script's `__reduce__` may raise anything
                self._hopeless |= {slot} if writer.is_full() or writer.count > OBJECTS_MAX else set()
                uncopied.append(slot)
                continue
            room -= len(pickled[slot,][0])
            for address in writer.new:
                sharing |= {holders[address], slot} if holders.setdefault(address, slot) != slot else set()
        if sharing:
            slots, writer = tuple(sorted(sharing, key=str)), _Writer(self, VALUE_BYTES_MAX)
            pickled = {each: copy for each, copy in pickled.items() if each[0] not in sharing}
            pickled[slots] = writer.dumps(tuple(changes[slot] for slot in slots), others, on_host), writer
        return pickled, uncopied

    def _hold(self, array: Any, stamp: tuple[int, int], held: dict[Any, Any]) -> Any:
        """An array is cloned only once it has been seen to change in place."""
        key = array.data_ptr() if torch.is_tensor(array) else array.ctypes.data, tuple(array.shape), array.dtype
        before = self._held.get(key)
        held[key] = array, stamp, array if before is None else before[2] if before[1] == stamp else arrays.clone(array)
        return held[key][2]


def fingerprint(large: list[Any]) -> bytes:
    return _fingerprint(large[0], [arrays.fingerprint(each) for each in large[1:]])


def _fingerprint(raw: bytes, of_arrays: list[int]) -> bytes:
    return LARGE + b"%08x" % zlib.crc32(repr(of_arrays).encode(), zlib.crc32(raw))


def _is_on_gpu(value: Any) -> bool:
    return type(value) is torch.Tensor and value.is_cuda


def _searched(value: Any) -> Any:
    """The part of a value that is searched for GPU tensors."""
    return value.entries if type(value) is Content else value


class _Output(io.BytesIO):
    def write(self, content: Any) -> int:
        if self.tell() > LARGE_BYTES_MAX:
            raise pickle.PicklingError("it is too large")
        return super().write(content)


class Writer(records._Pickler):
    """Copies the objects that training has made. A subclass writes the objects that a walk has found as their paths."""

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind is torch.nn.Parameter:
            return torch.nn.Parameter, (value.detach(), value.requires_grad)
        if issubclass(kind, types.ModuleType):
            return importlib.import_module, (value.__name__,)
        if kind in iterator_copies.KINDS:
            return iterator_copies.reduced(value)
        return super().reducer_override(value)


class _Writer(Writer):
    """room: the bytes of arrays that may go into the pickle; further arrays are listed in `arrays`
    new: the mutable objects copied so far, by address
    """

    entries_max = CHUNK

    def __init__(self, copier: Copier, room: int) -> None:
        self._out = _Output()
        super().__init__(self._out, protocol=4)
        self._copier, self._room = copier, room
        self._lists: dict[int, int] = {}
        self._unread: dict[int, int] = {}  # positions in `arrays`, by the address of the tensor
        self.arrays: list[Any] = []
        self.new: dict[int, Any] = {}
        self.count = 0

    def dumps(self, value: Any, others: tuple[Any, ...] = (), on_host: readback.Contents = records._Pickler.on_host) -> bytes:
        """others: values whose GPU tensors are read together with those of the value, unless some are `on_host` already"""
        self.root, self.on_host = [_searched(value), () if on_host else others], on_host
        self.dump(value)
        return self._out.getvalue()

    def is_full(self) -> bool:
        return self._out.tell() > LARGE_BYTES_MAX

    def persistent_id(self, value: Any) -> Any:
        self.count += 1
        if self.count > LARGE_OBJECTS_MAX:
            raise pickle.PicklingError("it has too many objects")
        kind = type(value)
        if kind in PLAIN:
            return None
        if kind is Content:
            return "list", self._chunks(value.entries) if len(value.entries) > CHUNK else [list(value.entries)], None
        if value is Gone:
            return "gone", None, None
        path = self._copier.paths.get(id(value))
        if path is None and kind is types.FunctionType and "<" in value.__qualname__ and is_scripts(value.__globals__.get("__name__")):
            return "function", self._parts(value), None
        if path is not None or owner_of(kind) is Owner.NONE or issubclass(kind, (tuple, type, types.FunctionType)):
            return path
        self.new[id(value)] = value
        if kind is list and len(value) > CHUNK:
            known = id(value) in self._lists
            return "list", [] if known else self._chunks(value), self._lists.setdefault(id(value), len(self._lists))
        return self._array(value) if arrays.is_array(value) else None

    def _parts(self, function: Any) -> tuple[Any, ...]:
        """Returns the picklable parts of a lambda or a local function, which pickle cannot find by its name."""
        code = importlib.util.MAGIC_NUMBER + marshal.dumps(function.__code__, 2)
        cells = tuple(cell if id(cell) in self._copier.paths else (cell.cell_contents,) for cell in function.__closure__ or ())
        return code, function.__globals__["__name__"], function.__defaults__, function.__kwdefaults__, cells

    def _array(self, array: Any) -> Any:
        size = arrays.bytes_in(array)
        if size <= VALUE_BYTES_MAX and self._copier.unread_left and _is_on_gpu(array) and id(array) not in self._unread:
            self._copier.unread_left -= 1
            self._unread[id(array)] = len(self.arrays)
            self.arrays.append(arrays.clone(array))  # a view would bring all of its storage
        if id(array) in self._unread:
            return "array", self._unread[id(array)], False
        if size <= self._room:
            self._room -= size
            return None
        if getattr(array, "grad_fn", None) is not None:  # such as a normalized weight, which the next forward pass makes again
            raise _HandleError()
        self.arrays.append(array)
        return "array", len(self.arrays) - 1, type(array) is torch.nn.Parameter

    def _chunks(self, entries: list[Any]) -> tuple[Any, ...]:
        """Pickles a list in chunks, so that only the new entries are pickled if it grows in each step."""
        copier, chunks = self._copier, []
        if len(entries) > LARGE_OBJECTS_MAX:
            raise pickle.PicklingError("it is too long")
        blocked = (len(entries) - 1) // BLOCK * BLOCK
        for start in (*range(0, blocked, BLOCK), *range(blocked, len(entries), CHUNK)):
            key, part = (id(entries), start), entries[start : start + (BLOCK if start < blocked else CHUNK)]
            chunk = copier.used.get(key) or copier.chunks.get(key)
            if chunk is None or not are_same(chunk.entries, part):
                writer = _Writer(copier, VALUE_BYTES_MAX)
                chunk = _Chunk(part, writer.dumps(Content(part) if start < blocked else part), writer.arrays)
                self.count += writer.count if start < blocked else writer.count // CHUNK
            if len(part) >= CHUNK:
                copier.used[key] = chunk
            chunks.append((chunk.pickled, len(self.arrays)))
            self.arrays += chunk.arrays
        return tuple(chunks)

    def reducer_override(self, value: Any) -> Any:
        kind = type(value)
        if kind in BY_NAME:
            return NotImplemented
        owner = Owner.NONE if issubclass(kind, types.ModuleType) else owner_of(kind)
        if owner is Owner.PROCESS and not issubclass(kind, logging.Logger):  # which is pickled by its name
            raise _HandleError()
        if owner is Owner.FRAMEWORK or (issubclass(kind, torch.Tensor) and not arrays.is_array(value)):
            raise pickle.PicklingError(kind)
        self._copier.kinds.add(kind)
        return super().reducer_override(value)


def _function(code: bytes, module: str, defaults: Any, named_defaults: Any, cells: Collection[Any]) -> Any:
    if not code.startswith(importlib.util.MAGIC_NUMBER):
        raise pickle.UnpicklingError("another version of Python has compiled it")
    closure = tuple(types.CellType(*cell) if type(cell) is tuple else cell for cell in cells)
    made = types.FunctionType(marshal.loads(code[len(importlib.util.MAGIC_NUMBER) :]), vars(sys.modules[module]), None, defaults, closure)
    made.__kwdefaults__ = named_defaults
    return made


class _Reader(pickle.Unpickler):
    def __init__(self, raw: bytes, objects: Mapping[str, Any], large: list[Any], clone: Callable[[Any], Any] = arrays.clone) -> None:
        super().__init__(io.BytesIO(raw))
        self._objects, self._large, self._clone = objects, large, clone
        self._lists: dict[int, list[Any]] = {}
        self._arrays: dict[int, Any] = {}

    def persistent_load(self, key: Any) -> Any:
        if type(key) is str:
            return self._objects[key]
        kind, content, more = key
        if kind in ("gone", "function"):
            return Gone if kind == "gone" else _function(*content)
        if kind == "array":
            array = self._arrays[content] = self._arrays[content] if content in self._arrays else self._clone(self._large[content])
            return torch.nn.Parameter(array, self._large[content].requires_grad) if more else array
        entries = [] if more is None else self._lists.setdefault(more, [])
        for part in content:
            entries += part if type(part) is list else _Reader(part[0], self._objects, self._large[part[1] :], self._clone).load()
        return entries


def values_of(slots: Slots, raw: bytes, objects: Mapping[str, Any], large: list[Any]) -> list[Any]:
    """The inverse of a copy.

    large: the arrays that the copy refers to"""
    value = _Reader(raw, objects, large).load()
    return list(value) if len(slots) > 1 else [value]


def loads_to_check(copy: Copy, objects: Mapping[str, Any]) -> dict[Slots, Callable[[], object]]:
    """Returns for each entry a function that unpickles it without copying its arrays."""
    parts = {slots: copy.large.get(slots, [entry]) for slots, entry in copy.entries.items()}
    whole = {slots: each for slots, each in parts.items() if not each[0].startswith(LARGE)}
    return {slots: functools.partial(_Reader.load, _Reader(raw, objects, large, lambda each: each)) for slots, (raw, *large) in whole.items()}
