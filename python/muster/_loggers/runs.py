"""Finds the logger's run that a call continues, although the script asks for a new one."""

from __future__ import annotations

import atexit
import hashlib
import hmac
import json
import os
import re
import socket
import sys
import traceback
from collections.abc import Callable, Mapping, Sequence
from typing import Any, NamedTuple, TypeVar

from .._groups import signing
from .._recovery.rank import say
from . import process

T = TypeVar("T")

RUNS_MAX = 256  # the most runs that are remembered for one rank and library
PURPOSE = b"logger runs"
TIME = r"\d\d[-_:.h]?\d\d(?:[-_:.m]?\d\d(?:[._]\d{3,6})?)?"
# What differs between two starts of a script: a date with or without the time, a time, Unix time, and Lightning's next version.
DATED = re.compile(
    rf"(?<!\d)(?:(?:20\d\d[-_./]?[01]\d[-_./]?[0-3]\d|[A-Z][a-z]{{2}}\d\d(?=_\d\d-))(?:[-_T /]{{1,2}}{TIME})?"
    r"|[0-2]\d[-:][0-5]\d[-:][0-5]\d|[12]\d{9}(?:\.\d+|\d{3})?|(?<=/version_)\d+)(?!\d)"
)


class Request(NamedTuple):
    """A call that opens a run.

    name: a digest of what the script calls the run, without dates
    detail: a digest of what else may tell the run from other runs, such as its configuration; empty if there is nothing
    place: the folder or id that the script asks for, if any
    """

    name: str
    detail: str
    place: str = ""


class Known(NamedTuple):
    """A run that a process of this rank has opened.

    has_ended: the script has closed it without an error and has continued, perhaps to another training
    files: the files that the run's processes have written
    """

    name: str
    detail: str
    place: str
    attempt: str
    has_ended: bool = False
    files: Sequence[str] = ()


class Choice(NamedTuple):
    """place: empty for a new run; reason: why the run is new, if there was a run to continue"""

    place: str = ""
    reason: str = ""


def request(names: Sequence[Any], detail: Any = None, place: str = "") -> Request:
    output = _output_of_trainer()
    name = undated(" ".join(map(str, [*names, output])))
    settings = sorted(map(str, detail.items())) if isinstance(detail, Mapping) else detail
    return Request(_digest(name), _digest(f"{settings} {output}") if settings or output else "", place)


def undated(name: str) -> str:
    return re.sub(rf"\*_{re.escape(socket.gethostname())}", "*", DATED.sub("*", name))


def _digest(text: str) -> str:
    return hashlib.sha256(ascii(text).encode()).hexdigest()[:16]


def _output_of_trainer() -> str:
    """Returns Trainer's output folder if a callback of Trainer makes the call. Folds and seeds often differ in nothing else."""
    for frame, _ in traceback.walk_stack(sys._getframe()):
        if str(frame.f_globals.get("__name__")).startswith("transformers.") and hasattr(frame.f_locals.get("args"), "output_dir"):
            return os.path.abspath(frame.f_locals["args"].output_dir or "")
    return ""


def _is_in_elastic_function() -> bool:
    frames = (frame for frame, _ in traceback.walk_stack(sys._getframe()))
    return any((frame.f_globals.get("__name__"), frame.f_code.co_name) == ("muster.elastic", "elastic") for frame in frames)


def choose(earlier: Sequence[Known], asked: Request) -> Choice:
    """Pure. A restarted script may skip the trainings that it has finished, so the order of its calls proves nothing. Where
    the call may belong to another training, a second run does less harm than two trainings in one."""
    if any(each.place == asked.place for each in earlier):
        return Choice(asked.place)
    alike = [each for each in earlier if each.name == asked.name]
    same = [each for each in alike if asked.detail and each.detail == asked.detail]
    if len(same) == 1 or (len(alike) == 1 and not alike[0].has_ended):
        return Choice((same or alike)[0].place)
    if len(alike) == 1:
        return Choice(reason=f"the script had already closed {alike[0].place}")
    return Choice(reason=f"{len(alike)} earlier runs look like it; give each training's run a name of its own" if alike else "")


