"""Copies tensors into a snapshot: at once from host memory, and during the next step from a GPU."""

from __future__ import annotations

import sys
import threading
from collections.abc import Callable, Collection
from typing import Any

from .._data.run_view import RunView
from .._tensors import captures
from .buffers import LARGE_BYTES_MIN, Buffer, Buffers
from .staging import Staging, names_of, on_gpu
from .stripes import Stripes


class Writer:
    """Writes the snapshots of one process. All ranks call `share` and `write_stripe` after a commit, and the ranks that save
    call `write` in between.

    copied: set while the state may change
    """

    def __init__(self, buffers: Buffers) -> None:
        self._buffers = buffers
        self._staging: Staging | None = Staging()  # None: CUDA cannot copy to the buffers
        self._stripes: Stripes | None = None  # from the group's first large snapshot on
        self._replicated: dict[Any, Any] | None = None  # while this step's stripes have yet to be assigned
        self._group_error: RuntimeError | None = None  # raised once the snapshot is handed over
        self._thread: threading.Thread | None = None
        self.copied = threading.Event()
        self.copied.set()

    def share(self, run: RunView, replicas: Any, folder: str) -> None:
        """Decides, alike on all ranks, whether a snapshot of this step is written in stripes."""
        replicated, hosts = replicas.replicated(LARGE_BYTES_MIN), run.form.get("hostOf") or ()
        if replicated is not None and len(set(hosts)) < len(hosts):
            if not self._stripes:
                self._stripes = Stripes(folder, run.form, replicas.barrier)
                replicas.barrier()  # so that the first plan finds all ranks
            self._replicated = replicated

    def write(self, target: Buffer, found: dict[str, Any], run: RunView, stages: bool) -> bool:
        """Returns whether the copy is still under way. Then `in_background` must follow.

        stages: the GPU may copy while it computes"""
        assigned: Collection[str] = ()
        if self._replicated and self._stripes:
            replicated, self._replicated = self._replicated, None
            try:
                assigned = self._stripes.assign(run.step, target, found, replicated)
            except RuntimeError as error:
                if stages:  # another rank's GPU may be copying its stripe while the script changes it
                    raise
                self._group_error = error  # the buffer has given up its former snapshot; other ranks can only write the same bytes
        if stages and self._begin_copy(target, found, run, assigned):
            return True
        if assigned:
            target.write_only(found, found.keys() - assigned)
            target.write_only(found, self.await_stripes())
        else:
            target.write(found)
        return False

    def write_stripe(self, run: RunView) -> None:
        if self._group_error:
            try:
                raise self._group_error
            finally:
                self._group_error = None  # its traceback would keep the group alive
        stripes, replicated, self._replicated = self._stripes, self._replicated, None
        stripe = stripes.receive(run.step) if stripes and replicated is not None else None
        if not (stripes and stripe):
            return

        def resign(problem: Exception | None) -> None:
            stripes.resign()
            self._buffers.unmap()
            cause = problem or "the script has changed a tensor during the copy"
            print(f"rank {run.rank} leaves its part of the snapshots to the other ranks: {cause}", file=sys.stderr, flush=True)

        try:
            buffer, found = stripe.open(self._buffers, replicated or {})
            if on_gpu(found) and self._begin_copy(self.registered(buffer), found, run):
                self.in_background(lambda: stripes.written(stripe), resign)
            else:
                buffer.write_only(found, found)
                stripes.written(stripe)
        except Exception as problem:  # noqa: BLE001 - the rank that saves waits for this rank
            resign(problem)

    def await_stripes(self) -> list[str]:
        """Waits until no other rank writes into this rank's buffer. Returns the names of the tensors that those ranks have left out."""
        return self._stripes.await_writers() if self._stripes else []

    def in_background(self, on_whole: Callable[[], None], on_failure: Callable[[Exception | None], None]) -> None:
        """Awaits the copy on a thread of its own.

        on_failure: gets no error if a tensor has changed meanwhile, or a stripe is missing"""
        staging: Any = self._staging

        def finish() -> None:
            try:
                try:
                    is_whole = staging.finish()
                finally:
                    self.copied.set()
                if not self.await_stripes() and is_whole:
                    on_whole()
                else:
                    on_failure(None)
            except Exception as problem:  # noqa: BLE001 - the step thread may wait for the outcome
                on_failure(problem)

        self.copied.clear()
        self._thread = threading.Thread(target=finish, daemon=True, name="muster-snapshot")
        captures.start(self._thread)

    def finish(self) -> None:
        """The group has ended."""
        if self._thread:
            self._thread.join()
        if self._stripes:
            self._stripes.close()
        self._stripes = self._replicated = self._group_error = None

    def registered(self, buffer: Buffer) -> Buffer:
        """Returns the buffer, registered with CUDA if possible."""
        try:
            if self._staging:
                buffer.register()
        except RuntimeError as problem:
            self._stop_staging(problem)
        return buffer

    def _begin_copy(self, target: Buffer, found: dict[str, Any], run: RunView, without: Collection[str] = ()) -> bool:
        try:
            rooms = target.places(found) if self._staging else None
            if self._staging and rooms:
                own = {name: each for name, each in found.items() if name not in without}
                self._staging.begin(own, names_of(run.state.steady(), own), rooms)
                return True
        except RuntimeError as problem:
            self._stop_staging(problem)
        return False

    def _stop_staging(self, problem: Exception) -> None:
        self._staging = None
        print(f"the GPU cannot copy snapshots while it computes, so steps wait for them: {problem}", file=sys.stderr, flush=True)
