"""Whether the job that is about to get a run's saved state is the job that has saved that state. Pure."""

from __future__ import annotations

import os
import re
from collections.abc import Collection, Mapping, Sequence
from typing import Any, NamedTuple

from .._before_script import muster_inputs

NAMES_SHOWN = 5
OF_ENDED = "the arguments, data or seed of a training that had ended (if this is the script's next training, begin a new run for it)"
SETTINGS_BYTES_MAX, PLAIN_BYTES_MAX = 1 << 20, 1 << 10
TEXT = re.compile(r"(?i)\.(json|ya?ml|toml|ini|cfg|conf|gin|py|txt|args)$")
SETTINGS = re.compile(r"(?i)conf|cfg|param|setting|\.(ya?ml|toml|ini|gin|args)$")
DATA = re.compile(r"(?i)data|train|val|test|corpus|sample|label|row|text|vocab|token|split|shard|list")


class Record(NamedTuple):
    """What the job was when its training began, or when the user last accepted a change. Fields are only added.

    files: digests by name
    built: for each object that the script builds before it trains, by its name in plain words: a digest of the conditions under
        which two starts build the same object, and the digests of its parts. Random objects are left out
    program: digest of the code, and of the environment variables that the code names
    time_ns: when the record was taken
    revision: the number of the newest reload
    had_flag: the newest start that has continued had `--accept-changes`
    refused: the `mark` of the newest refusal
    arguments: digest of the script's arguments, and of those environment variables
    code: digests of the script's source files, by name
    """

    files: Mapping[str, str]
    built: Mapping[str, Sequence[Any]]
    program: str
    time_ns: int = 0
    revision: int = 0
    had_flag: bool = False
    refused: str = ""
    arguments: str = ""
    code: Mapping[str, str] | None = None


class Start(NamedTuple):
    """What the ranks find now.

    found: by each rank that has looked, the digests of the record's files
    own: the names of the files that the run has written
    restored: the names in `built` of the objects that the script may have loaded from its own checkpoint
    settings: the names of the configuration files among the record's files
    is_users: a user has started the run, and neither a failure nor a scheduler's requeue
    may_be_next: the state's training has ended, and this one has other inputs
    """

    found: list[dict[str, str | None]]
    own: Collection[str]
    built: Mapping[str, Sequence[Any]]
    program: str
    restored: Collection[str] = ()
    revision: int = 0
    has_flag: bool = False
    arguments: str = ""
    code: Mapping[str, str] | None = None
    settings: Collection[str] = ()
    is_users: bool = False
    may_be_next: bool = False


class Verdict(NamedTuple):
    """changes: the files and objects that differ, in plain words
    mark: tells these changes from later ones
    edits: the code that differs, which needs no consent
    is_edited: the code, its variables or its arguments differ"""

    changes: Sequence[str] = ()
    is_accepted: bool = False
    mark: str = ""
    edits: Sequence[str] = ()
    is_edited: bool = False


def judge(record: Record, start: Start) -> Verdict:
    """The user's own start consents to other settings, and a reload consents to any change. So does `--accept-changes`, unless it
    was left in the command line: then it covers only the changes that have been refused.

    After a training has ended, an edit does not explain other inputs, since the script may also have skipped that training."""
    files = [name for name in muster_inputs.changed(dict(record.files), start.found) if name not in start.own]
    edits = sorted(name for name, digest in (start.code or {}).items() if (record.code or {}).get(name, digest) != digest)
    is_edited = bool(edits) or record.arguments not in ("", start.arguments)
    data = [name for name in files if name not in start.settings]
    rebuilt = _rebuilt(record, start) if (is_edited or files or start.program != record.program) and not data else []
    is_unclear = start.may_be_next and (is_edited or bool(files)) and not start.has_flag and start.revision == record.revision
    changes = [*files, *rebuilt, *([OF_ENDED] if is_unclear else [])]
    if not changes:
        return Verdict(edits=edits, is_edited=is_edited)
    digests = sorted({f"{name} {each.get(name)}" for name in files for each in start.found if each.get(name)})
    mark = muster_inputs.digest_of(repr(digests or [start.built[name] for name in rebuilt]).encode(errors="replace"))
    has_consent = start.revision != record.revision or (start.has_flag and (not record.had_flag or record.refused == mark))
    return Verdict(changes, has_consent or (start.is_users and not (data or rebuilt or is_unclear)), mark, edits, is_edited)


def is_setting(name: str, size: int) -> bool:
    """Returns whether a file configures the job, and is no data. A file with one number needs no telling name."""
    base = os.path.basename(name)
    if size > SETTINGS_BYTES_MAX or not TEXT.search(base):
        return False
    return bool(SETTINGS.search(name)) or (size <= PLAIN_BYTES_MAX and not DATA.search(name))


def _rebuilt(record: Record, start: Start) -> list[str]:
    """Digests of objects also differ by the clock, by the order of a set, or by a processor's rounding. They are evidence only if an
    edit explains them, and if a part was replaced rather than added or removed."""
    pairs = {name: (record.built[name], now) for name, now in start.built.items() if name in record.built and name not in start.restored}
    return [name for name, (then, now) in pairs.items() if then[0] == now[0] and set(then[1]) - set(now[1]) and set(now[1]) - set(then[1])]


def agreed(built: Sequence[Mapping[str, Sequence[Any]]]) -> dict[str, Sequence[Any]]:
    """Returns the objects that all of these ranks have built alike. Any other object is random, or a rank's shard."""
    return {name: each for name, each in built[0].items() if all(other.get(name) == each for other in built)}


def in_words(changes: Sequence[str]) -> str:
    more = len(changes) - NAMES_SHOWN
    return ", ".join(changes[:NAMES_SHOWN]) + (f" and {more} more" if more > 0 else "")
