"""Records the variables of a training loop, and puts them back."""

from __future__ import annotations

import contextlib
import importlib
import io
import pickle
import sys
import types
from collections.abc import Iterator, MutableMapping
from typing import Any, Callable, NoReturn

import torch

from ..._state.layers import LayerCache, trainable
from ..._state.records import _Pickler
from ..._tensors.readback import Contents
from ..._walk.nodes import refill
from . import passes
from .inventory import SCALARS, Inventory, UnkeepableError, is_array

_SCALAR_TYPES = frozenset(SCALARS)
_NEW = {"list": list, "dict": dict, "set": set}


class Scope:
    """Some variables of a running function or of the module.

    access: a function that was defined there and names them
    """

    def __init__(self, access: Any, names: tuple[str, ...], only_globals: bool = False) -> None:
        self._names, self._globals = names, access.__globals__
        self._cells = {} if only_globals else dict(zip(access.__code__.co_freevars, access.__closure__ or ()))

    def read(self) -> dict[str, Any]:
        """Those that are bound."""
        values = {name: self._globals[name] for name in self._names if name in self._globals and name not in self._cells}
        for name, cell in self._cells.items():
            with contextlib.suppress(ValueError):
                values[name] = cell.cell_contents
        return values

    def write(self, values: dict[str, Any]) -> None:
        for name in values.keys() & set(self._names):
            if name in self._cells:
                self._cells[name].cell_contents = values[name]
            else:
                self._globals[name] = values[name]


class Recorder:
    """Pickles values together with what has changed in the inventory.

    derive: for a loader that a framework has made from another one, the call that makes it again; otherwise None
    """

    def __init__(self, inventory: Inventory, derive: Callable[[Any], Any]) -> None:
        self._inventory, self._derive = inventory, derive
        self._layers = LayerCache(inventory.layers)
        self._fields: dict[str, Any] = {}

    def dumps(self, values: Any, on_host: Contents | None = None) -> bytes:
        """on_host: the GPU tensors that have been read"""
        inventory = self._inventory
        contents = {key: _contents(each) for key, each in inventory.containers.items()}
        fields = {key: getattr(owner, name, None) for key, (owner, name) in inventory.fields.items()}
        modes = self._layers.modes(), trainable(inventory.parameters)
        try:
            return self._dumps((values, contents, fields, modes), on_host)
        except Exception as error:  # `__reduce__` may raise anything
            raise UnkeepableError(f"`{self.culprit(values)}` cannot be copied ({error})") from error

    def _dumps(self, values: Any, on_host: Contents | None = None) -> bytes:
        out = io.BytesIO()
        writer = _Writer(out, self._inventory, self._derive)
        writer.root, writer.on_host = values, on_host or {}
        writer.dump(values)
        return out.getvalue()

    def culprit(self, values: list[dict[str, Any]]) -> str:
        """The name of the value that cannot be pickled, or else of the largest."""
        sizes = {}
        named = [item for scope in values for item in scope.items()]
        named += [(key, getattr(*field, None)) for key, field in self._inventory.fields.items()]
        for key, each in self._inventory.containers.items():
            path = key.rpartition(":")[0]
            named += [(f"{path}{name}", inner) for name, inner in each.items()] if path.endswith(".") else [(path, _contents(each))]
        for name, value in named:
            try:
                sizes[name] = len(self._dumps(value))
            except Exception:  # noqa: BLE001
                return name
        return max(sizes, key=sizes.__getitem__)

    def loads(self, record: bytes, device: torch.device) -> list[dict[str, Any]]:
        """Restores the inventory, and returns the values."""
        inventory = self._inventory
        created: dict[str, Any] = {}
        for _ in range(2):  # an iterator cannot take a position that its list has not reached yet
            reader, has_grown = _Reader(record, inventory, device, created), False
            values, contents, self._fields, (training, flags) = reader.load()
            for key, content in contents.items():
                container = created.get(key, inventory.containers.get(key))
                if container is not None:
                    content = pickle.loads(content) if isinstance(content, bytes) else content
                    has_grown = has_grown or len(content) > len(container)
                    refill(container, content.items() if isinstance(content, dict) else content)
            if not (has_grown and reader.has_iterator):
                break
        self.load_fields()
        for layer, mode in zip(inventory.layers, training):
            vars(layer)["training"] = bool(mode)
        for parameter, flag in zip(inventory.parameters, flags):
            parameter.requires_grad_(bool(flag))
        return list(values)

    def load_fields(self) -> None:
        """Those of the record that was loaded last."""
        for key in self._fields.keys() & self._inventory.fields.keys():
            setattr(*self._inventory.fields[key], self._fields[key])


