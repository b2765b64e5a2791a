"""A fake of the agent's side of the conversation about snapshots."""

from __future__ import annotations

from collections.abc import Callable
from typing import Any

from muster._agent.requests import ANSWERS, Requests


def answer_at_once(agent: Any, **answers: Callable[[], dict[str, Any]]) -> None:
    """Gives a mock of the agent real `requests`. Its `link.send` still records each message.

    answers: by the kind of request; any other request is answered without a problem"""
    agent.requests = Requests(agent.link, agent.page)
    agent.over.return_value = agent.is_stopped.return_value = False

    def send(kind: str, **_: Any) -> None:
        if kind in ANSWERS:
            agent.requests.takes({"type": ANSWERS[kind], "problem": None, **answers.get(kind, dict)()})

    agent.link.send.side_effect = send


def sent(agent: Any, *kinds: str) -> list[dict[str, Any]]:
    """The fields of all messages of these kinds."""
    return [fields for (kind,), fields in agent.link.send.call_args_list if kind in kinds]
