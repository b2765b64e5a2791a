"""The state of each rank: who takes which record, and what a rank resumes with."""

from __future__ import annotations

import os
import pickle
import random
import tempfile
import types
import unittest
from typing import Any
from unittest import mock

import muster
import pytest
import torch
from muster._state import perrank, rankplan, record_files, records, rng, validation
from muster._state.perrank import Kind
from muster._state.rankplan import LostError, Wanted
from muster._state.records import Record


def record(rank: int, value: bytes, step: int = 5, committed: bool = True, settled: bool | None = None, generation: int = 1) -> Record:
    return Record(rank, 2, step, generation, committed, {"x": value}, {} if settled is None else {"x": settled})


def plan(want: Wanted, *seen: Record, world_size: int = 2, rolls_back: bool = True) -> rankplan.Plan:
    return rankplan.plan({"x": want}, rankplan.newest(list(seen), 5), rankplan.newest(list(seen), 4), world_size, rolls_back)


class PlanTest(unittest.TestCase):
    def test_each_rank_takes_its_own_record(self) -> None:
        self.assertEqual({"x": [0, 1]}, plan(Wanted(Kind.SOURCE), record(0, b"a"), record(1, b"b")).sources)

    def test_a_rank_without_the_object_needs_no_record(self) -> None:
        self.assertEqual({"x": [0, None]}, plan(Wanted(Kind.SOURCE, without=frozenset({1})), record(0, b"a")).sources)

    def test_a_loops_object_needs_no_rollback_once_an_update_has_left_it_unchanged(self) -> None:
        for kind in (Kind.GENERATOR, Kind.LOOSE, Kind.SOURCE, Kind.GUESSED):
            want = Wanted(kind, differs=True, early=True)
            made = plan(want, record(0, b"a"), record(1, b"b", committed=False, settled=True))
            self.assertEqual(({"x": [0, 1]}, []), (made.sources, made.notes))
            for settled in (None, False):
                with self.assertRaises(LostError):
                    plan(want, record(0, b"a"), record(1, b"b", committed=False, settled=settled))

    def test_a_first_late_change_on_another_rank_makes_an_uncommitted_record_doubtful(self) -> None:
        seen = record(0, b"a", settled=False), record(1, b"b", committed=False, settled=True)
        for want in (Wanted(Kind.DEFAULTS), Wanted(Kind.BOUND, early=True), Wanted(Kind.LOOSE, early=True), Wanted(Kind.LATER)):
            with self.subTest(want=want), self.assertRaises(LostError):
                plan(want, *seen)
        for want in (Wanted(Kind.DEFAULTS), Wanted(Kind.BOUND, early=True)):
            made = plan(want, *seen, rolls_back=False)
            self.assertEqual(({"x": [0, 1]}, [True]), (made.sources, [note.is_doubt for note in made.notes]))
        self.assertEqual({"x": [0, 1]}, plan(Wanted(Kind.DEFAULTS), seen[0], record(1, b"b")).sources)

    def test_a_loops_objects_are_sorted_as_any_others(self) -> None:
        given = {"model": torch.nn.Linear(1, 1), "noise": torch.Generator()}
        found = perrank.sort({name: perrank.Early(each) for name, each in given.items()}, sharded=False)
        self.assertEqual({"model": given["model"]}, found.shared)
        self.assertEqual({"noise": (Kind.GENERATOR, True)}, {name: (own.kind, own.early) for name, own in found.own.items()})

    def test_a_position_that_was_not_committed_in_this_history_is_lost(self) -> None:
        for other in ([], [record(1, b"b", committed=False, settled=True)], [record(1, b"b", generation=0)]):
            with self.assertRaisesRegex(LostError, "rank 1.*`x`"):
                plan(Wanted(Kind.SOURCE), record(0, b"a"), *other)

    def test_random_numbers_come_from_the_backward_pass_unless_more_are_drawn_after_it(self) -> None:
        want = Wanted(Kind.DEFAULTS)
        self.assertEqual({"x": [0, 1]}, plan(want, record(0, b"a"), record(1, b"b", committed=False, settled=True)).sources)
        with self.assertRaises(LostError):
            plan(want, record(0, b"a"), record(1, b"b", committed=False, settled=False))

    def test_random_numbers_of_a_lost_host_are_reported(self) -> None:
        made = plan(Wanted(Kind.DEFAULTS), record(0, b"a"))
        self.assertEqual(({"x": [0, None]}, 1), (made.sources, len(made.notes)))

    def test_an_unknown_object_that_was_equal_on_all_ranks_costs_no_rollback(self) -> None:
        made = plan(Wanted(Kind.GUESSED), record(0, b"b"), record(0, b"a", step=4), record(1, b"a", step=4))
        self.assertEqual({"x": [0, None]}, made.sources)
        with self.assertRaises(LostError):
            plan(Wanted(Kind.GUESSED), record(0, b"b"), record(0, b"a", step=4), record(1, b"c", step=4))

    def test_another_world_size_is_refused_dealt_out_or_reported(self) -> None:
        seen = record(0, b"a"), record(1, b"b")
        with self.assertRaisesRegex(validation.StateError, "from 2 to 3.*`x`"):
            plan(Wanted(Kind.SOURCE), *seen, world_size=3)
        self.assertEqual(["x"], plan(Wanted(Kind.BOUND, resizes=True), *seen, world_size=3).resized)
        made = plan(Wanted(Kind.LOOSE), *seen, world_size=3)
        self.assertEqual(({"x": [0, 1, None]}, 1), (made.sources, len(made.notes)))


