"""Adds the arguments of `--resume-args` to a restarted script, with the newest whole checkpoint that every node can read.

This module runs before the script, so it must not import PyTorch. Files that existed when the run began belong to another run.
A node that was there at the time has a note of those files; a later node goes by the time at which the named run began.
"""

from __future__ import annotations

import atexit
import contextlib
import glob
import json
import os
import pickletools
import re
import shlex
import sys
import zipfile
from collections.abc import Callable
from typing import IO, Any

ARGUMENTS, PATTERN = "MUSTER_RESUME_ARGS", "MUSTER_RESUME_GLOB"  # as in the Java class JobFlags
OFFERS_MAX = 8  # of one node
WAIT_SECONDS = 1800.0  # for the ranks of other nodes, as in `init_process_group`
NEVER_RESTART = 93
ZIP, PICKLE = b"PK\x03\x04", b"\x80"
RANK, STEP = "{rank}", "{step}"
PLACEHOLDER = re.compile(r"\{(file|folder)\}|(?<![${])\{(step|rank)\}")  # as in the Java class ResumeArguments
SHARD = re.compile(r"(?i)rank[_=-]?\d+")
GLOB_PART = re.compile(r"(\{step\}|\{rank\}|\*\*/|\*+|\?|\[.[^]]*\]|/+)")


def begin(run_folder: str, is_first_of_node: bool, connect: Callable[[], Any], found: Callable[[], None], wanted: bool = True) -> None:
    """Ends the process if the ranks cannot agree, since they would otherwise train on from different states.

    connect: returns a `StoreConnection`, or None
    found: called when this process exits, if a restart would find a checkpoint
    wanted: False if Muster restores the script's state itself
    """
    template, pattern = os.environ.pop(ARGUMENTS), os.path.expanduser(os.environ.get(PATTERN, ""))
    try:
        words = shlex.split(template)
    except ValueError as problem:
        _fail(f"--resume-args cannot be split into words: {problem}: {template}", NEVER_RESTART)
    note = os.path.join(run_folder, "restart", "earlier-checkpoints.json")
    try:
        named = _read(os.path.join(run_folder, "restart", "named-run.json"))  # of the Java class NodeFolder
        is_first = os.environ["TORCHELASTIC_RESTART_COUNT"] == "0" and not (named and named["resumed"])
        if is_first and is_first_of_node and not os.path.exists(note):
            note_earlier(pattern, note)
        began_ns = named["beganEpochMillis"] * 1_000_000 if named else 0
        atexit.register(_look_at_exit, os.getcwd(), pattern, note, began_ns, found)
        # The nodes of a named run may have joined in different rounds, and then differ on whether this is its first start.
        if wanted and (named or not is_first):
            store = connect()
            if store or not is_first:
                choice = _agree(offers(pattern, note, began_ns) if is_first_of_node else None, store)
                if choice or not is_first:
                    _add(words, choice, pattern)
    except (OSError, ValueError) as problem:
        _fail(f"cannot choose the checkpoint for --resume-args, so this rank ends: {problem!r}", 1)


def _look_at_exit(folder: str, pattern: str, note: str, began_ns: int, found: Callable[[], None]) -> None:
    """folder: the working folder at the start, to which the pattern is relative"""
    with contextlib.suppress(OSError, ValueError):
        os.chdir(folder)
        if any(map(mark_of, _own_stamps(pattern, note, began_ns))):
            found()


def _read(path: str) -> Any:
    with contextlib.suppress(FileNotFoundError), open(path, encoding="utf-8") as file:
        return json.load(file)
    return None


def _add(words: list[str], choice: str, pattern: str) -> None:
    line = f"--resume-args adds nothing: this run has written no whole checkpoint that matches {pattern} on every node"
    if choice:
        file = _file_of(choice, int(os.environ["RANK"])) if RANK in pattern else choice
        added = filled(words, file, pattern)
        sys.argv += added
        line = f"the newest whole checkpoint is {choice}, so the script restarts with {shlex.join(added)} from --resume-args"
    if os.environ["RANK"] == "0":
        _say(line)


