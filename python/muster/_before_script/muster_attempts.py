"""The notes and files that the attempts of a run leave for each other. An attempt is one start of the script on all ranks.

A rank notes when a restart would have saved state to resume from, and its agent passes the note on to the master.

An attempt that begins again at step 0 would overwrite or delete the files of earlier attempts. The files cannot be moved away
in advance, because the script may resume from them. So each file is kept at the moment before the script destroys it, by a hard
link or a rename. This module runs before the script, and must not import PyTorch.
"""

from __future__ import annotations

import _thread
import os
import stat
import sys

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator, Mapping
    from types import ModuleType
    from typing import Any

    WhenImported = Callable[[str, Callable[[ModuleType], object]], None]

RESUMABLE = "resumable"  # as in the Java class ExitInspector
REHEARSAL = "MUSTER_REHEARSAL"  # as in the Java class Rehearsal
UNDECIDED, RESUMED, ANEW = "", "resumed", "anew"  # how an attempt has begun to train

SCRATCH = (".lock", ".pyc", "/__pycache__/", "/.cache/")  # parts of paths
CACHES = (
    *("XDG_CACHE_HOME", "HF_HOME", "HF_HUB_CACHE", "HF_DATASETS_CACHE", "HF_MODULES_CACHE"),
    *("TORCH_HOME", "TORCHINDUCTOR_CACHE_DIR", "TRITON_CACHE_DIR"),
)
NOT_SAVED = ("/dev/shm/", "/.muster", "/.saves-", "/torchinductor_", "/.triton/", "/wandb/")  # parts of paths of Muster and libraries
CHECKPOINT_WORDS = ("checkpoint", "ckpt")
NATIVE_SAVES = {"torch": "save", "safetensors.torch": "serialize_file", "pyarrow.parquet": "write_table"}  # by module

_keeper: Keeper | None = None


def is_scratch(path: str) -> bool:
    """Whether the path is a cache, a lock or a device, which processes share without harm."""
    caches = tuple(os.path.join(os.path.abspath(os.environ[name]), "") for name in CACHES if os.environ.get(name))
    is_device = path.startswith(("/dev/", "/proc/", "/sys/")) and not path.startswith("/dev/shm/")
    return is_device or (path + os.sep).startswith(caches) or any(part in path + os.sep for part in SCRATCH)


def note_resumable() -> None:
    """Notes that a restart would resume from saved state, so that an error of the script is worth a restart."""
    _note(RESUMABLE)


def note_training(generation: int, resumes: bool) -> None:
    """Notes how this attempt begins to train: after a step of an earlier attempt, or anew."""
    if resumes or generation > 1:  # the files that the first attempt replaces are not of this run
        _note(f"attempt-{generation}.outcome", RESUMED if resumes else ANEW)
    if resumes:
        note_resumable()


def begin(run_folder: str, generation: int, when_imported: WhenImported) -> None:
    """Keeps the files of earlier attempts from now on, if there are any. A process may call this in each of its generations."""
    global _keeper
    _note(f"attempt-{generation}")
    if _keeper:
        _keeper.generation = generation
    elif generation > 1 or _is_requeued(run_folder):
        _keeper = Keeper(run_folder, generation)
        _keeper.watch(when_imported)


def keeping_attempt(outcomes: Mapping[int, str], current: int) -> int | None:
    """Pure. Returns the attempt whose predecessors' files are to be kept, or None if the script may do as it likes.

    A script that resumes replaces its own checkpoints, as it would without a restart. It does not continue the work that an
    attempt before it has abandoned by beginning anew.

    outcomes: by generation
    """
    keeping = [each for each, outcome in outcomes.items() if outcome == ANEW or (each == current and outcome == UNDECIDED)]
    return max(keeping, default=None)


