"""PyTorch's `SummaryWriter`. A redone value takes the place of the first value in its event file, so every reader sees it once."""

from __future__ import annotations

import os
import time
from collections.abc import Callable
from types import ModuleType
from typing import Any

from tensorboard.compat.proto.event_pb2 import Event

from .._patching import Patches
from .._recovery.rank import tolerated
from . import process, runs
from .event_files import EventFiles, Key, is_purge, key_of
from .journal import Journal, Journals

NAME = "TensorBoard"
ONCE = "keep each step once in TensorBoard"
DEFAULT = "runs/Jan01_00-00-00"  # stands for the folder that PyTorch names after the time and the host

_runs, _journals = runs.Runs(NAME), Journals(NAME)
_files: dict[str, EventFiles] = {}  # by folder, from the first repetition on
_hparams: list[Any] = []  # while `add_hparams` opens a run for them


def attach(module: ModuleType, patches: Patches) -> None:
    patches.wrap(module.SummaryWriter, "__init__", _open)
    patches.wrap(module.SummaryWriter, "close", _close)
    patches.wrap(module.SummaryWriter, "add_hparams", _add_hparams)
    patches.wrap(module.FileWriter, "add_event", _add)


def _open(plain: Callable[..., None], writer: Any, log_dir: Any = None, comment: str = "", *arguments: Any, **named: Any) -> None:
    asked, choice = _find(log_dir, comment) or (None, runs.Choice())
    is_moved = asked and choice.place not in ("", asked.place)

    def open_in(folder: Any) -> bool:
        plain(writer, folder, comment, *arguments, **named)
        return True

    if not (is_moved and runs.reopened(NAME, choice, lambda: open_in(choice.place))):
        open_in(log_dir)
    if asked:
        _opened(writer, asked, choice)


def _place(folder: Any) -> str:
    return str(folder) if "://" in str(folder) else os.path.abspath(folder)


@tolerated("continue the run in TensorBoard")
def _find(log_dir: Any, comment: str) -> tuple[runs.Request, runs.Choice] | None:
    if not process.attempt():
        return None
    place = _place(log_dir) if log_dir else ""
    asked = runs.request([place or _place(f"{DEFAULT} {comment}")], _hparams[-1] if _hparams else None, place)
    choice = _runs.find(asked)
    if choice.place not in ("", place) and place and "://" not in place:
        os.makedirs(place, exist_ok=True)  # the script may save other files there
    return asked, choice


@tolerated("continue the run in TensorBoard")
def _opened(writer: Any, asked: runs.Request, choice: runs.Choice) -> None:
    _runs.opened(asked, choice, _place(writer.log_dir))
    _journal(writer.file_writer)


def _add_hparams(plain: Callable[..., None], writer: Any, hparam_dict: Any, *arguments: Any, **named: Any) -> None:
    """The run of the hyperparameters is named after the time and closed at once, so only their values tell it from other runs."""
    _hparams.append(hparam_dict)
    try:
        plain(writer, hparam_dict, *arguments, **named)
    finally:
        _hparams.pop()


def _close(plain: Callable[..., None], writer: Any) -> None:
    _closes(writer)
    plain(writer)


@tolerated("continue the run in TensorBoard")
def _closes(writer: Any) -> None:
    if process.attempt():
        _runs.closed(_place(writer.log_dir))
        for folder in writer.all_writers or ():
            _journals.close(_place(folder))


def _add(plain: Callable[..., None], writer: Any, event: Any, step: Any = None, walltime: float | None = None) -> None:
    if step is not None:
        event.step = int(step)
    event.wall_time = time.time() if walltime is None else walltime
    if not _has_replaced(writer, event):
        plain(writer, event, step, event.wall_time)


@tolerated(ONCE)
def _has_replaced(writer: Any, event: Any) -> bool:
    """A repeated event gets the wall time of the first event, by which the journal finds it."""
    key, folder = key_of(event), _place(writer.get_logdir())
    if is_purge(event):
        _files.pop(folder, None)
    journal = _journal(writer) if key else None
    if not key or not journal:
        return False
    value = event.summary.value[0]
    values = {value.tag: value.simple_value if value.HasField("simple_value") else None}
    first = journal.repeated(event.step or None, values).get(value.tag)
    if not first:
        journal.record(event.step or None, values, event.wall_time)
        return False
    event.wall_time = first.mark
    return _read(writer, journal).replace(event)


def _journal(writer: Any) -> Journal | None:
    folder = _place(writer.get_logdir())
    journal, is_first = (None, False) if "://" in folder else _journals.of(folder)
    if journal and is_first:
        _files.pop(folder, None)
        if journal.is_new_process and journal.earlier:
            _write_lost(writer, journal)
    return journal


def _logged(journal: Journal) -> dict[Key, float | None]:
    """The newest events, the oldest first."""
    return {Key(tag, row.label or 0, row.mark): value for row in journal.earlier for tag, value in row.values.items()}


def _read(writer: Any, journal: Journal) -> EventFiles:
    folder = _place(writer.get_logdir())
    if folder not in _files:
        writer.flush()
        _files[folder] = EventFiles(folder, next(iter(_logged(journal)), None))
    return _files[folder]


def _write_lost(writer: Any, journal: Journal) -> None:
    """Writes the scalars that were still in the queue of a killed process."""
    files = _read(writer, journal)
    for key, value in _logged(journal).items():
        if value is not None and files.has_lost(key):
            event = Event(step=key.step, wall_time=key.wall_time)
            event.summary.value.add(tag=key.tag, simple_value=value)
            writer.event_writer.add_event(event)
            _files.pop(_place(writer.get_logdir()), None)
