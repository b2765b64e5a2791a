"""Variables as one pickle, together with all objects that they lead to, so that identities between them survive."""

from __future__ import annotations

import io
import pickle
from collections.abc import Sequence
from typing import Any, Callable

import torch

from .._tensors.readback import Contents
from .arguments import Arguments, is_stand_in, stand_in
from .arrays import overwritten
from .copies import BY_NAME, Writer
from .nodes import builtin_of, refill
from .ownership import PLAIN
from .walker import is_numpys
from .whole import UnkeepableError, Whole

NEW = {"list": list, "dict": dict, "set": set}

Reduce = Callable[[Any], Any]


class WholeCopier:
    """reduce: as `__reduce__`, for new objects of a framework; returns None for any other object

    A value that is one of the script's arguments at the first copy is stored as a placeholder, for as long as it stays in its place."""

    def __init__(self, whole: Whole, reduce: Reduce = lambda _: None) -> None:
        self._whole, self._reduce = whole, reduce
        self._fields: dict[str, Any] = {}
        self.arguments = Arguments()
        self._first: dict[Any, dict[Any, Any]] = {}  # the strings at the first copy, by scope or container, and by name or index
        self._hidden: dict[Any, list[tuple[Any, str, str]]] = {}  # the name, value and placeholder of the arguments among them

    def dumps(self, scopes: list[dict[str, Any]], more: Any = None, on_host: Contents | None = None) -> bytes:
        """scopes: the variables, by name
        more: plain values, which `loads` returns too
        on_host: the GPU tensors that have been read"""
        if not self._first:
            self._note_strings(scopes)
        hidden = self._hidden
        contents = {key: _contents(each, hidden.get(key, ())) for key, each in self._whole.containers.items()}
        fields = {key: getattr(owner, name, None) for key, (owner, name) in self._whole.fields.items()}
        stored = [_hide(dict(scope), hidden[at]) if at in hidden else scope for at, scope in enumerate(scopes)]
        try:
            return self._dumps((stored, contents, _hide(fields, hidden.get(None, ())), more), on_host)
        except Exception as error:  # `__reduce__` may raise anything
            raise UnkeepableError(f"`{self.culprit(scopes)}` cannot be copied ({error})") from error

    def _note_strings(self, scopes: list[dict[str, Any]]) -> None:
        fields = {key: getattr(owner, name, None) for key, (owner, name) in self._whole.fields.items()}
        holders: dict[Any, Any] = {None: fields, **dict(enumerate(scopes)), **self._whole.containers}
        for key, holder in holders.items():
            if isinstance(holder, (dict, list)):
                entries = dict.items(holder) if isinstance(holder, dict) else enumerate(list.__iter__(holder))
                self._first[key] = strings = {name: value for name, value in entries if type(value) is str}
                found = [(name, value, stand_in(value)) for name, value in strings.items() if value in self.arguments]
                if found:
                    self._hidden[key] = found

    def _reveal(self, key: Any, entries: Any) -> Any:
        """Where the argument has changed, this process's own first value applies."""
        for name, value in list(entries.items() if isinstance(entries, dict) else enumerate(entries)):
            if is_stand_in(value):
                entries[name] = self.arguments.reveal(value, self._first.get(key, {}).get(name))
        return entries

    def _dumps(self, values: Any, on_host: Contents | None = None) -> bytes:
        out = io.BytesIO()
        writer = _Writer(out, self._whole, self._reduce)
        writer.root, writer.on_host = values, on_host or {}
        writer.dump(values)
        return out.getvalue()

    def culprit(self, scopes: list[dict[str, Any]]) -> str:
        """The name of the value that cannot be pickled, or else of the largest value."""
        sizes = {}
        named = [item for scope in scopes for item in scope.items()]
        named += [(key, getattr(*field, None)) for key, field in self._whole.fields.items()]
        for key, each in self._whole.containers.items():
            path = key.rpartition(":")[0]
            named += [(f"{path}{name}", inner) for name, inner in each.items()] if path.endswith(".") else [(path, _contents(each))]
        for name, value in named:
            try:
                sizes[name] = len(self._dumps(value))
            except Exception:  # noqa: BLE001
                return name
        return max(sizes, key=sizes.__getitem__)

    def loads(self, copy: bytes, device: torch.device) -> tuple[list[dict[str, Any]], Any]:
        """Restores the objects in place, and returns `scopes` and `more`.

        device: takes the place of any GPU"""
        created: dict[str, Any] = {}
        for _ in range(2):  # an iterator cannot take a position that its list has not reached yet
            reader, has_grown = _Reader(copy, self._whole, device, created), False
            scopes, contents, self._fields, more = reader.load()
            for key, content in contents.items():
                container = created.get(key, self._whole.containers.get(key))
                if container is not None:
                    content = self._reveal(key, pickle.loads(content) if isinstance(content, bytes) else content)
                    has_grown = has_grown or len(content) > builtin_of(container).__len__(container)
                    refill(container, content.items() if isinstance(content, dict) else content)
            if not (has_grown and reader.has_iterator):
                break
        self._reveal(None, self._fields)
        self.load_fields()
        return [self._reveal(at, scope) for at, scope in enumerate(scopes)], more

    def load_fields(self) -> None:
        """Sets the fields to their values in the copy that was loaded last."""
        for key in self._fields.keys() & self._whole.fields.keys():
            setattr(*self._whole.fields[key], self._fields[key])


