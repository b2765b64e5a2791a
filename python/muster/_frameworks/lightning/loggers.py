"""Keeps one version folder for a run, in which each value is logged once.

A marker file in the folder names the run, so that any later rank 0 finds it. The record of rank 0 holds the lengths of the
logs, and a recovery cuts off the later entries, because those steps are computed and logged again.
"""

from __future__ import annotations

import contextlib
import csv
import glob
import os
from collections.abc import Callable
from pathlib import Path
from typing import Any

from ..._groups.spread import gather
from ..._loggers.process import STORAGE_VARIABLE
from ..._patching import LASTING, Patches
from ...run import Run
from .package import Package

MARKER = ".muster-run"


def _run_id() -> str:
    return os.environ["MUSTER_RUN_ID"]


def _is_marked(folder: str) -> bool:
    try:
        return Path(folder, MARKER).read_text(encoding="utf-8") == _run_id()
    except OSError:
        return False


def _mark(folder: str) -> None:
    if not _is_marked(folder):
        Path(folder, MARKER).write_text(_run_id(), encoding="utf-8")


def _marked_version(logger: Any) -> int | None:
    root = os.path.expanduser(os.path.expandvars(logger.root_dir))
    folders = glob.glob(os.path.join(glob.escape(root), "version_*"))
    own = [folder.rpartition("_")[2] for folder in folders if _is_marked(os.path.join(folder, getattr(logger, "sub_dir", None) or ""))]
    return max((int(number) for number in own if number.isdigit()), default=None)


def find_own_folders(package: Package, continues: Callable[[], bool]) -> None:
    """Lets the loggers of a new process continue in the folder of this run.

    continues: whether another process of the run may have logged what this process is about to log"""
    for logger in (package.root.loggers.TensorBoardLogger, package.root.loggers.CSVLogger):

        @LASTING.around(logger, "_get_next_version")
        def next_version(plain: Callable[[Any], int], self: Any) -> int:
            marked = _marked_version(self) if continues() else None
            return plain(self) if marked is None else marked

    @LASTING.around(package.part("loggers.csv_logs").ExperimentWriter, "_check_log_dir_exists")
    def continue_earlier(delete_earlier: Callable[[Any], None], self: Any) -> None:
        if not continues() or not _is_marked(self.log_dir):
            delete_earlier(self)
        else:
            self.metrics_keys = next(iter(_rows(self.metrics_file_path)), [])


def name_event_files(package: Package) -> None:
    """Appends the run's id to the names of event files, for recovery in place."""

    @LASTING.around(package.part("trainer.connectors.logger_connector.logger_connector")._LoggerConnector, "configure_logger")
    def add_suffix(configure: Callable[[Any, Any], None], self: Any, logger: Any) -> None:
        """A new rank 0 repeats what the script logs before `fit`, and `Logs` has to recognize those files too."""
        configure(self, logger)
        for each in self.trainer.loggers:
            if isinstance(each, package.root.loggers.TensorBoardLogger):
                suffix = each._kwargs.get("filename_suffix", "")
                each._kwargs["filename_suffix"] = suffix if suffix.endswith(f".{_run_id()}") else f"{suffix}.{_run_id()}"


def _rows(path: str) -> list[list[str]]:
    if not os.path.exists(path):
        return []
    with open(path, newline="", encoding="utf-8") as file:
        return list(csv.reader(file))


class _Table:
    """The file of a CSVLogger, whose length is its number of rows: a new column rewrites all of them."""

    def __init__(self, logger: Any, patches: Patches) -> None:
        self._writer = logger.experiment
        self._writer.save()
        self._count = max(0, len(_rows(self._writer.metrics_file_path)) - 1)
        patches.wrap(self._writer, "log_metrics", self._log)

    def _log(self, plain: Callable[..., None], *arguments: Any, **named: Any) -> None:
        plain(*arguments, **named)
        self._writer.save()
        self._count += 1

    def length(self) -> int:
        return self._count

    def cut(self, length: int) -> None:
        path = self._writer.metrics_file_path
        rows = _rows(path)[: length + 1]
        self._count = max(0, len(rows) - 1)
        if rows:
            with open(f"{path}.new", "w", newline="", encoding="utf-8") as file:
                csv.writer(file).writerows(rows)
            os.replace(f"{path}.new", path)
            self._writer.metrics_keys = rows[0]