class RecordTest(unittest.TestCase):
    def test_each_kind_of_draw_shows_in_the_next_record(self) -> None:
        numpy = pytest.importorskip("numpy")
        defaults = rng.Defaults(torch.device("cpu"))
        draws = [random.random, lambda: random.gauss(0, 1), numpy.random.rand, numpy.random.randn, lambda: torch.rand(1).item()]
        for draw in draws:
            for _ in range(3):  # every other normal number comes from a cache
                before = defaults.pickled()
                drawn = draw()
                self.assertNotEqual(before, defaults.pickled())
                defaults.load_state_dict(pickle.loads(before))
                self.assertEqual(drawn, draw())

    def test_a_torn_record_leaves_the_one_before_it(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = record_files.RecordFiles(folder)
            for value in (b"first", b"second", b"third"):
                files.write(record(0, value, committed=False))
            self.assertEqual({"x": b"third"}, rankplan.newest(files.read(), 5)[0].values)
            with open(f"{folder}/rank-0-open1", "r+b") as file:
                file.seek(record_files.HEADER.size + 20)
                file.write(b"torn")
            self.assertEqual({"x": b"second"}, rankplan.newest(files.read(), 5)[0].values)

    def test_a_record_is_written_to_the_file_that_has_replaced_an_open_one(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = record_files.RecordFiles(folder)
            files.write(record(0, b"first"))
            files.replace(record(0, b"second"))
            files.write(record(0, b"third"))
            self.assertEqual([{"x": b"third"}], [each.values for each in files.read()])

    def test_a_deleted_file_is_made_again(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = record_files.RecordFiles(folder)
            files.write(record(0, b"first"))
            os.unlink(f"{folder}/rank-0-1")
            files.write(record(0, b"second"))
            self.assertEqual([{"x": b"second"}], [each.values for each in files.read()])

    def test_the_files_of_a_former_group_are_closed(self) -> None:
        with tempfile.TemporaryDirectory() as folder:
            files = record_files.RecordFiles(folder)
            files.write(record(0, b"first"))
            self.assertEqual(1, open_files_in(folder))
            del files
            self.assertEqual(0, open_files_in(folder))


def open_files_in(folder: str) -> int:
    return sum(os.path.realpath(f"/proc/self/fd/{name}").startswith(os.path.realpath(folder)) for name in os.listdir("/proc/self/fd"))


class Broken:
    def state_dict(self) -> Any:
        raise NotImplementedError("not yet")


class SortTest(unittest.TestCase):
    def test_a_state_dict_that_raises_is_named(self) -> None:
        with self.assertRaisesRegex(validation.StateError, "`odd` raised NotImplementedError: not yet"):
            perrank.sort({"odd": Broken()}, sharded=False)

    def test_schedulers_and_copies_of_weights_are_shared(self) -> None:
        model = torch.nn.Linear(2, 3)
        optimizer = torch.optim.SGD(model.parameters(), lr=0.1)
        average = types.SimpleNamespace(state_dict=model.state_dict)
        objects = {"model": model, "scheduler": torch.optim.lr_scheduler.StepLR(optimizer, 1), "average": average}
        found = perrank.sort({**objects, "noise": random.Random(), "mine": muster.PerRank(average)}, sharded=False)
        self.assertEqual((set(objects), {"noise", "mine"}), (set(found.shared), set(found.own)))


class ResumeTest(unittest.TestCase):
    """One rank with a mock agent: a second process is a second `Run` that has only the files, or only the snapshot."""

    def entered(self, folder: str, step: int, snapshot: dict[str, Any] | None = None) -> muster.Run:
        agent = mock.MagicMock(folder=folder, **{"over.return_value": False})
        form = {"rank": 0, "worldSize": 1, "localRank": 0, "generation": 1 + step, "startStep": step, "sourceRank": 0}
        saver = mock.MagicMock(**{"recall.return_value": snapshot})
        return muster.Run({**form, "restoreFrom": snapshot and "storage"}, agent, saver)

    def assert_resumes(self, train: Any) -> None:
        """train: returns what each step has used, until the given one"""
        with tempfile.TemporaryDirectory() as folder:
            expected = train(self.entered(folder, 0), 12)
        for step in (3, 4, 6):
            for from_files in (True, False):
                with self.subTest(step=step, from_files=from_files), tempfile.TemporaryDirectory() as folder:
                    first = self.entered(folder, 0)
                    used = train(first, step)
                    snapshot = {k: v.tensor if k.startswith(records.TENSOR) else v for k, v in first.tensors(step).items()}
                    resumed = self.entered(folder, step) if from_files else self.entered(folder + "/gone", step, snapshot)
                    self.assertEqual(expected, used + train(resumed, 12))

    def test_all_default_generators_resume_whatever_is_drawn_before_the_first_step(self) -> None:
        numpy = pytest.importorskip("numpy")

        def train(run: muster.Run, until: int) -> list[Any]:
            for seed in (torch.manual_seed, random.seed, numpy.random.seed):
                seed(1)
            own = numpy.random.default_rng(2)
            run.restore(model=torch.nn.Linear(2, 2), own=own)
            return [
                (torch.rand(1).item(), random.random(), numpy.random.rand(), own.random())
                for epoch in range(3)
                if 4 * epoch < until
                for _ in zip(run.steps(min(until, 4 * epoch + 4)), torch.utils.data.DataLoader(range(9)))  # type: ignore[arg-type]
            ]

        self.assert_resumes(train)

    def test_a_stateful_loader_resumes_whether_it_is_asked_before_or_after_the_step(self) -> None:
        stateful = pytest.importorskip("torchdata.stateful_dataloader")

        def train(run: muster.Run, until: int, loader_first: bool) -> list[Any]:
            torch.manual_seed(1)
            loader = stateful.StatefulDataLoader(range(100), batch_size=2, shuffle=True)
            optimizer = torch.optim.SGD(torch.nn.Linear(1, 1).parameters(), lr=0.1)
            run.restore(loader=loader, optimizer=optimizer)
            used = []
            for pair in zip(loader, run.steps(until)) if loader_first else zip(run.steps(until), loader):
                used.append((pair[not loader_first].tolist(), torch.rand(1).item()))
                optimizer.step()
            return used

        for loader_first in (False, True):
            self.assert_resumes(lambda run, until, first=loader_first: train(run, until, first))
