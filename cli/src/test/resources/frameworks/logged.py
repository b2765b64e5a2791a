"""Reads what TensorBoard, MLflow and offline Weights & Biases have below the working directory: for each run, its points."""

from __future__ import annotations

import json
import struct
from collections.abc import Iterator
from pathlib import Path
from typing import Any

# No logger contacts a server.
OFFLINE = {
    "WANDB_MODE": "offline",
    "WANDB_ERROR_REPORTING": "false",
    "WANDB_X_DISABLE_STATS": "true",
    "WANDB_X_DISABLE_META": "true",
    "WANDB_X_DISABLE_MACHINE_INFO": "true",
    **dict.fromkeys(("WANDB_CONFIG_DIR", "WANDB_CACHE_DIR", "WANDB_DATA_DIR"), "wandb-home"),
    "MLFLOW_TRACKING_URI": "./mlruns",
    "MLFLOW_ALLOW_FILE_STORE": "true",
    "MLFLOW_DISABLE_TELEMETRY": "true",
    "DO_NOT_TRACK": "true",
}


def in_tensorboard(tag: str) -> list[list[tuple[int, float]]]:
    from tensorboard.backend.event_processing.event_accumulator import EventAccumulator

    boards = [EventAccumulator(folder, {"scalars": 0}).Reload() for folder in sorted({str(file.parent) for file in Path().rglob("*tfevents*")})]
    return [[(each.step, round(each.value, 5)) for each in board.Scalars(tag)] for board in boards if tag in board.Tags()["scalars"]]


def in_mlflow(key: str) -> list[tuple[str, list[tuple[int, float]]]]:
    """Also returns the status of each run."""
    import mlflow

    client = mlflow.MlflowClient()
    runs = client.search_runs([each.experiment_id for each in client.search_experiments()], order_by=["start_time"])
    histories = [(run.info.status, client.get_metric_history(run.info.run_id, key)) for run in runs]
    return [(status, sorted((each.step, round(each.value, 5)) for each in history)) for status, history in histories]


def in_wandb(key: str) -> list[list[tuple[int, float]]]:
    """Returns the points by W&B's own steps."""
    runs: dict[str, list[tuple[int, float]]] = {}
    for file in sorted(Path().glob("wandb/offline-run-*/run-*.wandb"), key=lambda file: file.stat().st_mtime_ns):
        runs.setdefault(file.name, []).extend((row["_step"], round(row[key], 5)) for row in _rows(file.read_bytes()) if key in row)
    return list(runs.values())


def _rows(data: bytes) -> Iterator[dict[str, Any]]:
    from wandb.proto.wandb_internal_pb2 import Record

    at, whole = 7, b""
    while at + 7 <= len(data):
        size, kind = struct.unpack_from("<HB", data, at + 4)
        whole, at = whole + data[at + 7 : at + 7 + size], at + 7 + size
        if kind in (1, 4) and at <= len(data):
            yield {each.key or ".".join(each.nested_key): json.loads(each.value_json) for each in Record.FromString(whole).history.item}
            whole = b""
        at += -at % 32768 if -at % 32768 < 7 else 0