def _hide(entries: Any, hidden: Sequence[tuple[Any, str, str]]) -> Any:
    for name, value, replacement in hidden:
        is_there = name in entries if type(entries) is dict else name < len(entries)
        if is_there and type(entries[name]) is str and entries[name] == value:
            entries[name] = replacement
    return entries


def _contents(container: Any, hidden: Sequence[tuple[Any, str, str]] = ()) -> Any:
    """Plain values alone are pickled without a call of `persistent_id` for each."""
    kind: Any = type(container)
    if kind is dict or kind is list:
        entries = container.copy()
    else:
        kind = builtin_of(container)
        entries = dict(kind.items(container)) if issubclass(kind, dict) else list(kind.__iter__(container))
    if hidden:
        _hide(entries, hidden)
    is_plain = PLAIN.issuperset(map(type, [*entries, *entries.values()] if type(entries) is dict else entries))
    return pickle.dumps(entries, protocol=4) if is_plain else entries


class _Writer(Writer):
    def __init__(self, out: io.BytesIO, whole: Whole, reduce: Reduce) -> None:
        super().__init__(out, protocol=4)
        self._keys, self._versions, self._reduce = whole.paths, whole.versions, reduce

    def persistent_id(self, value: Any) -> Any:
        key = self._keys.get(id(value))
        if key is None:
            return "device" if type(value) is torch.device and value.type == "cuda" else None
        if type(value) is torch.Tensor and self._versions.get(id(value)) != value._version:
            return key, value.detach()
        if is_numpys(type(value)) and value.flags.writeable and not hasattr(value, "filename"):
            return key, value.view()
        return key

    def reducer_override(self, value: Any) -> Any:
        if type(value) in BY_NAME:
            return NotImplemented
        return (type(value) is not torch.Tensor and self._reduce(value)) or super().reducer_override(value)


class _Reader(pickle.Unpickler):
    """created: containers that the copying process had and this process lacks, as when the copying process has loaded a checkpoint"""

    def __init__(self, copy: bytes, whole: Whole, device: torch.device, created: dict[str, Any]) -> None:
        super().__init__(io.BytesIO(copy))
        self._whole, self._device, self._created = whole, device, created
        self.has_iterator = False

    def find_class(self, module: str, name: str) -> Any:
        self.has_iterator = self.has_iterator or (module == "builtins" and name in ("iter", "reversed"))
        return super().find_class(module, name)

    def persistent_load(self, key: Any) -> Any:
        objects = self._whole.objects
        if key == "device":
            return self._device
        if isinstance(key, tuple):
            return overwritten(objects.get(key[0]), key[1])
        path, _, kind = key.rpartition(":")
        if key not in objects and kind in NEW:
            return self._created.setdefault(key, NEW[kind]())
        if key not in objects:  # a model's class may have been renamed; its tensors are compared when they are loaded
            key = next((each for each in objects if each.rpartition(":")[0] == path != "" and isinstance(objects[each], torch.nn.Module)), key)
        if key not in objects:
            raise UnkeepableError(f"the saved loop has `{path or key}`, and this process has not")
        version = self._whole.versions.get(id(objects[key]))
        if version is not None and version != objects[key]._version:
            raise UnkeepableError(f"`{path}` was first written in the step that was interrupted")
        return objects[key]
