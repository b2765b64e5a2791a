"""Gives each rank the state from which its group starts: from its own process, from another rank, or from a snapshot."""

from __future__ import annotations

import contextlib
import os
from collections.abc import Collection
from pathlib import Path
from typing import Any

import torch

from .._agent.agent import Agent
from .._checks import digests
from .._data.run_view import RunView
from .._groups import replicas
from .._groups.reductions import differ
from .._groups.spread import fingerprint, gather
from .._state import initial_values, records, validation
from .._state.edition import revision
from .._state.hyperparameters import Hyperparameters
from .._state.large_values import LargeValues
from .._state.loading import loads_in_place, write
from .._state.notes import Notes
from .._state.rankstate import RankState
from .._tensors.memory import has_size, size_of

LOOKS_UNTIL = 1024  # the last step at which shards are compared; ranks with the same shard show that sooner
COMPARED_BYTES_MIN = 32 << 20  # a smaller model is sent as quickly as it is compared


class Restorer:
    """All ranks call its methods together. The methods that restore raise `Unreadable` if the state does not arrive.

    in_parts: the ranks hold shards of one state
    """

    def __init__(self, run: RunView, agent: Agent, saver: Any, in_parts: bool) -> None:
        self._run, self._agent, self._saver, self._in_parts = run, agent, saver, in_parts
        self._parts: list[int] | None = None  # by rank, the number of its shard, as last reported
        self._numbering = replicas.Numbering()

    def prepare(self, former: Any, own: RankState | None) -> None:
        """Brings the state in this process to the point from which all ranks continue."""
        run = self._run
        held = former.state if former and former.holds(run.step) else None
        if held and run.step:
            if not held.is_intact():
                raise validation.overwritten()
            held.put_back_again()
        if own and run.step and not run.form.get("restoreFrom") and own.agree_on_tail(former and former.own, held and held.stage) and held:
            former._undo_tail()

    def restore(self, former: Any, own: Collection[str], large: LargeValues | None) -> list[Any]:
        """Restores the shared state. Returns the records of ranks in the snapshot that this rank has read."""
        run, state, saved = self._run, self._run.state, []
        holds = bool(former and former.holds(run.step))
        if run.step:
            initial_values.lose(state.trained())
        elif (run.sharded or run.world_size == 1) and not initial_values.are_kept(state.trained()):
            raise initial_values.lost()
        if run.sharded and run.step:
            if holds:
                state.borrow(former.state)
            state.settle()
        if run.form.get("restoreFrom"):
            if self._in_parts and run.step:
                state.compare()
            saved = self._recall(large)
        elif run.sharded:
            self._complete(former)
        elif holds:
            state.take(former.state)
        if run.world_size > 1 and not run.sharded:
            if run.step == 0:
                self._spread_initial(former, own)
            elif run.form["needState"]:
                source = run.form["sourceRank"]
                state.spread(source, holds or run.rank == source)
        if self._in_parts and run.step and self._parts is None:
            self._note_parts(self._numbering.update(state.tensors()))
        return saved

    def _spread_initial(self, former: Any, own: Collection[str]) -> None:
        """Broadcasts the initial state from rank 0, unless its model has outlived the training function and was trained."""
        run = self._run
        trained = run.state.trained()
        kept, buffers_differ = zip(*gather((initial_values.are_kept(trained), run.script_state and run.script_state.buffers_differ)))
        if not any(kept) or (any(buffers_differ) and not kept[run.rank]):
            raise initial_values.lost()
        source = kept.index(True)
        if run.rank != source:
            initial_values.lose(trained)
            if former:
                former._discard()  # the former run shares the tensors that are overwritten
        without = [*own, *run.state.plain, *self._equal_models()]
        were_equal = False in buffers_differ and not any(buffers_differ)
        keeps_buffers = run.rank != source and kept[run.rank] and not were_equal
        buffers = [(each, each.clone()) for each in self._own_buffers(without)] if keeps_buffers else []
        run.state.spread(source, run.rank == source, without)
        for buffer, before in buffers:
            if buffer.shape == before.shape:
                write(buffer, before)

    def _own_buffers(self, without: Collection[str]) -> list[torch.Tensor]:
        """When an unchanged script starts, only its DDP may make buffers equal. A sanity check may have changed them since."""
        run = self._run
        models = [model for name, model in run.state.models().items() if name not in without and run.script_state]
        return [buffer for model in models for buffer in model.buffers() if has_size(buffer)]

    def _equal_models(self) -> set[str]:
        """The names of large models that all ranks have loaded or seeded alike, and so need not be sent."""
        models = self._run.state.models().items()
        marks = {name: mark for name, model in models if loads_in_place(model) and (mark := _fingerprint(model))}
        return set() if differ([fingerprint(marks)])[0] else set(marks)

    def _recall(self, large: LargeValues | None) -> list[Any]:
        """No rank holds the state any more: the source rank reads the snapshot for all ranks."""
        run = self._run
        if run.form["sourceRank"] not in (run.rank, -1):
            return []
        try:
            found = self._saver.recall(run.form, run.state)
        except OSError as problem:
            raise Unreadable(problem) from problem
        saved: list[Any] = records.take_from(found, large)
        run.state.load(found, is_given=True)
        return saved

    def _complete(self, former: Any) -> None:
        """Each rank has its shard, or gets it from a rank that holds the same shard."""
        run = self._run
        if run.step == 0:
            return
        try:
            try:
                found, parts = self.exchanged(former)
            except replicas.Unlike:
                run.state.compare()
                found, parts = self.exchanged(former)
            run.state.load(found)
        except OSError as problem:
            raise Unreadable(problem) from problem
        if parts:
            self._note_parts(parts)

    def exchanged(self, former: Any) -> Any:
        state = self._run.state
        held = state.of_former(former.state) if former and former.holds(self._run.step) else {}
        wanted = state.tensors()
        striped = replicas.Striped(state.striped(wanted), former.state.striped(held) if held else ())
        return replicas.complete(wanted, held, state.whole()[0], striped)

    def override(self, constructed: Hyperparameters) -> None:
        """A state from before a reload or a new start gets the hyperparameters of the script."""
        run = self._run
        if not self._agent:
            return
        note = os.path.join(self._agent.folder, f"restored-{revision()}")
        notes = Notes(Path(self._agent.folder))
        if run.form.get("restoreFrom"):
            offers = gather((run.state.loaded_as_constructed, os.path.exists(note)))
            run.is_new_start = not any(has_trained for _, has_trained in offers)
            saved = next((saved for saved, _ in offers if saved), None)
            for line in constructed.override(saved, notes.is_first_state(gather, saved)):
                run.changed(line)
        else:
            constructed.override(None)
            notes.begins_without_state()
        run.is_edited = constructed.is_edited
        with contextlib.suppress(OSError):
            os.mkdir(note)

    def committed(self, has_jumped: bool) -> None:
        """Now and then tells the agent which ranks hold the same shard, and so can replace each other. Layers may have got names since."""
        run = self._run
        if self._in_parts and (has_jumped or run.step <= LOOKS_UNTIL and run.step & (run.step - 1) == 0):
            self._note_parts(self._numbering.update(run.state.compare()))

    def _note_parts(self, parts: list[int]) -> None:
        if self._run.local_rank == 0 and parts != self._parts:  # every agent keeps them for a new master
            self._agent.link.send("parts", generation=self._run.generation, byRank=parts)
        self._parts = parts


def _fingerprint(model: torch.nn.Module) -> bytes:
    """Empty for a small model, and for one with state that cannot be compared."""
    state = model.state_dict()
    is_plain = all(type(each) is torch.Tensor and each.layout == torch.strided for each in state.values())
    if not is_plain or sum(map(size_of, state.values())) < COMPARED_BYTES_MIN:
        return b""
    sums = [(key, each.shape, each.dtype, digests.checksum(each)) for key, each in state.items()]
    summed = [(*kind, int(total)) for *kind, total in sums if total is not None]
    return fingerprint(summed) if len(summed) == len(sums) else b""


class Unreadable(Exception):
    """A snapshot or another rank's shard did not arrive. Unlike after a `LostError`, the state in this process is still valid."""
