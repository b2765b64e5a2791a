"""A rank whose lease has run out, as after a freeze of its host: its training thread runs before anything has ended the process."""

from __future__ import annotations

import os
import struct
import time
import traceback
from collections.abc import Callable
from pathlib import Path
from unittest import mock

import muster
import pytest
import torch
from muster._agent import page, script
from muster._agent.fencing import FENCED
from muster._recovery import progress

LEASE_OFFSET = 64
HOUR_NS = 3600 * 10**9


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr(page, "KILL_SECONDS", 0)
    Path("page").write_bytes(struct.pack("<qi", page.MAGIC, page.VERSION).ljust(page.SIZE, b"\0"))
    Path("sent").touch()
    lease(HOUR_NS)


def lease(left_ns: int) -> None:
    with open("page", "r+b") as file:
        os.pwrite(file.fileno(), struct.pack("<q", time.monotonic_ns() + left_ns), LEASE_OFFSET)


def exit_code_of(work: Callable[[], object]) -> int:
    child = os.fork()
    if child == 0:
        try:
            torch.set_num_threads(1)
            work()
            os._exit(0)
        finally:
            traceback.print_exc()
            os._exit(1)
    return os.waitstatus_to_exitcode(os.waitpid(child, 0)[1])


def restarted_rank() -> script.Script:
    """Connects to a fake agent, which writes the kind of each message into the file `sent`."""

    def send(kind: str, **_: object) -> None:
        with open("sent", "a", encoding="utf-8") as file:
            print(kind, file=file)

    os.environ.update(RANK="0", WORLD_SIZE="1", MUSTER_GENERATION="1", MUSTER_SOCKET="", MUSTER_WORKER="n/0", MUSTER_TOKEN="")
    script.Link = lambda *_: mock.Mock(send=send, receive=lambda: {"controlPage": "page"})
    script._script = script.session = progress._progress = None
    return script.connected()


def test_a_rank_that_recovers_in_place_commits_no_step_after_its_lease() -> None:
    def train() -> None:
        agent = mock.MagicMock(folder=os.getcwd(), page=page.ControlPage("page"), **{"over.return_value": False})
        run = muster.Run({"rank": 0, "worldSize": 1, "localRank": 0, "generation": 1, "startStep": 0}, agent, mock.MagicMock())
        run.restore(model=torch.nn.Linear(2, 1))
        for step in run.steps(3):
            if step == 2:
                lease(-1)

    assert exit_code_of(train) == FENCED
    assert page.ControlPage("page").step() == 2


def test_a_restarted_rank_reports_no_step_after_its_lease_and_does_not_reach_the_save_that_follows() -> None:
    def train() -> None:
        restarted_rank()
        for step in (1, 2, 3):
            if step == 3:
                lease(-1)
            muster.step(step)
            Path("checkpoint").write_text(str(step))

    assert exit_code_of(train) == FENCED
    assert (page.ControlPage("page").step(), Path("checkpoint").read_text()) == (2, "2")


@pytest.mark.parametrize("kind", ["reserve", "filled", "persist", "note"])
def test_a_restarted_rank_has_nothing_saved_after_its_lease(kind: str) -> None:
    def save() -> None:
        requests = restarted_rank().requests
        requests.send(kind)
        lease(-1)
        requests.send(kind)

    assert exit_code_of(save) == FENCED
    assert Path("sent").read_text().split() == [kind]


def test_a_rank_continues_if_its_agent_renews_the_lease_instead_of_ending_it() -> None:
    def wait() -> None:
        lease(-1)
        with mock.patch.object(page, "KILL_SECONDS", 3600), mock.patch("time.sleep", side_effect=lambda _: lease(HOUR_NS)) as sleep:
            page.ControlPage("page").require_lease()
        assert sleep.call_count == 1

    assert exit_code_of(wait) == 0