def reopened(library: str, choice: Choice, call: Callable[[], T]) -> T | None:
    """Makes the call with Muster's arguments. Returns None if it fails, so that the script's own call can follow."""
    try:
        return call()
    except Exception as error:  # noqa: BLE001 (each library has errors of its own)
        say(f"{library} cannot continue the run {choice.place}, so the script's call is made unchanged: {error!r:.300}")
        return None


class Runs:
    """The logger runs of one library, in a process that has a rank."""

    def __init__(self, library: str) -> None:
        self._library = library
        self._own: dict[str, bool] = {}  # whether each run of this process has ended
        self._ended_last: list[str] = []  # the runs that have ended since a run was last opened
        self._is_exiting = False

    def find(self, asked: Request) -> Choice:
        """Only a function of `muster.elastic` opens a run again in the same process."""
        known = self._read()
        if not known and process.may_lack_files():
            return Choice(reason="this host has no record of an earlier one; to keep one run, put --checkpoints in a shared folder")
        is_again = _is_in_elastic_function()
        taken = {place for place, has_ended in self._own.items() if has_ended or not is_again}
        return choose([each for each in known if each.attempt != process.attempt() and each.place not in taken], asked)

    def opened(self, asked: Request, choice: Choice, place: str, file: str = "") -> Sequence[str]:
        """Returns the files that the run has had so far. A run that could not be continued is forgotten."""
        known = self._read()
        files = next((each.files for each in known if each.place == place), ())
        if place == choice.place != asked.place:
            say(f"{self._library} continues the run {place}")
        elif choice.reason and all(each.place != place for each in known):
            say(f"{self._library} logs to a new run, {place}, because {choice.reason}")
        new = Known(asked.name, asked.detail, place, process.attempt() or "", files=[*files, file] if file else files)
        self._write([*(each for each in known if each.place not in (place, choice.place)), new][-RUNS_MAX:])
        self._own[place], self._ended_last = False, []
        atexit.unregister(self._exits)
        atexit.register(self._exits)  # ahead of the library's own handler, which closes its runs
        return files

    def closed(self, place: str) -> None:
        if self._own.get(place) is False and not self._is_exiting and sys.exc_info()[1] is None:
            self._own[place] = True
            self._ended_last.append(place)
            self._mark([place], has_ended=True)

    def _exits(self) -> None:
        """A script that closes its run and exits has begun no other training. It may do so at each preemption."""
        self._is_exiting = True
        if self._ended_last and process.attempt() and not hasattr(sys, "last_value"):
            self._mark(self._ended_last, has_ended=False)

    def _mark(self, places: Sequence[str], has_ended: bool) -> None:
        try:
            self._write([each._replace(has_ended=has_ended) if each.place in places else each for each in self._read()])
        except OSError as problem:
            say(f"cannot note that a run of {self._library} has been closed, so a restart may not continue the right one: {problem}")

    def _read(self) -> list[Known]:
        """The file names folders to write to, so it is signed like the other files that a node takes from the storage."""
        try:
            mac, _, text = process.file(self._library).read_bytes().partition(b"\n")
        except FileNotFoundError:
            return []
        return [Known(*each) for each in json.loads(text)] if hmac.compare_digest(mac, _mac(text)) else []

    def _write(self, known: Sequence[Known]) -> None:
        path, text = process.file(self._library), json.dumps(known).encode()
        process.make_folder(path.parent)
        draft = path.with_suffix(".new")
        draft.write_bytes(_mac(text) + b"\n" + text)
        draft.replace(path)


def _mac(text: bytes) -> bytes:
    return signing.mac(PURPOSE, text).hex().encode()
