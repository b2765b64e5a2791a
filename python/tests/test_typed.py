"""Editors and type checkers know what users call."""

from __future__ import annotations

import inspect
import typing
import unittest
from pathlib import Path

import muster


def called(name: str, value: object) -> typing.Iterator[tuple[str, typing.Callable]]:
    """Functions, and public methods of classes."""
    if inspect.isfunction(value):
        yield name, value
    elif inspect.isclass(value):
        for inner, method in vars(value).items():
            if inspect.isfunction(method) and (inner == "__init__" or not inner.startswith("_")):
                yield f"{name}.{inner}", method


class TypedTest(unittest.TestCase):
    def test_what_users_call_is_annotated(self) -> None:
        offered = [(name, getattr(muster, name)) for name in muster.__all__]
        offered += [("save", muster.checkpoint.save), ("load", muster.checkpoint.load)]
        users = {"restore", "steps", "report", "share", "indices", "epoch", "weight"}
        seen = 0
        for name, value in offered:
            for full, function in called(name, value):
                method = full.rpartition(".")[2]
                if "." in full and value is muster.Run and method not in users:
                    continue  # of the run, for this package alone
                words = inspect.signature(function).parameters
                hints = function.__annotations__
                bare = [word for word in words if word != "self" and word not in hints]
                self.assertEqual(bare, [], full)
                self.assertIn("return", hints, full)
                seen += 1
        self.assertGreater(seen, 12)

    def test_the_package_says_so(self) -> None:
        self.assertTrue(Path(muster.__file__).with_name("py.typed").exists())


if __name__ == "__main__":
    unittest.main()