class Keeper:
    """Keeps a file that is older than an attempt which began anew, before this process truncates, replaces or deletes it."""

    def __init__(self, run_folder: str, generation: int) -> None:
        self.generation = generation
        self._run_folder, self._working = os.path.realpath(run_folder), os.getcwd()
        self._busy: set[int] = set()  # the threads that are keeping a file
        self._has_read_checkpoint = False

    def watch(self, when_imported: WhenImported) -> None:
        """An audit hook would be simpler, but Python calls one for each hash of a tensor."""

        def removes(path: Any, *, dir_fd: int | None = None) -> None:
            self.keep(path, dir_fd)

        def replaces(src: Any, dst: Any, *, src_dir_fd: int | None = None, dst_dir_fd: int | None = None) -> None:
            self.keep(dst, dst_dir_fd)

        def opens_descriptor(path: Any, flags: int, mode: int = 0, *, dir_fd: int | None = None) -> None:
            self.keep(path if flags & os.O_TRUNC else None, dir_fd, in_place=True)

        def follow_paths(module: ModuleType) -> None:
            precede(module.Path, "unlink", lambda path, *_, **__: removes(path))
            for name in ("rename", "replace"):
                precede(module.Path, name, lambda path, target: replaces(path, target))

        for name in ("remove", "unlink"):
            precede(os, name, removes)
        for name in ("rename", "replace"):
            precede(os, name, replaces)
        precede(os, "open", opens_descriptor)
        precede(os, "truncate", lambda path, length: self.keep(None if length else path, in_place=True))
        for module in ("builtins", "io"):
            precede(sys.modules[module], "open", self._opens)
        precede_native_saves(when_imported, lambda name: self.keep(name, in_place=True))
        if sys.version_info < (3, 11):  # its `pathlib` has its own references to the functions of `os`
            when_imported("pathlib", follow_paths)

    def _opens(self, file: Any, mode: str = "r", *_: Any, **__: Any) -> None:
        """Without PyTorch no hook sees training begin, and only the reading of a checkpoint shows that the script resumes."""
        if "w" in mode:
            self.keep(file, in_place=True)
        elif not (self._has_read_checkpoint or "torch" in sys.modules) and "r" in mode and _is_saved_checkpoint(file):
            self._has_read_checkpoint = True
            note_training(self.generation, resumes=True)

    def keep(self, name: Any, folder: int | None = None, in_place: bool = False) -> None:
        """Never raises an exception into the script.

        folder: the descriptor that the name is relative to
        in_place: the script is about to write into the file, and not only to remove its name
        """
        if not isinstance(name, (str, bytes, os.PathLike)) or _thread.get_ident() in self._busy:
            return
        self._busy.add(_thread.get_ident())
        try:
            path = resolved(os.fsdecode(name), folder, follows_link=in_place)
            attempt = self._attempt_that_keeps(path)
            if attempt is not None:
                self._keep(path, attempt, in_place)
        except (FileNotFoundError, NotADirectoryError, ValueError):
            pass  # there is no such file, or another rank has just kept it
        except OSError as problem:
            _say(f"cannot keep {os.fsdecode(name)} of the earlier attempt, which the script now overwrites or deletes: {problem}")
        finally:
            self._busy.discard(_thread.get_ident())

    def _attempt_that_keeps(self, path: str) -> int | None:
        if REHEARSAL in os.environ:  # `muster_undo` keeps the user's files, and the files of earlier attempts have no value
            return None
        if is_scratch(path) or path.startswith(self._run_folder + os.sep) or any(part in path for part in NOT_SAVED):
            return None
        status = os.lstat(path)
        if not stat.S_ISREG(status.st_mode) or not status.st_size or status.st_mtime_ns >= _began_ns(self.generation):
            return None
        attempt = keeping_attempt(_outcomes(), self.generation)
        return attempt if attempt is not None and status.st_mtime_ns < _began_ns(attempt) else None

    def _keep(self, path: str, attempt: int, in_place: bool) -> None:
        """Only the last resort copies the file."""
        relative = os.path.relpath(path, self._working if path.startswith(self._working + os.sep) else os.sep)
        places = [os.path.join(place, f"before-generation-{attempt}") for place in self._places(path)]
        for way, place in [*((way, place) for way in (_link, _move) for place in places), (_copy, places[0])]:
            try:
                target = os.path.join(place, relative)
                os.makedirs(os.path.dirname(target), exist_ok=True)
                way(path, _free_name(target, path), in_place)
            except OSError:
                if way is _copy or not os.path.lexists(path):
                    raise
            else:
                if _note(f"said-kept-{attempt}-{places.index(place)}"):
                    _say(f"the restarted script overwrites or deletes files of its earlier attempt, such as {relative}; they are kept in {place}")
                return

    def _places(self, path: str) -> Iterator[str]:
        """A file that is on another file system than the run folder is kept in the outermost writable folder of its file system."""
        device = os.lstat(path).st_dev
        outer = [folder for folder in parents(path) if os.stat(folder).st_dev == device and os.access(folder, os.W_OK)]
        if os.stat(self._run_folder).st_dev == device or not outer:
            yield os.path.join(self._run_folder, "kept")
        for folder in outer[-1:]:
            yield os.path.join(folder, f".muster-kept-{os.getuid()}", os.environ.get("MUSTER_RUN_ID", "run"))


def precede_native_saves(when_imported: WhenImported, before: Callable[[Any], None]) -> None:
    """Has `before` called with the target of each save that opens its file in native code."""

    def saves(*arguments: Any, f: Any = None, filename: Any = None, where: Any = None, **_: Any) -> None:
        before(arguments[1] if len(arguments) > 1 else f or filename or where)

    for name in NATIVE_SAVES:
        when_imported(name, lambda module: precede(module, NATIVE_SAVES[module.__name__], saves))


