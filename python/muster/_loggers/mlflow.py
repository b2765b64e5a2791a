"""`MlflowClient`, through which `mlflow.start_run` and the frameworks log. MLflow can neither replace a metric nor change a
parameter, so the first value stays."""

from __future__ import annotations

import contextlib
import functools
import itertools
import os
import shutil
import sys
import threading
import time
from collections.abc import Callable, Sequence
from types import ModuleType
from typing import Any

from .._patching import LASTING, Patches
from .._recovery.rank import say, tolerated
from . import process, runs
from .journal import Journal, Journals, plain_value
from .repeats import Row

NAME = "MLflow"
CONTINUE, ONCE = "continue the run in MLflow", "keep each step once in MLflow"
RUN_NAME, PARENT = "mlflow.runName", "mlflow.parentRunId"  # tags
SYSTEM = "system/"  # metrics of MLflow's own thread, which counts by itself
FILE_STORE, RECORD = "mlflow.store.tracking.file_store", "meta.yaml"

_runs, _journals = runs.Runs(NAME), Journals(NAME)
_parameters: dict[str, dict[str, str]] = {}  # the parameters that each continued run had already
_log_batch: Callable[..., Any]


def attach(module: ModuleType, patches: Patches) -> None:
    global _log_batch
    client = module.MlflowClient
    _log_batch = client.log_batch
    patches.wrap(client, "__init__", _construct)
    patches.wrap(client, "create_run", _create)
    patches.wrap(client, "set_terminated", _terminate)
    patches.wrap(client, "log_batch", _batch)
    patches.wrap(client, "log_metric", _metric)
    patches.wrap(client, "log_param", _parameter)


# ---- the file store


def _construct(plain: Callable[..., None], *arguments: Any, **named: Any) -> None:
    """MLflow imports a store when a client first needs it."""
    plain(*arguments, **named)
    _follow_store(sys.modules.get(FILE_STORE))


@functools.lru_cache(maxsize=None)
def _follow_store(module: ModuleType | None) -> None:
    LASTING.wrap(module, "write_yaml", _write)


def _write(plain: Callable[..., Any], root: Any, file_name: Any, *arguments: Any, **named: Any) -> Any:
    """Replaces a run's record in one step. MLflow rewrites the record in place at each change of the status, and a process that ends
    meanwhile leaves an empty file, at which every search of the experiment fails."""
    if file_name == RECORD and named.get("overwrite") and process.attempt():  # a spare may create no file
        name = f".{os.getpid()}-{threading.get_native_id()}-{RECORD}"
        draft, record = os.path.join(root, name), os.path.join(root, RECORD)
        try:
            plain(root, name, *arguments, **named)
            shutil.copymode(record, draft)
            return os.replace(draft, record)
        except OSError:  # the folder or its file system may allow only a write in place
            with contextlib.suppress(OSError):
                os.unlink(draft)
    return plain(root, file_name, *arguments, **named)


# ---- runs


def _create(plain: Callable[..., Any], client: Any, *arguments: Any, **named: Any) -> Any:
    asked, choice = _find(client, *arguments, **named) or (None, runs.Choice())
    run = (choice.place and _reopen(client, choice.place)) or plain(client, *arguments, **named)
    if asked:
        _opened(client, run.info.run_id, asked, choice)
    return run


@tolerated(CONTINUE)
def _find(
    client: Any, experiment_id: Any, start_time: Any = None, tags: Any = None, run_name: Any = None
) -> tuple[runs.Request, runs.Choice] | None:
    if not process.attempt():
        return None
    tags = tags or {}
    own_tags = {name: value for name, value in tags.items() if not name.startswith("mlflow.")}
    asked = runs.request([experiment_id, run_name or tags.get(RUN_NAME), tags.get(PARENT)], own_tags)
    return asked, _runs.find(asked)


@tolerated(CONTINUE)
def _reopen(client: Any, run_id: str) -> Any:
    run = client.get_run(run_id)
    if run.info.lifecycle_stage != "active":
        say(f"{NAME} logs to a new run, because {run_id} has been deleted")
        return None
    _parameters[run_id] = dict(run.data.params)
    client.update_run(run_id, status="RUNNING")
    return client.get_run(run_id)


@tolerated(CONTINUE)
def _opened(client: Any, run_id: str, asked: runs.Request, choice: runs.Choice) -> None:
    _runs.opened(asked, choice, run_id)
    _journal(client, run_id)


def _terminate(plain: Callable[..., Any], client: Any, run_id: str, *arguments: Any, **named: Any) -> Any:
    _closes(run_id)
    return plain(client, run_id, *arguments, **named)


@tolerated(CONTINUE)
def _closes(run_id: str) -> None:
    if process.attempt():
        _runs.closed(run_id)
        _journals.close(run_id)