def filled(words: list[str], file: str, pattern: str) -> list[str]:
    """The words with their placeholders replaced."""
    values = {"file": file, "folder": os.path.dirname(file) or ".", "rank": os.environ["RANK"]}
    return [PLACEHOLDER.sub(lambda found: values.get(found[1] or found[2]) or _step_in(file, pattern), word) for word in words]


def _step_in(file: str, pattern: str) -> str:
    """Without `{step}` in the pattern, the number that is called a step, or else the only number that a wildcard matches."""
    parts = _parts(file, pattern)
    wild = [(parts[index - 1][1] if index else "", text) for index, (part, text) in enumerate(parts) if part[:1] in ("*", "?", "[")]
    varying = " ".join(re.sub(r".*[^A-Za-z_=-]", "", before) + text for before, text in wild)
    numbers = (
        [text for part, text in parts if part == STEP]
        or re.findall(r"(?i)(?:step|iter|iteration)s?[_=-]?(\d+)", varying)
        or re.findall(r"\d+", SHARD.sub("", varying))
    )
    if len(set(map(int, numbers))) != 1:
        _fail(f"--resume-args cannot tell the step in {file}; write {STEP} where it stands in --resume-glob {pattern}", NEVER_RESTART)
    return str(int(numbers[0]))


def _parts(file: str, pattern: str) -> list[tuple[str, str]]:
    """Each part of the pattern with the text of the path that it matches; empty if the path does not match."""
    parts = [part for part in GLOB_PART.split(pattern) if part]
    found = re.fullmatch("".join(f"({_expression(part)})" for part in parts), file)
    return list(zip(parts, found.groups())) if found else []


def _expression(part: str) -> str:
    """The glob has matched already, so this only has to find the bounds of the part."""
    if not GLOB_PART.fullmatch(part):
        return re.escape(part)
    return {"{": r"\d+", "/": "/+", "*": ".*?"}.get(part[0], ".")


def _file_of(name: str, rank: int) -> str:
    """Returns this rank's file in the set with that name. The ranks in file names may have leading zeros."""
    paths = [name.replace(RANK, str(rank).zfill(width)) for width in range(1, 10)]
    return next(filter(os.path.exists, paths), paths[0])


def note_earlier(pattern: str, note: str) -> None:
    os.makedirs(os.path.dirname(note), exist_ok=True)
    draft = f"{note}.{os.urandom(8).hex()}"
    with open(draft, "w", encoding="utf-8") as file:
        json.dump(_stamps(pattern), file)
    os.replace(draft, note)


def _stamps(pattern: str) -> dict[str, list[int]]:
    stamps = {}
    plain = pattern.replace(STEP, "[0-9]*").replace(RANK, "[0-9]*")
    for path in glob.glob(plain, recursive=True):
        if plain == pattern or _parts(path, pattern):
            with contextlib.suppress(FileNotFoundError):
                status = os.stat(path)
                stamps[path] = [status.st_mtime_ns, status.st_size]
    return stamps


def _own_stamps(pattern: str, note: str, began_ns: int) -> dict[str, list[int]]:
    earlier = _read(note)
    return {path: stamp for path, stamp in _stamps(pattern).items() if (stamp[0] >= began_ns if earlier is None else stamp != earlier.get(path))}


def offers(pattern: str, note: str, began_ns: int = 0) -> list[list[Any]]:
    """The name and the mark of this run's newest whole checkpoints, the newest first.

    began_ns: on a node without the note, older files are another run's"""
    stamps = _own_stamps(pattern, note, began_ns)
    saves: dict[str, list[str]] = {}
    for path in sorted(stamps, key=lambda path: (stamps[path][0], len(path), path), reverse=True):
        saves.setdefault(_name_of(path, pattern), []).append(path)
    offered: list[list[Any]] = []
    files_max = max(map(len, saves.values()), default=0)
    for name, paths in saves.items():
        offer = _offer_of_ranks(name, paths) if RANK in pattern else _offer(paths, files_max)
        if not isinstance(offer, str):
            offered += offer
        elif not offered:
            _say(offer)
        if len(offered) >= OFFERS_MAX:
            break
    return offered