def precede(owner: Any, name: str, before: Callable[..., None]) -> None:
    """Has `before` called with the arguments of each call of that function."""
    plain = getattr(owner, name)

    def call(*arguments: Any, **named: Any) -> Any:
        try:
            before(*arguments, **named)
        except TypeError:
            pass  # the wrapped function reports the wrong arguments
        return plain(*arguments, **named)

    wrapper = _BuiltIn(call) if isinstance(plain, type(len)) else call
    vars(wrapper).update(__wrapped__=plain)
    for attribute in ("__name__", "__qualname__", "__doc__"):
        setattr(wrapper, attribute, getattr(plain, attribute))
    wrapper.__module__ = owner.__name__ if isinstance(owner, type(sys)) else plain.__module__  # where `pickle` finds it
    for functions in (os.supports_dir_fd, os.supports_fd):  # `shutil` consults these sets
        functions.update([wrapper] if plain in functions else [])
    setattr(owner, name, wrapper)


class _BuiltIn:
    """Stands in for a built-in function, which does not become a method as the attribute of a class."""

    def __init__(self, call: Callable[..., Any]) -> None:
        self._call = call

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        return self._call(*arguments, **named)

    def __reduce__(self) -> str:
        """A dataset may hold `open`, and is pickled for its loader's processes."""
        return str(vars(self)["__name__"])


def _link(path: str, target: str, in_place: bool) -> None:
    """A link shares the content, so a script that writes in place gets a new file."""
    if not os.path.lexists(target):
        os.link(path, target)
    if in_place:
        try:
            os.unlink(path)
        except PermissionError:
            os.unlink(target)
            raise
        _leave_empty(path, target)


def _move(path: str, target: str, _: bool) -> None:
    os.rename(path, target)
    _leave_empty(path, target)


def _copy(path: str, target: str, _: bool) -> None:
    __import__("shutil").copy2(path, target)


def _leave_empty(path: str, former: str) -> None:
    """The script's call has to find a file, with the permissions that it had."""
    os.close(os.open(path, os.O_WRONLY | os.O_CREAT, stat.S_IMODE(os.stat(former).st_mode)))


def _free_name(target: str, path: str) -> str:
    """A rotation may bring several old files to one path. A name that links to this very file counts as free."""
    name, number = target, 0
    while os.path.lexists(name) and not os.path.samefile(name, path):
        number += 1
        name = f"{target}.{number}"
    return name


def parents(path: str) -> Iterator[str]:
    """The folders above an absolute path, the innermost first."""
    while path != os.sep:
        path = os.path.dirname(path)
        yield path


def resolved(name: str, folder: int | None, follows_link: bool) -> str:
    """The absolute path without links. `folder` is the descriptor that the name is relative to."""
    path = name if folder is None or folder < 0 else os.path.join(os.readlink(f"/proc/self/fd/{folder}"), name)
    return os.path.realpath(path) if follows_link else os.path.join(os.path.realpath(os.path.dirname(path)), os.path.basename(path))


def _is_saved_checkpoint(name: Any) -> bool:
    """Whether an earlier attempt on this host has written the file, and its path says that it belongs to a checkpoint."""
    path = os.fsdecode(name).lower() if isinstance(name, (str, bytes, os.PathLike)) else ""
    if path.endswith((".py", ".pyc")) or not any(word in path for word in CHECKPOINT_WORDS):
        return False
    try:
        attempts = sorted(_outcomes())
        return bool(attempts) and _began_ns(attempts[0]) <= os.stat(name).st_mtime_ns < _began_ns(attempts[-1])
    except (OSError, ValueError):
        return False


def _is_requeued(run_folder: str) -> bool:
    try:
        with open(os.path.join(run_folder, "restart", "named-run.json"), "rb") as file:  # of the Java class NodeFolder
            return b'"resumed":true' in b"".join(file.read().split())
    except OSError:
        return False


# ---- the notes, which the processes of a host share in the folder of their agent's socket


def _path(name: str) -> str:
    return os.path.join(os.path.dirname(os.environ.get("MUSTER_SOCKET", "")) or os.devnull, name)


def _note(name: str, text: str = "") -> bool:
    """Returns whether it has written the note. A note without text is written once, so its time is that of the first rank."""
    try:
        with open(_path(name), "w" if text else "x", encoding="utf-8") as file:
            file.write(text)
    except OSError:
        return False
    return True


def _began_ns(generation: int) -> int:
    """If the note could not be written, all files count as older."""
    try:
        return os.stat(_path(f"attempt-{generation}")).st_mtime_ns
    except OSError:
        return sys.maxsize


def _outcomes() -> dict[int, str]:
    outcomes = {}
    for name in sorted(os.listdir(_path(""))):
        generation, dot, _ = name[len("attempt-") :].partition(".")
        if name.startswith("attempt-") and generation.isdigit():
            with open(_path(name), encoding="utf-8") as file:
                outcomes[int(generation)] = file.read() if dot else UNDECIDED
    return outcomes


def _say(line: str) -> None:
    os.write(2, os.fsencode(f"muster: {line}\n"))