# ---- parameters and metrics


def _batch(
    plain: Callable[..., Any], client: Any, run_id: str, metrics: Any = (), params: Any = (), tags: Any = (), *more: Any, **named: Any
) -> Any:
    points = [(each.key, each.value, each.timestamp, each.step) for each in metrics]
    repeated = _repeated(client, run_id, points, more[0] if more else named.get("synchronous")) or set()
    new_metrics = [each for each in metrics if (each.key, each.step) not in repeated]
    new_params = [each for each in params if not _has_parameter(run_id, each.key, each.value)]
    if (metrics or params) and not (new_metrics or new_params or tags):
        return _done()
    return plain(client, run_id, new_metrics, new_params, tags, *more, **named)


def _metric(
    plain: Any, client: Any, run_id: str, key: str, value: Any, timestamp: Any = None, step: Any = None, *more: Any, **named: Any
) -> Any:
    timestamp = int(time.time() * 1000) if timestamp is None else timestamp
    if _repeated(client, run_id, [(key, value, timestamp, step or 0)], more[0] if more else named.get("synchronous")):
        return _done()
    return plain(client, run_id, key, value, timestamp, step, *more, **named)


def _parameter(plain: Callable[..., Any], client: Any, run_id: str, key: str, value: Any, *more: Any, **named: Any) -> Any:
    """Logs a repeated parameter with its first value, but returns what the script expects, also if that is a pending operation."""
    if _has_parameter(run_id, key, value) and str(value) != _parameters[run_id][key]:
        result = plain(client, run_id, key, _parameters[run_id][key], *more, **named)
        return value if isinstance(result, str) else result
    return plain(client, run_id, key, value, *more, **named)


def _has_parameter(run_id: str, key: str, value: Any) -> bool:
    first = _parameters.get(run_id, {}).get(key)
    if first is not None and runs.undated(first) != runs.undated(str(value)):
        say(f"{NAME} cannot change a parameter, so {key} stays {first:.100} although it is now {value!s:.100}")
    return first is not None


def _done() -> Any:
    """A script that logs asynchronously may wait for the result."""
    module = sys.modules.get("mlflow.utils.async_logging.run_operations")
    return module.RunOperations([]) if module else None


@tolerated(ONCE)
def _repeated(client: Any, run_id: str, points: Sequence[tuple[str, Any, int, int]], synchronous: bool | None) -> set[tuple[str, int]]:
    """Records the new points, and returns the key and the step of each repeated point."""
    points = [point for point in points if not point[0].startswith(SYSTEM)]
    journal = _journal(client, run_id) if points else None
    repeated: set[tuple[str, int]] = set()
    for (timestamp, step), group in itertools.groupby(points if journal else (), lambda point: point[2:]):
        assert journal
        values, label = {key: plain_value(value) for key, value, *_ in group}, int(step) or None
        rows = journal.repeated(label, values)
        journal.keeps_first(values, rows)
        repeated.update((key, step) for key in rows)
        if len(rows) < len(values):
            journal.record(label, {key: values[key] for key in values if key not in rows}, [int(timestamp), _is_queued(synchronous)])
    return repeated


def _is_queued(synchronous: bool | None) -> bool:
    setting = getattr(sys.modules["mlflow.environment_variables"], "MLFLOW_ENABLE_ASYNC_LOGGING", None)
    return bool(setting and setting.get()) if synchronous is None else not synchronous


def _journal(client: Any, run_id: str) -> Journal | None:
    journal, is_first = _journals.of(run_id)
    if journal and is_first and journal.is_new_process:
        _log_lost(client, run_id, journal)
    return journal


def _log_lost(client: Any, run_id: str, journal: Journal) -> None:
    """Logs the metrics that a killed process had queued or was sending. A run has each metric's latest point, by step and then by time."""
    if not journal.earlier:
        return
    latest = {each.key: (each.step, each.timestamp) for each in client.get_run(run_id).data.to_proto().metrics}
    metric = sys.modules["mlflow.entities"].Metric

    def lost_of(row: Row) -> list[Any]:
        step, timestamp = row.label or 0, row.mark[0]
        keys = [key for key, value in row.values.items() if value is not None and (key not in latest or (step, timestamp) > latest[key])]
        return [metric(key, row.values[key], timestamp, step) for key in keys]

    journal.read_back(lambda row: row.mark[1] and bool(lost_of(row)))
    last = {row.attempt: row for row in journal.earlier}
    rows = [row for row in journal.earlier if row.mark[1] or row is last[row.attempt]]
    lost = [each for row in rows for each in lost_of(row)]
    if lost:
        _log_batch(client, run_id, lost, **({"synchronous": True} if any(row.mark[1] for row in rows) else {}))
