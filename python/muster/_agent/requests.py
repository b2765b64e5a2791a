"""Requests to the agent whose answers are awaited later, or never."""

from __future__ import annotations

import collections
import concurrent.futures
import contextlib
import threading
from collections.abc import Callable
from concurrent.futures import Future
from typing import Any

from .link import Link
from .page import ControlPage

ANSWERS = {
    "prepare": "prepared",
    "reserve": "reserved",
    "filled": "kept",
    "persist": "persisted",
    "recall": "recalled",
    "findState": "stateFound",
    "note": "noted",
    "chooseResume": "resumeChosen",
}
FLUSH_SECONDS = 60.0
CLOSED = "the agent closed the connection before it replied; see agents/NODE.log in the run folder"


class Requests:
    """The agent answers the requests of one kind in their order. Thread-safe. A request needs the lease, since most requests
    make the agent save state.

    news: notified of each answer; the link's reader also notifies it of other messages that may end a wait
    """

    def __init__(self, link: Link, page: ControlPage) -> None:
        self._link, self._page = link, page
        self.news = threading.Condition()
        self._open: dict[str, collections.deque[Future[Any]]] = collections.defaultdict(collections.deque)
        self._is_closed = False

    def send(self, kind: str, **fields: Any) -> Future[Any]:
        self._page.require_lease()
        answer: Future[Any] = Future()
        with self.news:
            if self._is_closed:
                raise OSError(CLOSED)
            self._open[ANSWERS[kind]].append(answer)
        self._link.send(kind, **fields)
        return answer

    def flush(self) -> None:
        """Returns when the agent has read all earlier messages, so that they precede the exit of this process."""
        with contextlib.suppress(OSError, concurrent.futures.TimeoutError):
            self.send("note", name="").result(FLUSH_SECONDS)  # the agent refuses that name at once

    def wait_for(self, condition: Callable[[], bool], seconds: float | None = None) -> bool:
        with self.news:
            return self.news.wait_for(condition, seconds)

    def takes(self, message: dict[str, Any]) -> bool:
        """Whether the message has answered an open request."""
        with self.news:
            waiting = self._open.get(message["type"])
            if not waiting:
                return False
            waiting.popleft().set_result(message)
            self.news.notify_all()
            return True

    def close(self) -> None:
        with self.news:
            self._is_closed = True
            for waiting in self._open.values():
                while waiting:
                    waiting.pop().set_exception(OSError(CLOSED))
            self.news.notify_all()
