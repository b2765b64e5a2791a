"""A rank that is ended for a restart first finishes the files that Lightning writes after an error. Ranks are forks of this process."""

from __future__ import annotations

import contextlib
import os
import signal
import threading
from collections.abc import Callable
from pathlib import Path
from typing import Any
from unittest import mock

import lightning
import pytest
from muster._agent import signals
from muster._agent.fencing import FENCED
from muster._recovery import fallback, stop
from test_lightning import Job
from test_lightning_checkpoints import FROM_MEMORY, LOADERS, OWN_CHECKPOINT, Model, enter, folder  # noqa: F401  # a fixture

FILE = Path("report")


class LosesItsPeer(Model):
    def training_step(self, batch: Any) -> Any:
        raise RuntimeError("Connection reset by peer")


class Report(lightning.Callback):
    def __init__(self, meanwhile: Callable[[], object]) -> None:
        self._meanwhile = meanwhile

    def on_exception(self, *_: Any) -> None:
        with FILE.open("w") as file:
            self._meanwhile()
            file.write("whole")


def exit_of_survivor(level: str, meanwhile: Callable[[], object], after_fit: Callable[[], object] = str) -> int:
    """meanwhile: called while the file is open, and empty"""
    pid = os.fork()
    if not pid:
        try:
            job = Job(0, [(1, None)])
            job._export(1)
            os.environ.update(TORCHELASTIC_RUN_ID="run", MUSTER_RUN_ID="run", MUSTER_SOCKET=os.path.abspath("socket"), GROUP_RANK="0")
            with mock.patch.object(stop, "enter"):  # the rank holds back its signals as it does under an agent
                enter(level, job, 1, contextlib.ExitStack())
            trainer = lightning.Trainer(max_epochs=1, accelerator="cpu", devices=1, barebones=True, callbacks=[Report(meanwhile)])
            with pytest.raises(RuntimeError, match="reset by peer"):
                trainer.fit(LosesItsPeer(job), LOADERS["shuffled"]())
            after_fit()
        finally:
            os._exit(1)
    return os.waitstatus_to_exitcode(os.waitpid(pid, 0)[1])


@pytest.mark.parametrize("level", [FROM_MEMORY, OWN_CHECKPOINT])
def test_sigterm_ends_the_rank_once_its_file_is_whole(level: str) -> None:
    assert exit_of_survivor(level, lambda: signal.raise_signal(signal.SIGTERM)) == -signal.SIGTERM
    assert FILE.read_text() == "whole"


def test_sigterm_after_the_clean_up_ends_the_rank_at_once() -> None:
    assert exit_of_survivor(FROM_MEMORY, str, lambda: signal.raise_signal(signal.SIGTERM)) == -signal.SIGTERM


@pytest.mark.parametrize(
    ("end", "code"),
    [(lambda: stop._stop._exit(), 128 + signal.SIGTERM), (lambda: fallback.retire("its group has ended"), FENCED)],
    ids=["unmanaged", "managed"],
)
def test_another_thread_ends_the_rank_once_its_file_is_whole(end: Callable[[], object], code: int) -> None:
    thread = threading.Thread(target=end)

    def start() -> None:
        fallback._send = mock.Mock()
        thread.start()
        thread.join(0.5)  # returns only because the thread waits

    assert exit_of_survivor(FROM_MEMORY, start, thread.join) == code
    assert FILE.read_text() == "whole"


def test_a_clean_up_that_hangs_does_not_keep_a_managed_worker(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(signals, "CLEAN_UP_SECONDS", 0.01)
    monkeypatch.setattr(fallback, "_send", mock.Mock())
    thread = threading.Thread(target=fallback.retire, args=("its group has ended",))
    assert exit_of_survivor(FROM_MEMORY, lambda: (thread.start(), thread.join())) == FENCED
