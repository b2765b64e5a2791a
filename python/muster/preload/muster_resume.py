"""Adds the arguments of `--resume-args` to a restarted script, with the newest whole checkpoint that every node can read.

It runs before the script, so it must not import PyTorch. Files that existed when the run began belong to another run.
"""

from __future__ import annotations

import contextlib
import glob
import json
import os
import pickletools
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


def begin(run_folder: str, is_first_of_node: bool, connect: Callable[[], Any], wanted: bool = True) -> None:
    """Ends the process if the ranks cannot agree, since they would otherwise train on from different states.

    connect: returns a `StoreConnection`, or None
    wanted: False if Muster restores the script's state itself
    """
    template, pattern = os.environ.pop(ARGUMENTS), os.path.expanduser(os.environ.get(PATTERN, ""))
    try:
        words = shlex.split(template)
    except ValueError as problem:
        _fail(f"--resume-args cannot be split into words: {problem}: {template}", NEVER_RESTART)
    note = os.path.join(run_folder, "restart", "earlier-checkpoints.json")
    try:
        if os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
            if is_first_of_node:
                note_earlier(pattern, note)
        elif wanted:
            _add(words, _agree(offers(pattern, note) if is_first_of_node else None, connect()), pattern)
    except (OSError, ValueError) as problem:
        _fail(f"cannot choose the checkpoint for --resume-args, so this rank ends: {problem!r}", 1)


def _add(words: list[str], file: str, pattern: str) -> None:
    line = f"--resume-args adds nothing: this run has written no whole checkpoint that matches {pattern} on every node"
    if file:
        added = [word.replace("{file}", file).replace("{folder}", os.path.dirname(file) or ".") for word in words]
        sys.argv += added
        line = f"the newest whole checkpoint is {file}, so the script restarts with {shlex.join(added)}"
    if os.environ["RANK"] == "0":
        _say(line)


def note_earlier(pattern: str, note: str) -> None:
    os.makedirs(os.path.dirname(note), exist_ok=True)
    draft = f"{note}.{os.urandom(8).hex()}"
    with open(draft, "w", encoding="utf-8") as file:
        json.dump(_stamps(pattern), file)
    os.replace(draft, note)


def _stamps(pattern: str) -> dict[str, list[int]]:
    stamps = {}
    for path in glob.glob(pattern, recursive=True):
        with contextlib.suppress(FileNotFoundError):
            status = os.stat(path)
            stamps[path] = [status.st_mtime_ns, status.st_size]
    return stamps


def offers(pattern: str, note: str) -> list[list[Any]]:
    """The path and the mark of this run's newest whole checkpoints, the newest first."""
    earlier = {}
    with contextlib.suppress(FileNotFoundError), open(note, encoding="utf-8") as file:  # a node that has joined later has none
        earlier = json.load(file)
    stamps = {path: stamp for path, stamp in _stamps(pattern).items() if stamp != earlier.get(path)}
    found: list[list[Any]] = []
    for path in sorted(stamps, key=lambda path: (stamps[path][0], len(path), path), reverse=True):
        mark = mark_of(path)
        if mark:
            found.append([path, mark])
        elif not found and os.path.isdir(path):
            _say(f"{path} is a folder: let --resume-glob match the file that is written last into it, and use {{folder}}")
        elif not found:
            _say(f"{path} is not resumed from: it is torn, or no file of torch.save, safetensors, pickle or JSON")
        if len(found) == OFFERS_MAX:
            break
    return found


def mark_of(path: str) -> int:
    """A number that tells the copies of different saves apart, as far as that is cheap. 0 unless the file is provably whole."""
    try:
        with open(path, "rb") as file:
            size, head = os.fstat(file.fileno()).st_size, file.read(9)
            file.seek(0)
            if head.startswith(ZIP):  # its directory is written last
                return 1 + sum(entry.CRC for entry in zipfile.ZipFile(file).infolist() if "/.data/" not in entry.filename)
            return size if _length(file, head) == size else 0
    except (OSError, ValueError, zipfile.BadZipFile):
        return 0


def _length(file: IO[bytes], head: bytes) -> int:
    """Where the content says that it ends."""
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
    """Rank 0 chooses among what all nodes offer."""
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
