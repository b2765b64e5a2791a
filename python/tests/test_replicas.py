"""What ranks get from each other of a state of which each holds a part."""

from __future__ import annotations

import unittest

import torch
from muster._groups import replicas
from muster._tensors.parts import Part
from processes import ranks

WHOLE = torch.arange(24.0).reshape(6, 4)
HALVES = [(0, 3), (3, 6)]


def part(begin: int, end: int, factor: float = 1.0) -> Part:
    return Part(WHOLE[begin:end] * factor, WHOLE.shape, (begin, 0))


def state(rank: int, begin: int, end: int, factor: float = 1.0) -> replicas.Found:
    """What a rank holds; of a fresh process the factor is 0."""
    told = torch.full((3 + rank,), int(factor * 7), dtype=torch.uint8)
    return {
        "model/w": part(begin, end, factor),
        "optimizer/step": torch.tensor(5.0 * factor),
        f"muster.rest.{rank}": Part(told, told.shape, [0]),
    }


class ReplicasTest(unittest.TestCase):
    def complete(self, size: int, wants: list[tuple[int, int]], has: list[tuple[int, int] | None]) -> None:
        """Each rank gets its rows, and the non-tensor state of a surviving rank."""

        def work(rank: int) -> None:
            mine = has[rank]
            held = state(rank, *mine) if mine else {}
            rest = f"muster.rest.{rank}"
            found, parts = replicas.complete(state(rank, *wants[rank], 0), held, rest)
            begin, end = wants[rank]
            tensor = found["model/w"]
            tensor = tensor.tensor if isinstance(tensor, Part) else tensor
            assert torch.equal(WHOLE[begin:end], tensor), tensor
            assert float(found["optimizer/step"]) == 5.0
            told = found[rest]
            told = told.tensor if isinstance(told, Part) else told
            assert set(told.tolist()) == {7}, told
            assert found.keys() == {"model/w", "optimizer/step", rest}
            assert parts in (None, replicas.Numbering().update(found)), parts
            assert (parts is None) == (size == 3), "other cuts have to be looked at"

        self.assertEqual([0] * size, ranks(size, work))

    def test_a_new_rank_gets_its_part_from_the_other_that_holds_it(self) -> None:
        self.complete(4, [*HALVES, *HALVES], [*HALVES, HALVES[0], None])

    def test_all_that_is_left_of_a_replica_fills_another(self) -> None:
        self.complete(4, [*HALVES, *HALVES], [None, HALVES[1], HALVES[0], None])

    def test_other_cuts_are_put_together_from_those_of_before(self) -> None:
        self.complete(3, [(0, 2), (2, 4), (4, 6)], [HALVES[0], HALVES[1], None])

    def test_ranks_that_have_moved_keep_what_they_hold(self) -> None:
        self.complete(2, HALVES, [HALVES[1], HALVES[0]])

    def test_what_nobody_holds_is_an_error_on_all(self) -> None:
        def work(rank: int) -> None:
            held = {} if rank else state(0, *HALVES[0])
            try:
                replicas.complete(state(rank, *HALVES[rank], 0), held, f"muster.rest.{rank}")
            except OSError as problem:
                assert "no living rank holds all of model/w" in str(problem)
            else:
                raise AssertionError("half of the state came from nowhere")

        self.assertEqual([0, 0], ranks(2, work))

    def test_equal_parts_have_one_number_unless_their_elements_differ(self) -> None:
        def work(rank: int) -> None:
            held = state(rank, *HALVES[rank % 2], 2.0 if rank == 4 else 1.0)
            numbers = replicas.Numbering().update(held)
            assert numbers == [0, 1, 0, 1, 2], numbers

        self.assertEqual([0] * 5, ranks(5, work))

    def test_whole_tensors_that_others_lack_are_looked_for_first(self) -> None:
        def work(rank: int) -> None:
            own = {f"stage{rank}": torch.zeros(3)}
            try:
                replicas.complete(own, {}, "muster.rest")
            except replicas.Unlike:
                return
            raise AssertionError("a stage was taken for what all ranks have")

        self.assertEqual([0, 0], ranks(2, work))

    def test_names_that_only_some_ranks_have_are_told(self) -> None:
        def work(rank: int) -> None:
            own = replicas.lonely({"shared": torch.zeros(2), f"stage{rank}": torch.zeros(3)})
            assert own == {f"stage{rank}"}, own
            assert replicas.lonely({"shared": torch.zeros(2)}) == set()

        self.assertEqual([0, 0], ranks(2, work))

    def test_a_name_of_several_tensors_is_an_error_on_all(self) -> None:
        def work(rank: int) -> None:
            try:
                replicas.lonely({"model/w": torch.zeros(rank)} if rank else {})
            except ValueError as problem:
                assert "on rank 1 and" in str(problem), problem
            else:
                raise AssertionError("one name, two tensors")

        self.assertEqual([0, 0, 0], ranks(3, work))


if __name__ == "__main__":
    unittest.main()
