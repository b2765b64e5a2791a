"""`wandb.init` and `Run.log`. Weights & Biases cannot replace a row, so the first row stays. It numbers its rows itself, and
a continued run continues that count."""

from __future__ import annotations

import inspect
import os
import time
import weakref
from collections.abc import Callable, Mapping, Sequence
from types import ModuleType
from typing import Any

from .._patching import Patches
from .._recovery.rank import say, tolerated
from . import process, runs, wandb_files
from .journal import Journal, Journals, plain_value

NAME = "Weights & Biases"
CONTINUE, ONCE = f"continue the run in {NAME}", f"keep each step once in {NAME}"
NAMES = ("entity", "project", "group", "job_type", "name")  # arguments of `init`
AXES = ("global_step", "step", "iteration", "iter", "epoch")  # the keys by which scripts count, after their last slash

_runs, _journals = runs.Runs(NAME), Journals(NAME)
_rows: dict[str, Rows] = {}  # by the id of each open run
_continued_configs: list[Callable[[], Any]] = []
_log_row: Callable[..., None]


class Rows:
    """W&B's own count in one run, which it takes a round trip to ask for.

    is_behind: W&B's count has yet to be moved to `next`
    """

    def __init__(self, run: Any) -> None:
        self.run = weakref.ref(run)
        self.next = int(run.step) if run.resumed and not run.offline else 0
        self.is_behind = False

    def logs(self, step: int | None, commit: bool | None) -> tuple[int, bool]:
        """Returns the step of the row, and whether the call ends it."""
        row, ends = self.next if step is None else step, step is None if commit is None else commit
        if row >= self.next:
            self.next = row + ends
        return row, ends


def attach(module: ModuleType, patches: Patches) -> None:
    global _log_row
    kind = module.sdk.wandb_run.Run
    _log_row = kind.log
    patches.wrap(module, "init", _init)
    patches.wrap(kind, "log", _log)
    patches.wrap(kind, "finish", _finish)
    patches.wrap(module.sdk.wandb_config.Config, "_sanitize", _configure)


# ---- runs


def _init(plain: Callable[..., Any], *arguments: Any, **named: Any) -> Any:
    asked, choice, added = _find(plain, arguments, named) or (None, runs.Choice(), {})
    run = runs.reopened(NAME, choice, lambda: plain(*arguments, **{**named, **added})) if added else None
    if run is None:
        run, added = plain(*arguments, **named), {}
    if asked:
        _opened(run, asked, choice, bool(added))
    return run


@tolerated(CONTINUE)
def _find(init: Any, arguments: Sequence[Any], named: Mapping[str, Any]) -> tuple[runs.Request, runs.Choice, dict[str, Any]] | None:
    """Also returns further arguments for the call."""
    given = {**dict(zip(inspect.signature(init).parameters, arguments)), **named}

    def option(name: str, setting: str) -> Any:
        settings = given.get("settings")
        of_settings = settings.get(setting) if isinstance(settings, Mapping) else getattr(settings, setting, None)
        return given.get(name) or of_settings or os.environ.get(f"WANDB_{setting.upper()}")

    if not process.attempt() or option("resume_from", "resume_from") or option("fork_from", "fork_from"):
        return None
    config = given.get("config")
    asked = runs.request([given.get(name) for name in NAMES], getattr(config, "__dict__", None) or config, option("id", "run_id") or "")
    choice, resume = _runs.find(asked), option("resume", "resume")
    if asked.place and choice.place != asked.place:
        return asked, runs.Choice(reason="the script gives it another id" if choice.place else ""), {}
    if choice.place and resume == "never":
        return asked, runs.Choice(reason='the script sets resume="never"'), {}
    added = {"id": choice.place} if choice.place and not asked.place else {}
    return asked, choice, {**added, "resume": "allow"} if choice.place and not resume else added


