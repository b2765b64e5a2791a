"""Whether the job that is about to get a run's saved state is the one that has saved it. Pure."""

from __future__ import annotations

from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from .._before_script import muster_inputs

NAMES_SHOWN = 5


class Record(NamedTuple):
    """What the job was when its training began, or when the user last accepted a change. Fields are only added.

    files: digests by name
    built: by its name in plain words, something that the script builds before it trains: a digest of the conditions under which two
        starts build the same, and the digests of its parts. It lacks what is left to chance
    program: digest of the code, and of the environment variables that the code names
    time_ns: when the record was taken
    revision: the number of the newest reload
    had_flag: the newest start that has continued had `--accept-changes`
    refused: the `mark` of the newest refusal
    """

    files: Mapping[str, str]
    built: Mapping[str, Sequence[Any]]
    program: str
    time_ns: int = 0
    revision: int = 0
    had_flag: bool = False
    refused: str = ""


class Start(NamedTuple):
    """What the ranks find now.

    found: by each rank that has looked, the digests of the record's files
    own: the names of those that the run has written
    restored: the names in `built` of what the script may have loaded from its own checkpoint
    """

    found: list[dict[str, str | None]]
    own: Collection[str]
    built: Mapping[str, Sequence[Any]]
    program: str
    restored: Collection[str] = ()
    revision: int = 0
    has_flag: bool = False


class Verdict(NamedTuple):
    """changes: in plain words; the job is the same if there are none
    mark: tells these changes from later ones"""

    changes: Sequence[str] = ()
    is_accepted: bool = False
    mark: str = ""


def judge(record: Record, start: Start) -> Verdict:
    """A reload is the user's consent. So is the flag, unless it was left in the line: then it covers only what has been refused."""
    files = [name for name in muster_inputs.changed(dict(record.files), start.found) if name not in start.own]
    changes = files or _rebuilt(record, start)
    if not changes:
        return Verdict()
    digests = sorted({f"{name} {each.get(name)}" for name in files for each in start.found if each.get(name)})
    mark = muster_inputs.digest_of(repr(digests or [start.built[name] for name in changes]).encode(errors="replace"))
    is_accepted = start.revision != record.revision or (start.has_flag and (not record.had_flag or record.refused == mark))
    return Verdict(changes, is_accepted, mark)


def _rebuilt(record: Record, start: Start) -> list[str]:
    """Digests of objects also differ by the clock, by the order of a set, or by a processor's rounding. They are evidence only if an
    edit explains them, and if a part was replaced rather than added or removed."""
    if start.program == record.program:
        return []
    pairs = {name: (record.built[name], now) for name, now in start.built.items() if name in record.built and name not in start.restored}
    return [name for name, (then, now) in pairs.items() if then[0] == now[0] and set(then[1]) - set(now[1]) and set(now[1]) - set(then[1])]


def agreed(built: Sequence[Mapping[str, Sequence[Any]]]) -> dict[str, Sequence[Any]]:
    """What all of these ranks have built alike. The rest is random, or a rank's shard."""
    return {name: each for name, each in built[0].items() if all(other.get(name) == each for other in built)}


def in_words(changes: Sequence[str]) -> str:
    more = len(changes) - NAMES_SHOWN
    return ", ".join(changes[:NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")
