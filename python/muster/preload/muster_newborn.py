"""Turns a fork of a parent into a process that looks as if Python had just been started for it."""

from __future__ import annotations

import os
import sys
import time

import muster_ending
import muster_learning
import muster_nvml
import muster_repairs
import muster_stack
from muster_frames import Link

ENVIRONMENT_START = 47  # in /proc/self/stat, after the name
MARK = b"MUSTER_LAUNCH="
ROOM = b"MUSTER_ROOM="
FRESH = (0x80000000, 623)  # first word and place of a generator that numpy has seeded from the system
CHOSEN_SEED_MAX = 1 << 32  # PyTorch draws greater seeds from the system
PATIENCE_SECONDS = 5.0
PRINTED_BYTES_MAX = 1 << 20


def adopt(agent: int) -> None:
    """Returns when the agent is the parent of this process, as it is of every rank."""
    end = time.monotonic() + PATIENCE_SECONDS
    while os.getppid() != agent:
        if time.monotonic() > end:
            raise OSError("the agent does not take this process over")
        time.sleep(0.0002)


def streams(opened: list[int], printed: list[bytes]) -> None:
    """Sets standard output and error, which begin with the output of the imports in the parent."""
    for number, (file, text) in enumerate(zip(opened, printed), start=1):
        os.dup2(file, number)
        os.close(file)
        if text:
            os.write(number, text)


def redirect(files: list[str]) -> None:
    """Standard output and error continue in these files, which begin with this process's output so far."""
    streams([_open_log(file) for file in files], printed_so_far())


def printed_so_far() -> list[bytes]:
    """The bytes that this process has printed to standard output and error."""
    return [_printed(stream) for stream in (1, 2)]


def _printed(stream: int) -> bytes:
    try:
        file = os.open(f"/proc/self/fd/{stream}", os.O_RDONLY | os.O_NONBLOCK)
    except OSError:
        return b""
    try:
        return os.read(file, PRINTED_BYTES_MAX) if os.path.isfile(f"/proc/self/fd/{stream}") else b""
    finally:
        os.close(file)


def _open_log(file: str) -> int:
    return os.open(file, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o666)


def imprint(mark: str, variables: dict[str, str]) -> None:
    """Writes the mark and the variables of this process where other processes read them: /proc/PID/environ shows the
    memory in which the parent got its environment."""
    with open("/proc/self/environ", "rb") as file:
        block = b"\0" + file.read()
    with open("/proc/self/stat", "rb") as file:
        start = int(file.read().rpartition(b")")[2].split()[ENVIRONMENT_START]) - 1
    new = os.fsencode(mark)
    at = block.index(b"\0" + MARK) + 1 + len(MARK)
    if block[at + len(new) : at + len(new) + 1] != b"\0":
        raise ValueError("marks differ in length")
    changes = [(at, new)]
    at = block.find(b"\0" + ROOM) + 1
    if at:
        room = block.index(b"\0", at) - at
        text = b"".join(os.fsencode(f"{name}={value}") + b"\0" for name, value in variables.items()) + ROOM
        if len(text) <= room:
            changes.append((at, text.ljust(room)))
    with open("/proc/self/mem", "r+b", buffering=0) as memory:
        for at, text in changes:
            memory.seek(start + at)
            memory.write(text)


def draw_anew() -> None:
    """Renews the seeds, keys and times that each interpreter gets as modules are loaded. `random` reseeds itself after a fork."""
    numbers = sys.modules.get("numpy.random.mtrand")
    if numbers:
        _, words, place, *_ = numbers.get_state()
        if (words[0], place) == FRESH:
            numbers.seed()
    torch = sys.modules.get("torch")
    if torch and torch.default_generator.initial_seed() > CHOSEN_SEED_MAX:
        torch.default_generator.seed()
    _reseed_sympy()
    _renew_template_folder()
    logging = sys.modules.get("logging")
    if logging:
        logging._startTime = time.time_ns() if isinstance(logging._startTime, int) else time.time()  # type: ignore[attr-defined]
    process = sys.modules.get("multiprocessing.process")
    if process:
        process.current_process().authkey = os.urandom(32)


def _reseed_sympy() -> None:
    generators = sys.modules.get("sympy.core.random")
    if generators:
        generators.seed()
    symbols = sys.modules.get("sympy.core.symbol")
    if symbols and hasattr(symbols.Dummy, "_prng"):
        symbols.Dummy._prng.seed()
        symbols.Dummy._base_dummy_index = symbols.Dummy._prng.randint(10**6, 9 * 10**6)


def _renew_template_folder() -> None:
    """Older PyTorch creates a temporary folder at import. The first rank to end would delete the folder for all ranks."""
    templates = getattr(sys.modules.get("torch.distributed.nn.jit.instantiator"), "__dict__", {})
    shared = templates.get("_TEMP_DIR")
    if shared:
        shared._finalizer.detach()
        own = type(shared)()
        templates.update(_TEMP_DIR=own, INSTANTIATED_TEMPLATE_DIR_PATH=own.name)
        sys.path[:] = [own.name if folder == shared.name else folder for folder in sys.path]


def begin(place: str, order: list[str], printed: list[bytes], changed: dict[str, str | None]) -> tuple[Link, dict[str, str]] | None:
    """Returns when the agent knows this process and lets it continue; otherwise the process ends.

    A spare gets its link to the agent, and the variables that it has been given.

    place: socket of the agent
    printed: the output of the imports, on both streams
    changed: variables that imports have set, or removed
    """
    mark, _, agent, learning, out, err, arguments, *words = order
    os.setsid()
    opened = [_open_log(file) for file in (out, err)]
    variables = dict(word.split("=", 1) for word in words[int(arguments) :])
    is_spare = bool(variables.pop("MUSTER_SPARE", ""))
    if int(arguments):
        sys.argv[1:] = words[: int(arguments)]
        if hasattr(sys, "orig_argv"):
            sys.orig_argv[len(sys.orig_argv) - int(arguments) :] = words[: int(arguments)]
    os.environ.update(variables)
    os.environ["MUSTER_LAUNCH"] = mark
    for name, value in changed.items():
        if value is None:
            os.environ.pop(name, None)
        else:
            os.environ[name] = value
    imprint(mark, {} if is_spare else variables)  # `ps e` shows one process for each rank
    draw_anew()
    muster_repairs.draw_again()
    muster_repairs.read_rank()
    muster_nvml.reopen()
    adopt(int(agent))
    link = Link(place)
    link.send("born", mark, str(os.getpid()))
    if link.receive() != ["go"]:
        os._exit(1)
    if not is_spare:
        link.close()
    streams(opened, printed)
    muster_ending.begin()
    muster_stack.begin()
    if learning:
        muster_learning.begin(learning)
    return (link, variables) if is_spare else None