def _name_of(path: str, pattern: str) -> str:
    """The path with a placeholder for the rank, which is the same for all files of one save."""
    if RANK in pattern:
        return "".join(RANK if part == RANK else text for part, text in _parts(path, pattern))
    return SHARD.sub(RANK, path)


def _offer(paths: list[str], files_max: int) -> list[list[Any]] | str:
    """The files of one save with their marks, or the reason why the save does not count.

    files_max: the number of files in the largest save, where the file names contain ranks"""
    if len(paths) < files_max:
        return f"{paths[0]} is not resumed from: its save has the files of {len(paths)} ranks, and another has {files_max}"
    offer = [[path, mark_of(path)] for path in paths]
    return next((_why_not(str(path)) for path, mark in offer if not mark), "") or offer


def _offer_of_ranks(name: str, paths: list[str]) -> list[list[Any]] | str:
    """A node answers for the files of its own ranks, which may be on its own disk."""
    first = int(os.environ["RANK"])
    for rank in range(first, min(first + int(os.environ["LOCAL_WORLD_SIZE"]), int(os.environ["WORLD_SIZE"]))):
        path = _file_of(name, rank)
        if path not in paths:
            return f"{name} is not resumed from: this run has written no such file for rank {rank}"
        if not mark_of(path):
            return _why_not(path)
    return [[name, 1]]


def _why_not(path: str) -> str:
    if os.path.isdir(path):
        return f"{path} is a folder: let --resume-glob match the file that is written last into it, and use {{folder}}"
    return f"{path} is not resumed from: it is torn, or no file of torch.save, safetensors, pickle or JSON"


def mark_of(path: str) -> int:
    """A number that tells the copies of different saves apart, as far as that is cheap. 0 unless the file is provably whole."""
    try:
        with open(path, "rb") as file:
            size, head = os.fstat(file.fileno()).st_size, file.read(9)
            file.seek(0)
            if head.startswith(ZIP):  # a zip file's directory is written last
                return 1 + sum(entry.CRC for entry in zipfile.ZipFile(file).infolist() if "/.data/" not in entry.filename)
            return size if _length(file, head) == size else 0
    except (OSError, ValueError, zipfile.BadZipFile):
        return 0


def _length(file: IO[bytes], head: bytes) -> int:
    """The length that the file should have according to its content."""
    if head[4:] == b"\0\0\0\0{":  # safetensors
        tensors = json.loads(file.read(int.from_bytes(file.read(8), "little")))
        return file.tell() + int(max((entry["data_offsets"][1] for name, entry in tensors.items() if name != "__metadata__"), default=0))
    if head.startswith(PICKLE):
        for _ in pickletools.genops(file):
            pass
    elif head.startswith((b"{", b"[")):
        json.load(file)
    return file.tell()


def _agree(own: list[list[Any]] | None, store: Any) -> str:
    """Rank 0 chooses the newest checkpoint that all nodes offer.

    own: this node's offers; None unless this is the first rank of its node"""
    if store is None:
        _fail("--resume-args needs the agent's store; run with --store agent", NEVER_RESTART)
    with contextlib.closing(store):
        if own is not None:
            store.set(f"resume/{os.environ['GROUP_RANK']}", json.dumps(own).encode())
        if os.environ["RANK"] == "0":
            nodes = [_awaited(store, f"resume/{node}") for node in range(int(os.environ["GROUP_WORLD_SIZE"]))]
            common = [offer[0] for offer in own or () if all(offer in node for node in nodes)]
            store.set("resume/choice", json.dumps(common[0] if common else "").encode())
        return str(_awaited(store, "resume/choice"))


def _awaited(store: Any, key: str) -> Any:
    value = store.get(key, WAIT_SECONDS)
    if not value:
        raise TimeoutError(f"another rank has not set {key}")
    return json.loads(value)


def _say(line: str) -> None:
    os.write(2, os.fsencode(f"muster: {line}\n"))


def _fail(line: str, code: int) -> None:
    _say(line)
    os._exit(code)  # Python would only print an exception of `sitecustomize`
