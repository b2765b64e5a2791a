"""A saved state that does not fit the script."""

from __future__ import annotations

import contextlib
import io
import os
import tempfile
import unittest
from typing import Any
from unittest import mock

import muster
import torch
from muster._snapshots.files import Files
from muster._snapshots.saver import read_parts
from muster._state import validation
from muster._state.state import State


def built(width: int = 3, dtype: torch.dtype = torch.float32, kind: Any = torch.optim.Adam, groups: int = 1) -> dict[str, Any]:
    model = torch.nn.Linear(2, width, dtype=dtype)
    optimizer = kind(model.parameters() if groups == 1 else [{"params": [p]} for p in model.parameters()], lr=0.1)
    model(torch.ones(2, dtype=dtype)).sum().backward()
    optimizer.step()
    return {"model": model, "optimizer": optimizer}


def renamed() -> dict[str, Any]:
    objects = built()
    return {"net": objects["model"], "optimizer": objects["optimizer"]}


MISMATCHES = {
    "`model`.*(size mismatch|was saved as)|`optimizer`.*shape": lambda: built(width=4),
    "`model`.*float64": lambda: built(dtype=torch.float64),
    "`optimizer`.*Adam.*SGD": lambda: built(kind=torch.optim.SGD),
    "`optimizer`.*Adam.*AdamW": lambda: built(kind=torch.optim.AdamW),
    r"`optimizer`.*\[2\].*\[1, 1\]": lambda: built(groups=2),
    "`model`": renamed,
}


def load(saved: dict[str, Any], objects: dict[str, Any], rank: int | None, **options: Any) -> None:
    """As a rank does it, with an agent that has these tensors."""

    def recall(wanted: dict[str, Any], whole: list[str]) -> dict[str, Any]:
        for name in wanted.keys() - set(whole):
            if name not in saved or (saved[name].shape, saved[name].dtype) != (wanted[name].shape, wanted[name].dtype):
                raise OSError(f"no such tensor: {name}")
        return {name: saved[name] for name in (*wanted, *whole) if name in saved}

    state = State(objects, rank=rank, **options)
    state.load(saved if rank is None else read_parts(state, recall))


class FitTest(unittest.TestCase):
    def test_a_new_object_starts_fresh_with_a_line(self) -> None:
        for rank in (None, 0):
            former = built()
            lines: list[str] = []
            objects = {**built(), "average": torch.nn.Linear(2, 2)}
            load(State(former, rank=rank).tensors(), objects, rank, say=lines.append)
            self.assertTrue(torch.equal(former["model"].weight, objects["model"].weight))
            self.assertEqual([validation.fresh("average")], lines)

    def test_any_other_mismatch_is_named(self) -> None:
        for rank in (None, 0):
            for named, build in {**MISMATCHES, "has `optimizer`": lambda: {"model": built()["model"]}}.items():
                with self.subTest(named, rank=rank), self.assertRaisesRegex(validation.StateError, named):
                    load(State(built(), rank=rank).tensors(), build(), rank)

    def test_an_object_can_be_dropped(self) -> None:
        former, model = built(), built()["model"]
        load(State(former).tensors(), {"model": model}, None, apart=["optimizer"])
        self.assertTrue(torch.equal(former["model"].weight, model.weight))

    def test_another_optimizer_is_found_in_a_checkpoint_that_lists_no_classes(self) -> None:
        with self.assertRaisesRegex(validation.StateError, "another optimizer than SGD"):
            validation.check("optimizer", built(kind=torch.optim.SGD)["optimizer"], built()["optimizer"].state_dict(), None)

    def test_under_torchrun_the_same_holds_for_checkpoint_load(self) -> None:
        with tempfile.TemporaryDirectory() as folder, mock.patch.dict(os.environ, MUSTER_CHECKPOINTS=folder, MUSTER_TOKEN="key"):
            with mock.patch.object(muster.checkpoint, "_place", Files()), contextlib.redirect_stderr(io.StringIO()) as said:
                muster.checkpoint.save(5, built())
                saved = muster.checkpoint.load(into={**built(), "average": torch.nn.BatchNorm1d(2)})
                self.assertEqual((5, {"model", "optimizer"}), saved and (saved.step, set(saved.state)))
                self.assertIn(validation.fresh("average"), said.getvalue())
                for named, build in MISMATCHES.items():
                    with self.subTest(named), self.assertRaises(SystemExit) as ended:
                        muster.checkpoint.load(into=build())
                    self.assertEqual(validation.NEVER_RESTART, ended.exception.code)
                    self.assertRegex(said.getvalue().splitlines()[-1], named)
            self.assertEqual(["step-5.pt", "step-5.pt.signature"], sorted(os.listdir(folder)))