@tolerated(CONTINUE)
def _opened(run: Any, asked: runs.Request, choice: runs.Choice, is_continued: bool) -> None:
    former = _rows.get(run.id)
    if run.disabled or run.settings.mode == "shared" or (former and former.run() is run):
        return
    files = _runs.opened(asked, choice, run.id, run.settings.sync_file if run.offline else "")
    rows = _rows[run.id] = Rows(run)
    if is_continued:
        _continued_configs.append(weakref.ref(run.config))
    journal, is_first = _journals.of(run.id)
    if journal and is_first and (journal.earlier or not journal.is_new_process):
        _log_lost(run, rows, journal, wandb_files.last_step(files) if run.offline else rows.next - 1)


def _log_lost(run: Any, rows: Rows, journal: Journal, held: int | None) -> None:
    """Logs the rows that a killed process had not written or sent yet.

    held: W&B's own step of the newest row that W&B has"""
    if held is None:
        say(f"the last rows before the failure may be missing in {NAME}, because this host lacks the earlier offline files of {run.id}")
        held = max((row.mark[0] for row in journal.earlier), default=-1)
    rows.next, rows.is_behind = held + 1, bool(run.offline)
    journal.read_back(lambda row: row.mark[0] > held)
    lost = [row for row in journal.earlier if row.mark[0] > held]
    for row in lost:
        step, ends, timestamp = row.mark
        values = {key: value for key, value in row.values.items() if value is not None}
        _log_row(run, {"_timestamp": timestamp, **values}, step=step, commit=ends)
        rows.logs(step, ends)
        rows.is_behind = False
    keys = sorted({key for row in lost for key, value in row.values.items() if value is None})
    if keys:
        say(f"{NAME} has lost the last values of {', '.join(keys):.200} in the failure; Muster restores only numbers and text")


def _configure(plain: Callable[..., Any], config: Any, key: Any, val: Any, allow_val_change: Any = None) -> Any:
    """A resumed run has the configuration of the earlier process, and the script expects to set it as in a new run."""
    return plain(config, key, val, any(each() is config for each in _continued_configs) or allow_val_change)


def _finish(plain: Callable[..., Any], run: Any, *arguments: Any, **named: Any) -> Any:
    _closes(run)
    return plain(run, *arguments, **named)


@tolerated(CONTINUE)
def _closes(run: Any) -> None:
    if process.attempt():
        _runs.closed(run.id)
        _journals.close(run.id)


# ---- rows


def _log(plain: Callable[..., Any], run: Any, data: Any, step: Any = None, commit: Any = None, *more: Any, **named: Any) -> Any:
    is_repeated, step, commit = _judge(run, data, step, commit) or (False, step, commit)
    return None if is_repeated else plain(run, data, step, commit, *more, **named)


@tolerated(ONCE)
def _judge(run: Any, data: Any, step: Any, commit: Any) -> tuple[bool, Any, Any] | None:
    """Returns whether the row is a repetition, and its `step` and `commit`. Rows of one step share keys such as the epoch,
    so the majority of the keys decides."""
    rows = next((each for each in _rows.values() if each.run() is run), None)
    journal = _journals.of(run.id)[0] if rows and isinstance(data, Mapping) else None
    if not rows or not journal:
        return None
    values, given = plain_value(data), None if step is None else int(step)
    counts = {key: value for axis in AXES for key, value in values.items() if key.rpartition("/")[2] == axis}
    label = next((count for count in (given, *counts.values()) if isinstance(count, (int, float))), None)
    measured = {key: value for key, value in values.items() if key not in counts} or values
    repeated = journal.repeated(label, measured)
    if 2 * len(repeated) > len(measured):
        journal.keeps_first(values, repeated)
        return True, step, commit
    row, ends = rows.logs(given, commit)
    journal.record(label, values, [row, ends, time.time()])
    is_behind, rows.is_behind = rows.is_behind, False
    return (False, row, ends) if is_behind else (False, step, commit)