class _Events:
    """The event files of a TensorBoardLogger. This run's files end with the run's id, and no others are touched."""

    def __init__(self, logger: Any, patches: Patches) -> None:
        self._writer, self._folder = logger.experiment, logger.log_dir
        self._suffix = f".{_run_id()}"
        if not self._writer.filename_suffix.endswith(self._suffix):
            self._writer.close()  # the next event opens a new file
            self._writer.filename_suffix += self._suffix
        self._sizes: dict[str, int] | None = None
        self._sees_writes = hasattr(self._writer, "_get_file_writer")  # in PyTorch and tensorboardX; the patch only avoids listings
        if self._sees_writes:
            patches.wrap(self._writer, "_get_file_writer", self._writes)

    def _writes(self, plain: Callable[[], Any]) -> Any:
        self._sizes = None
        return plain()

    def length(self) -> dict[str, int]:
        if self._sizes is None or not self._sees_writes:
            self._writer.flush()
            self._sizes = {entry.name: entry.stat().st_size for entry in os.scandir(self._folder) if entry.name.endswith(self._suffix)}
        return self._sizes

    def cut(self, length: dict[str, int]) -> None:
        if self.length() == length:
            return
        self._writer.close()
        self._sizes = None
        for name, size in self.length().items():
            if name not in length:
                os.remove(os.path.join(self._folder, name))
            elif size > length[name]:
                os.truncate(os.path.join(self._folder, name), length[name])
        self._sizes = None


class Logs:
    """The loggers of a Trainer in one group. Called by all ranks, before anything asks for a version.

    entered: whether this process has been in a group before
    """

    def __init__(self, package: Package, trainer: Any, run: Run, patches: Patches, entered: bool) -> None:
        stock = package.root.loggers
        kinds = {stock.TensorBoardLogger: _Events, stock.CSVLogger: _Table}
        self._logs: dict[str, Any] = {}
        for index, logger in enumerate(trainer.loggers):
            kind = next((kind for base, kind in kinds.items() if isinstance(logger, base)), None)
            if kind:
                _agree_on_version(logger, entered)
            if kind and "://" not in logger.log_dir:
                if run.rank == 0:
                    self._logs[f"{type(logger).__name__}{index}"] = kind(logger, patches)
                    _mark(logger.log_dir)
            elif not entered and not run.step and not isinstance(logger, _needing_no_help(stock)):
                run.say(f"{type(logger).__name__} may get a step twice after a recovery, and start anew when rank 0 is replaced")

    def state(self) -> dict[str, Any]:
        return {"run": _run_id(), "lengths": {name: log.length() for name, log in self._logs.items()}}

    def is_own(self, state: dict[str, Any]) -> bool:
        """Whether the state is from this run, and not from another run whose checkpoint it continues."""
        return bool(state["run"] == _run_id())

    def load(self, state: dict[str, Any]) -> None:
        if self.is_own(state):
            for name in self._logs.keys() & state["lengths"].keys():
                self._logs[name].cut(state["lengths"][name])


class RestartedLogs:
    """The loggers of a Trainer that resumes from memory. Only a snapshot marks their folders, so a restart at step 0 gets new ones.
    `muster._loggers` handles the event files."""

    def __init__(self, package: Package, trainer: Any, patches: Patches) -> None:
        stock = package.root.loggers
        own = [each for each in trainer.loggers if isinstance(each, (stock.TensorBoardLogger, stock.CSVLogger)) and trainer.is_global_zero]
        self._folders = [each.log_dir for each in own if "://" not in each.log_dir]
        self._tables = {each.log_dir: _Table(each, patches) for each in own if isinstance(each, stock.CSVLogger) and each.log_dir in self._folders}

    def state(self) -> dict[str, int]:
        for folder in self._folders:
            with contextlib.suppress(OSError):  # a restart then logs into a new folder
                _mark(folder)
        return {folder: table.length() for folder, table in self._tables.items()}

    def load(self, state: dict[str, int]) -> None:
        for folder in filter(_is_marked, self._tables.keys() & state.keys()):
            self._tables[folder].cut(state[folder])


def _needing_no_help(stock: Any) -> tuple[type, ...]:
    """`muster._loggers` keeps one run in the libraries behind MLFlowLogger and WandbLogger."""
    return (stock.logger.DummyLogger, *((stock.MLFlowLogger, stock.WandbLogger) if STORAGE_VARIABLE in os.environ else ()))


def _agree_on_version(logger: Any, entered: bool) -> None:
    """A spare may have counted the folders before the marker was there, and other hosts may not see them."""
    offers = gather((entered, logger.version))
    version = next((version for survivor, version in offers if survivor), offers[0][1])
    if version != logger.version:
        logger._version, logger._experiment = version, None
