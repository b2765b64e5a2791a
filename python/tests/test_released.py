"""What a released version offered to scripts is there, and takes the same arguments."""
import inspect
import json
import os
import unittest

import muster

RELEASED = os.path.join(os.path.dirname(__file__), "released")
OPTIONAL = (inspect.Parameter.VAR_POSITIONAL, inspect.Parameter.VAR_KEYWORD)
PROTOCOLS = {"__call__", "__enter__", "__exit__", "__getitem__", "__iter__", "__len__"}


def offered() -> dict:
    """Each public name: None for an attribute, else its parameters (see `parameters`)."""
    found = {}
    for name in muster.__all__:
        add(name, getattr(muster, name), found)
    return found


def add(name: str, thing, found: dict) -> None:
    if inspect.ismodule(thing):
        own = [n for n, member in vars(thing).items() if getattr(member, "__module__", None) == thing.__name__]
        for member in public(getattr(thing, "__all__", own)):
            add(f"{name}.{member}", getattr(thing, member), found)
    elif inspect.isclass(thing):
        found[name] = None if issubclass(thing, BaseException) else parameters(thing)
        # What PyTorch's base classes have depends on its version.
        for base in reversed([base for base in thing.__mro__ if base.__module__.startswith("muster")]):
            found.update({f"{name}.{field}": None for field in public(vars(base).get("__annotations__", {}))})
            for member in [*public(vars(base)), *PROTOCOLS.intersection(vars(base))]:
                value = getattr(thing, member)
                found[f"{name}.{member}"] = parameters(value) if inspect.isfunction(value) else None
    else:
        found[name] = parameters(thing)


def public(names) -> list:
    return [name for name in names if not name.startswith("_")]


def parameters(function) -> list:
    """Returns each parameter's name, kind, whether a call may leave it out, and its default if that is a literal."""
    return [
        [p.name, int(p.kind), p.default is not inspect.Parameter.empty or p.kind in OPTIONAL]
        + ([repr(p.default)] if isinstance(p.default, (bool, int, float, str, tuple)) else [])
        for p in inspect.signature(function).parameters.values()
    ]


def broken(before: dict, now: dict) -> list:
    wrong = []
    for name, taken in before.items():
        if name not in now:
            wrong.append(f"{name} is gone")
        elif taken is not None and now[name] is None:
            wrong.append(f"{name} can no longer be called")
        elif taken is not None:
            kept = now[name][: len(taken)]
            if [p[:2] for p in kept] != [p[:2] for p in taken] or any(stricter(old, new) for old, new in zip(taken, kept)):
                wrong.append(f"{name} takes {now[name]}, and took {taken}")
            elif not all(p[2] for p in now[name][len(taken) :]):
                wrong.append(f"{name} needs more than it did: {now[name]}")
    return wrong


def stricter(old: list, new: list) -> bool:
    """Whether a parameter has become required, or has another default."""
    return old[2] and new[2 : len(old)] != old[2:]


class ReleasedTest(unittest.TestCase):
    def test_what_each_release_offered_is_there(self):
        for release in sorted(os.listdir(RELEASED)):
            with self.subTest(release), open(os.path.join(RELEASED, release)) as file:
                self.assertEqual([], broken(json.load(file), offered()))

    def test_a_change_is_found(self):
        now = {"f": [["a", 1, False]]}
        self.assertEqual([], broken({"f": [["a", 1, False]]}, {"f": [["a", 1, False], ["b", 1, True]]}))
        self.assertEqual(1, len(broken({"g": []}, now)))
        self.assertEqual(1, len(broken({"f": [["b", 1, False]]}, now)))
        self.assertEqual(1, len(broken({"f": []}, now)))
        self.assertEqual(1, len(broken({"f": [["a", 1, True]]}, now)))
        self.assertEqual(1, len(broken({"f": [["a", 1, True, "0"]]}, {"f": [["a", 1, True, "1"]]})))
        self.assertEqual(1, len(broken({"f": []}, {"f": None})))


if __name__ == "__main__":
    print("{\n" + ",\n".join(f" {json.dumps(name)}: {json.dumps(taken)}" for name, taken in sorted(offered().items())) + "\n}")
