"""Notes about the script for later starts of the run."""

from __future__ import annotations

import base64
import concurrent.futures
import contextlib
import hmac
import os
from pathlib import Path
from typing import Any

from .._agent import script
from .._agent.agent import Agent
from .._groups import signing
from . import rank

ANSWER_SECONDS = 60.0

_managed: Any = None  # the `Agent`


class RunNote:
    """A file in the run folder. A named run has a signed copy beside its checkpoints, since a requeue may move the run to other hosts."""

    def __init__(self, path: Path) -> None:
        self._path = path

    def write(self, content: bytes, stores: bool = True) -> None:
        """stores: false where another rank stores the same content"""
        draft = self._path.with_name(f"{self._path.name}.{os.getpid()}")
        with contextlib.suppress(OSError):
            self._path.parent.mkdir(exist_ok=True)
            draft.write_bytes(content)
            draft.replace(self._path)
        if stores:
            self.store(content)

    def store(self, content: bytes) -> None:
        """Writes only the copy beside the checkpoints."""
        self._ask("write", text=base64.b64encode(self._mac(content) + content).decode())

    def read(self, fetches: bool = True) -> bytes | None:
        """fetches: false where another rank looks at the storage"""
        with contextlib.suppress(OSError):
            return self._path.read_bytes()
        content = self.fetch() if fetches else None
        if content is not None:
            self.write(content, stores=False)
        return content

    def fetch(self) -> bytes | None:
        """Reads only the copy beside the checkpoints."""
        text = self._ask("read")
        if text is None:
            return None
        with contextlib.suppress(ValueError):
            signed = base64.b64decode(text)
            mac, content = signed[: signing.MAC_BYTES], signed[signing.MAC_BYTES :]
            if hmac.compare_digest(mac, self._mac(content)):
                return content
        rank.say(f"the note {self._path.name} beside the checkpoints is ignored, because it is not signed with this run's token")
        return None

    def _mac(self, content: bytes) -> bytes:
        return signing.mac(f"note {self._path.name}".encode(), content)

    def _ask(self, verb: str, **fields: str) -> str | None:
        if not _setting("stores-notes"):
            return None
        agent = _agent()
        if isinstance(agent, script.Script):
            agent.read_in_background()
        try:
            answer = agent.requests.send("note", name=self._path.name, **fields).result(ANSWER_SECONDS)
        except (OSError, concurrent.futures.TimeoutError) as error:
            answer = {"problem": repr(error)}
        if answer.get("problem"):
            rank.say(
                f"cannot {verb} the note {self._path.name} beside the checkpoints: {answer['problem']}; if the script has several"
                " trainings, check which one resumes on a host without the run folder"
            )
        text: str | None = answer.get("text")
        return text


def tell(kind: str, /, **fields: Any) -> None:
    """Sends a message about this rank's group, and returns when the agent has read it, so that the rank may exit."""
    agent = _agent() or script.connected()
    if isinstance(agent, script.Script):
        agent.read_in_background()
    with contextlib.suppress(OSError):
        agent.link.send(kind, generation=agent.page.generation() if agent is _managed else agent.generation, **fields)
    agent.requests.flush()


def outlives_hosts() -> bool:
    """Whether this is a named run. All ranks of an unmanaged command get the same answer."""
    if "MUSTER_SOCKET" in os.environ and not _managed:
        script.connected()
    return bool(_setting("stores-notes"))


def starting_folder() -> str:
    """The working folder with which the ranks of this node begin."""
    return _setting("working-folder") or os.getcwd()


def use(agent: Agent) -> None:
    """Sets the agent connection of a managed worker."""
    global _managed
    _managed = agent


def _agent() -> Any:
    """None in a process that has not connected."""
    return _managed or script._script


def _setting(name: str) -> str | None:
    agent = _agent()
    return (agent.welcome.get("checks") or {}).get(name) if agent else None
