"""Runs a rewritten loop nest: commits its steps, and controls the jump to where a recovery continues.

A step commits right after the update. Its tail lasts until the batch loop fetches again, and so includes the end of the epoch
if that was the last batch. The nest can therefore be resumed at three points.
"""

from __future__ import annotations

import contextlib
import importlib
import itertools
from collections.abc import Iterator
from typing import Any, NoReturn, cast

from ... import adapters
from ..._before_script.muster_hooks import when_imported
from ..._checks.ddp import all_accumulate
from ..._in_place.read_ahead import ReadAhead
from ..._objects.whole import UnkeepableError
from ..._overhead.budget import BOOKKEEPING, charged
from ...run import Run
from .. import ddp
from . import passes, repeating
from .rewriting import Plan
from .state import FABRICS, LoopState
from .variables import Scope

UPDATE, FETCH, END = "after the update", "before the next batch", "after the loop"
RANGE_ITERATOR = type(iter(range(0)))


class Returned(BaseException):
    """Stands for a `return` inside the nest, so that the group finishes before the function does."""


def refuse(reason: str) -> None:
    adapters.restart_as_whole(reason)


class Loop:
    """Takes the fields of a `Plan`, before the script's set-up.

    jumping: statements are skipped until the resume point
    result: holds the value of a `return` inside the nest
    """

    def __init__(self, *plan: Any) -> None:
        self._plan = Plan(*plan)
        self.jumping = False
        self.result: list[Any] = []
        self._state: Any = None
        self._run: Run | None = None
        self._scopes: list[Scope] = []  # the module, then the functions on the path
        self._restored: list[dict[str, Any]] = []
        self._iterators: dict[int, Iterator[Any]] = {}
        self._point: str | None = None  # None until the nest runs
        self._is_exhausted = False  # the outermost loop has run out of items
        self._updated: set[Any] = set()  # the optimizers that have stepped since the last commit
        self._noted: Any = None  # the record from just before the update
        self._ahead: ReadAhead | None = None  # only on a GPU
        self._has_warned = False
        if adapters.active():
            _install()

    # ---- groups

    def attempts(self, access: Any) -> Iterator[contextlib.AbstractContextManager[Run | None]]:
        self.result = []
        if not adapters.active():
            return adapters.attempts()
        self._scopes = [Scope(access, self._plan.shared, only_globals=True), Scope(access, self._plan.frames[0])]
        try:
            for scope in self._scopes:
                scope.write(repeating.adopt(scope.read()))
            self._state = LoopState(self._plan, [scope.read() for scope in self._scopes], access.__globals__["__name__"])
            options = self._state.options()
        except Exception as error:  # noqa: BLE001  # the script's objects may raise anything when they are looked at
            problem = error if isinstance(error, UnkeepableError) else UnkeepableError(f"looking at its objects raised {error!r}")
            adapters.restart_as_whole(self._describe(problem))
            options = {}
        return self._then_released(adapters.attempts(**options))

    def _then_released(self, attempts: Iterator[Any]) -> Iterator[Any]:
        """This object is a global of the script, which may delete its model after the nest."""
        yield from attempts
        if self._state:
            self._state.release()
        self._state, self._scopes, self._restored, self._noted, self._ahead, self._updated = None, [], [], None, None, set()

    @contextlib.contextmanager
    def entered(self, run: Run | None) -> Iterator[bool]:
        """Yields whether the nest has anything left to do."""
        if run is None:
            with contextlib.suppress(Returned):
                yield True
            return
        self._run, self._point, self._noted, self._updated = run, None, None, set()
        self._ahead, self._state.framework.before_backward = None, self._read_ahead
        if run.device.type == "cuda":
            self._ahead = run._gate.read_ahead = ReadAhead(run.device)
        passes.Pass.source_of = self._state.source_of
        hooks = []
        try:
            runs = self._restore(run)
            hooks = [
                each.register_step_post_hook(lambda optimizer, *_: self._updated.add(optimizer))
                for each in self._state.inventory.optimizers
            ]
            with contextlib.suppress(Returned):
                yield runs
            self._point = END
            run._ends_alone()
            run.end_steps()
        except BaseException:
            self._state.leave()
            raise
        finally:
            for hook in hooks:
                hook.remove()
            self._run, self._point, self.jumping, self._iterators = None, None, False, {}
            passes.Pass.source_of = lambda _: None

    @property
    def _entered(self) -> Run:
        return cast(Run, self._run)

    def _restore(self, run: Run) -> bool:
        self._restored = self._state.restore(run, self._record)
        self._iterators, self.result, self._is_exhausted, self.jumping = {}, [], False, run.step > 0
        if self.jumping:
            loop_state = self._restored.pop()
            self._state.set_syncs_buffers(loop_state.pop("syncs_buffers", ()))
            vars(self).update(loop_state)
        del self._scopes[2:]
        for scope, values in zip(self._scopes, self._restored):
            scope.write(values)
        if not self.jumping:
            self._point = UPDATE
            run.begin_step()
        return self._point != END or self._continues(run)

    def _continues(self, run: Run) -> bool:
        """The loop had ended, but the script may since have been given more epochs."""
        self.jumping = False
        run.begin_step()  # it sets the random number generators, which the code after the loop needs too
        if not self._state.follows_script:
            return False
        if not self._is_exhausted:
            run.say(f"the loop in {self._plan.where} had ended by `break` or `return`, so it is not continued with the new settings")
            return False
        self._is_exhausted = False
        return True

    # ---- calls of the rewritten code

    def calls(self, number: int, access: Any) -> None:
        """A function on the path begins."""
        if self._run:
            self._scopes[number + 1 :] = [Scope(access, self._plan.frames[number])]
            if self.jumping:
                self._scopes[-1].write(self._restored[number + 1])

    def iterate(self, number: int, iterable: Any) -> Any:
        """iterable: None during a jump, unless it is the outermost loop's range"""
        return self._items(number, iterable) if self._run else iterable

    def _items(self, number: int, iterable: Any) -> Iterator[Any]:
        if not self.jumping and self._point != END:
            self._iterators[number] = iter(repeating.adopted(iterable))
        elif number == 0 and self._state.follows_script:
            self._extend(iterable)
        items = self._iterators[number]
        self._point = UPDATE if self._point == END else self._point
        if self._jumps_into(number):
            yield None
        if number != self._plan.batch_loop:
            yield from iter(items.__next__, self)  # unlike the iterator itself, this is not closed by a `break`
            return
        while True:
            is_spent = passes.is_spent(items)
            self._before_fetch(is_spent)
            try:
                item = next(items)
            except StopIteration:
                self._entered.guard_parameters()  # an evaluation may follow
                return
            if is_spent:  # the loader has more batches than its length says
                self._point = "within a batch that its loader had not announced"
                self._entered.begin_step()
                self._point = UPDATE
            yield item

    def _extend(self, epochs: Any) -> None:
        saved = self._iterators[0]
        if isinstance(epochs, range) and isinstance(saved, RANGE_ITERATOR):
            reduced: Any = saved.__reduce__()
            _, (former,), index = reduced
            self._iterators[0] = iter(range(former.start + (index or 0) * former.step, epochs.stop, former.step))

    def repeats(self, number: int) -> bool:
        """Comes before the condition of a `while`; true to jump into its body."""
        if not self._run:
            return False
        self._point = UPDATE if self._point == END else self._point
        if self._jumps_into(number):
            return True
        if number == self._plan.batch_loop:
            self._before_fetch(False)
        return False

    def _jumps_into(self, number: int) -> bool:
        if self.jumping and number == self._plan.batch_loop and self._point == FETCH:
            self._arrive()
            self._entered.begin_step()
        return self.jumping

    def _arrive(self) -> None:
        """A `with` on the way, such as `accelerator.accumulate`, has counted another batch."""
        self.jumping, self._restored = False, []
        self._state.recorder.copier.load_fields()

    def after_update(self) -> None:
        if self.jumping:
            self._arrive()
            self._entered.begin_tail()
        elif self._updated and self._run:
            self._commit(tail=True)

    def swaps_weights(self) -> None:
        """The next statement puts averaged weights into the model."""
        if self._run:
            self._run.guard_parameters()

    def exhausted(self) -> None:
        self._is_exhausted = True

    def returns(self, value: Any = None) -> NoReturn:
        self.result = [value]
        raise Returned

    # ---- steps

    def _before_fetch(self, is_spent: bool) -> None:
        self._point = FETCH
        if self._updated:
            self._noted = None
            self._commit(tail=False)
        if not is_spent:
            self._entered.begin_step()
        self._point = UPDATE

    @charged(BOOKKEEPING)
    def _read_ahead(self) -> None:
        if self._ahead and self._run and not all_accumulate():
            metrics = [each.state_dict() for each in self._state.metrics]
            self._ahead.begin([*(scope.read() for scope in self._scopes), *self._state.inventory.containers.values(), *metrics])

    def _commit(self, tail: bool) -> None:
        """Gradients are not kept, so an optimizer that is still accumulating them holds the commit back."""
        run, state = self._entered, self._state
        waiting = [each for each in state.inventory.optimizers if each not in self._updated]
        if any(p.grad is not None for each in waiting for group in each.param_groups for p in group["params"]):
            return
        if not (self._noted and state.is_final_before_update()):
            self._noted = self._take()
        run.report(state.framework.loss)
        try:
            run.commit_step(tail)
        finally:
            state.framework.losses.clear()
            self._noted = None
            self._updated.clear()

    def _record(self) -> Any:
        """Muster asks just before the update, at the commit, and at the end of the tail."""
        if self._point is None:
            return None
        if self._updated and self._noted:
            return self._noted
        record = self._take()
        self._noted = record if self._point == UPDATE else None
        return record

    def _take(self) -> Any:
        """Returns a record, or the reason why there is none."""
        is_over = self._point == END
        scopes = [scope.read() for scope in self._scopes[: 2 if is_over else None]]
        iterators = dict(itertools.islice(self._iterators.items(), int(self._is_exhausted))) if is_over else self._iterators
        loop_state = {"_point": self._point, "_iterators": iterators, "_is_exhausted": self._is_exhausted, "result": self.result}
        loop_state["syncs_buffers"] = self._state.syncs_buffers()
        if self._point not in (UPDATE, FETCH, END):
            return f"it was {self._point}"
        try:
            record = self._state.record([*scopes, loop_state], self._ahead.contents if self._ahead else {})
        except UnkeepableError as problem:
            consequence = "a failure restarts the script as a whole" if self._state.can_step_down(self._run) else "a failure stops the run"
            self._warn(problem, f"until that changes, {consequence}")
            return str(problem)
        try:
            self._state.check_size(b"" if self._has_warned else record[-1], scopes)
        except UnkeepableError as problem:
            self._warn(problem, "it is copied all the same, which slows training")
        return record

    def _warn(self, problem: UnkeepableError, consequence: str) -> None:
        if not self._entered.step:
            adapters.restart_as_whole(self._describe(problem))
        if not self._has_warned:
            self._entered.say(f"from step {self._entered.step} on, {self._describe(problem)}; {consequence}")
        self._has_warned = True

    def _describe(self, problem: UnkeepableError) -> str:
        text = str(problem).replace("`_iterators`", "its iterator")
        hint = " (pass it to muster.stateless if training does not change it)" if text.startswith("`") else ""
        if "generator" in text.partition("cannot be copied")[2]:  # which holds a position, and so is never stateless
            hint = "; Muster follows a generator that has not begun before the loop, and that only repeats a loader"
        return f"in the loop in {self._plan.where} {text}{hint}"


_is_installed = False


def _install() -> None:
    global _is_installed
    if _is_installed:
        return
    _is_installed = True
    ddp.watch_constructor()
    when_imported("tqdm.std", passes.follow_bars)
    when_imported("accelerate", lambda _: importlib.import_module(f"{__package__}.on_accelerate").install())
    for package in FABRICS:
        when_imported(f"{package}.wrappers", lambda module: importlib.import_module(f"{__package__}.on_fabric").install(module))