def settings(scopes: list[dict[str, Any]], inventory: Inventory) -> Iterator[tuple[str, MutableMapping[str, Any], str]]:
    """Where scalars are, such as the script's arguments: a key, and a mapping with the name in it."""
    holders = {**{str(number): scope for number, scope in enumerate(scopes)}, **inventory.containers}
    for key, holder in holders.items():
        if isinstance(holder, dict):
            yield from ((f"{key} {name}", holder, name) for name, value in holder.items() if isinstance(value, SCALARS))


def _contents(container: Any) -> Any:
    """Scalars alone are pickled without a call of `persistent_id` for each."""
    is_dict = isinstance(container, dict)
    plain = dict(container) if is_dict else list(container)
    only_scalars = _SCALAR_TYPES.issuperset(map(type, [*plain, *container.values()] if is_dict else plain))
    return pickle.dumps(plain, protocol=4) if only_scalars else plain


class _Writer(_Pickler):
    def __init__(self, out: io.BytesIO, inventory: Inventory, derive: Callable[[Any], Any]) -> None:
        super().__init__(out, protocol=4)
        self._keys, self._versions, self._derive = inventory.keys, inventory.versions, derive

    def persistent_id(self, value: Any) -> Any:
        key = self._keys.get(id(value))
        if key is None:
            return "device" if type(value) is torch.device and value.type == "cuda" else None
        if type(value) is torch.Tensor and self._versions.get(id(value)) != value._version:
            return key, value.detach()
        if is_array(value) and value.flags.writeable and not hasattr(value, "filename"):
            return key, value.view()
        return key

    def reducer_override(self, value: Any) -> Any:
        if isinstance(value, types.ModuleType):
            return importlib.import_module, (value.__name__,)
        if isinstance(value, torch.optim.Optimizer):
            raise TypeError("it is an optimizer that was made inside the loop")
        if passes.is_loader(value):
            return self._derive(value) or _refuse_loader()
        if "tqdm.std" in sys.modules and isinstance(value, sys.modules["tqdm.std"].tqdm):
            return passes.reduce_bar(value)
        return super().reducer_override(value)


def _refuse_loader() -> NoReturn:
    raise TypeError("its loader was made inside the loop")


class _Reader(pickle.Unpickler):
    """created: containers that the recording process had and this one lacks, as when it has loaded a checkpoint"""

    def __init__(self, record: bytes, inventory: Inventory, device: torch.device, created: dict[str, Any]) -> None:
        super().__init__(io.BytesIO(record))
        self._inventory, self._device, self._created = inventory, device, created
        self.has_iterator = False

    def find_class(self, module: str, name: str) -> Any:
        self.has_iterator = self.has_iterator or (module == "builtins" and name in ("iter", "reversed"))
        return super().find_class(module, name)

    def persistent_load(self, key: Any) -> Any:
        objects = self._inventory.objects
        if key == "device":
            return self._device
        if isinstance(key, tuple):
            return _overwritten(objects.get(key[0]), key[1])
        path, _, kind = key.rpartition(":")
        if key not in objects and kind in _NEW:
            return self._created.setdefault(key, _NEW[kind]())
        if key not in objects:
            raise UnkeepableError(f"the saved loop has `{path or key}`, and this process has not")
        version = self._inventory.versions.get(id(objects[key]))
        if version is not None and version != objects[key]._version:
            raise UnkeepableError(f"`{path}` was first written in the step that was interrupted")
        return objects[key]


def _overwritten(own: Any, saved: Any) -> Any:
    """In place if possible, since code outside the loop may refer to the tensor or array."""
    if own is None or (own.shape, own.dtype, getattr(own, "device", None)) != (saved.shape, saved.dtype, getattr(saved, "device", None)):
        return saved
    if not (own == saved).all():
        (own.detach() if isinstance(own, torch.Tensor) else own)[...] = saved
    return own
