"""Keeps the script's arguments, which may be secrets, out of its saved state.

A *placeholder* (`stand_in`) is a string with the digest of an argument. The process that loads the state finds the value among
its own arguments."""

from __future__ import annotations

import copy
import hashlib
import sys
from typing import Any

PREFIX = "muster-argument:"
DEPTH_MAX = 8  # of nested settings, which may have a cycle


def stand_in(word: str) -> str:
    return word if word.startswith(PREFIX) else PREFIX + hashlib.sha256(word.encode(errors="surrogatepass")).hexdigest()[:32]


def is_stand_in(value: Any) -> bool:
    return type(value) is str and value.startswith(PREFIX)


class Arguments:
    """The arguments of this process: each word, and the value of `--name=value` or `name=value`.

    has_changed: a placeholder was revealed for an argument that this process lacks"""

    def __init__(self) -> None:
        words = {each for word in sys.argv[1:] for each in (word, word.partition("=")[2]) if each}
        self._stand_ins = {word: stand_in(word) for word in words}
        self._words = {hidden: word for word, hidden in self._stand_ins.items()}
        self.has_changed = False

    def __contains__(self, value: Any) -> bool:
        return type(value) is str and value in self._stand_ins

    def hide(self, value: Any, depth: int = 0) -> Any:
        """Returns settings with placeholders for the arguments in them. Only a container with an argument is copied."""
        if type(value) is str:
            return self._stand_ins.get(value, value)
        return _with(value, {name: self.hide(each, depth + 1) for name, each in _entries(value, depth).items()})

    def reveal(self, value: Any, own: Any, depth: int = 0) -> Any:
        """The inverse of `hide`.

        own: the same settings in this process, which apply where an argument has changed"""
        if is_stand_in(value):
            self.has_changed |= value not in self._words
            return self._words.get(value, own)
        own_entries = _entries(own, depth)
        return _with(value, {name: self.reveal(each, own_entries.get(name), depth + 1) for name, each in _entries(value, depth).items()})


def _is_settings(value: Any) -> bool:
    kind = type(value)
    return hasattr(kind, "__dataclass_fields__") or kind.__name__.endswith("Namespace")


def _is_omegaconf(value: Any) -> bool:
    return type(value).__module__.startswith("omegaconf.")


def _entries(value: Any, depth: int) -> dict[Any, Any]:
    if depth > DEPTH_MAX:
        return {}
    if _is_omegaconf(value):
        value = sys.modules["omegaconf"].OmegaConf.to_container(value)
    if isinstance(value, dict):
        return dict(value)
    if type(value) in (list, tuple):
        return dict(enumerate(value))
    return dict(getattr(value, "__dict__", {})) if _is_settings(value) else {}


def _with(value: Any, entries: dict[Any, Any]) -> Any:
    if not entries:
        return value
    if _is_omegaconf(value):
        omegaconf = sys.modules["omegaconf"].OmegaConf
        return omegaconf.create(entries if omegaconf.is_dict(value) else list(entries.values()), flags={"allow_objects": True})
    if all(each is entries[name] for name, each in _entries(value, 0).items()):
        return value
    if type(value) in (list, tuple):
        return type(value)(entries.values())
    same = copy.copy(value)
    (same if isinstance(same, dict) else vars(same)).update(entries)
    return same
