"""Leaves the user's files as a rehearsal has found them.

Before a rank changes a file of the user's, the file is moved to a hidden folder of its file system, and the script gets a placeholder.
The ranks note each change in one log. After the rehearsal, the Java class UserFiles runs this module as a program, which undoes
the log from its end. No content is deleted: the files that the rehearsal has written are set aside.

An audit hook sees the changes, because it also covers the references to `open` that modules took at their import. It slows down
each `id()`, which a rehearsal can afford. This module runs before the script, and must not import PyTorch.
"""

from __future__ import annotations

import _thread
import os
import posix  # the functions of `os`, without the wrappers that leave out the writes of a restarted script
import stat
import sys

if __package__:
    from . import muster_attempts
else:  # `sitecustomize` has imported this module, or it runs as a program
    import muster_attempts  # type: ignore[no-redef]

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator
    from typing import Any

    from .muster_attempts import WhenImported

LOG, OVERLAID = "undo.lock", "overlaid"  # as in the Java class UserFiles. The log is its own lock, which a spare may write to
INSTANCE = "_muster_undo"  # in `sys`, because this module is loaded under two names

# An entry of the log has a kind, a path and two details.
ABSENT = "absent"  # nothing was at the path
KEPT = "kept"  # the user's file goes to the first detail, which is in the hidden folder that the second detail names
MOVED = "moved"  # the user's file goes to the first detail by the script's call; the second detail is its inode
OWN, USERS = "own", "user's"  # whose the files at and below the path are, from this entry on

SHARED_PARTS = ("/__pycache__/", "/torchinductor_", "/.triton/", "/torch_extensions/")
DOWNLOADS = ("hub", "datasets", "modules", "xet")  # below the homes of Hugging Face and PyTorch


def begin(when_imported: WhenImported) -> None:
    """Does nothing outside of a rehearsal."""
    folder = os.environ.get(muster_attempts.REHEARSAL)
    if folder and not hasattr(sys, INSTANCE):
        setattr(sys, INSTANCE, True)
        Changes(os.path.dirname(os.path.realpath(folder))).watch(when_imported)


class Log:
    """The entries that all processes of a rehearsal share. It is locked within a `with` block.

    root: the rehearsal's temporary folder
    """

    def __init__(self, root: str) -> None:
        self._path, self._fcntl = os.path.join(root, LOG), __import__("fcntl")
        self._descriptors: dict[int, int] = {}  # by thread
        self._owners: dict[str, str] = {}
        self._size = 0
        self.entries: list[list[str]] = []
        self.places: set[str] = set()  # the hidden folders

    def __enter__(self) -> None:
        """Raises `FileNotFoundError` once the log has been undone, so that a process which is left changes no further file."""
        descriptor = self._descriptors[_thread.get_ident()] = posix.open(self._path, os.O_RDWR)
        try:
            self._fcntl.flock(descriptor, self._fcntl.LOCK_EX)
            os.stat(self._path)
            self._read(descriptor)
        except BaseException:
            self.__exit__()
            raise

    def __exit__(self, *_: object) -> None:
        descriptor = self._descriptors.pop(_thread.get_ident())
        self._fcntl.flock(descriptor, self._fcntl.LOCK_UN)  # a fork may have the descriptor too
        os.close(descriptor)

    def is_held(self) -> bool:
        """Whether this thread has the lock."""
        return _thread.get_ident() in self._descriptors

    def add(self, kind: str, path: str, first: str = "", second: str = "") -> None:
        """Overwrites an entry that a kill has torn."""
        descriptor, entry = self._descriptors[_thread.get_ident()], os.fsencode(f"{kind}\0{path}\0{first}\0{second}\0")
        posix.ftruncate(descriptor, self._size)
        if os.pwrite(descriptor, entry, self._size) < len(entry):
            raise OSError(f"{self._path} is on a full disk")
        self._read(descriptor)

    def _read(self, descriptor: int) -> None:
        fields = os.pread(descriptor, os.fstat(descriptor).st_size - self._size, self._size).split(b"\0")
        for at in range(0, len(fields) - 4, 4):
            kind, path, _, second = entry = [os.fsdecode(field) for field in fields[at : at + 4]]
            self._size += sum(map(len, fields[at : at + 4])) + 4
            self.entries.append(entry)
            if kind == KEPT:
                self.places.add(second)
            if kind == USERS:
                self._owners = {each: owner for each, owner in self._owners.items() if not _is_within(each, path)}
            if kind in (OWN, USERS):
                self._owners[path] = kind

    def is_own(self, path: str) -> bool:
        """Whether the rehearsal has made the file. In doubt it is the user's, which only costs a further entry."""
        return next((self._owners[each] for each in (path, *muster_attempts.parents(path)) if each in self._owners), USERS) == OWN

    def holds_only_own(self, path: str) -> bool:
        """The script may have moved a file of the user's into a folder that the rehearsal has made."""
        return self.is_own(path) and not (_is_folder(path) and any(who == USERS and _is_within(each, path) for each, who in self._owners.items()))


class Changes:
    """Notes each change of this process before it happens. The change may then fail, so each entry has to hold in that case too."""

    def __init__(self, root: str) -> None:
        self._root, self._working, self._log = root, os.getcwd(), Log(root)
        overlaid = [self._working] if os.path.exists(os.path.join(root, OVERLAID)) else []
        self._ignored = tuple(os.path.join(os.path.realpath(each), "") for each in (root, "/dev", "/proc", "/sys", *overlaid, *_caches()))
        self._temporary = os.path.realpath(os.environ.get("TMPDIR") or "/tmp")

    def watch(self, when_imported: WhenImported) -> None:
        """Lasts until the process ends, also in its forks."""
        actions: dict[str, Callable[..., None]] = {
            "open": lambda name, _, flags: self._on(self._opens, name, follows_link=not flags & os.O_EXCL, flags=flags),
            "os.truncate": lambda name, _: self._on(self._opens, name, follows_link=True, flags=os.O_WRONLY),
            "os.remove": lambda name, folder: self._on(self._removes, name, folder, is_folder=False),
            "os.rmdir": lambda name, folder: self._on(self._removes, name, folder, is_folder=True),
            "os.mkdir": lambda name, mode, folder: self._on(self._creates, name, folder, is_private=mode == stat.S_IRWXU),
            "os.symlink": lambda _, name, folder: self._on(self._creates, name, folder),
            "os.link": lambda _, name, __, folder: self._on(self._creates, name, folder, owner=USERS),
            "os.rename": self._renames,
        }

        def audits(event: str, arguments: tuple[Any, ...]) -> None:
            if event in actions and (event != "open" or arguments[2] & (os.O_WRONLY | os.O_RDWR)):
                actions[event](*arguments)

        sys.addaudithook(audits)
        muster_attempts.precede_native_saves(when_imported, lambda name: actions["open"](name, "w", os.O_WRONLY | os.O_CREAT | os.O_TRUNC))

    def _is_followed(self, path: str) -> bool:
        """Other processes share caches and locks, and the real run would fill the same caches."""
        return not ((path + os.sep).startswith(self._ignored) or path.endswith(".lock") or any(part in path + os.sep for part in SHARED_PARTS))

    def _on(self, action: Callable[..., None], name: Any, folder: int | None = None, follows_link: bool = False, **details: Any) -> None:
        """An error ends the script's call before it has changed a file."""
        if isinstance(name, (str, bytes, os.PathLike)) and not self._log.is_held():
            path = _resolved(name, folder, follows_link)
            if self._is_followed(path):
                with self._log:
                    self._require_outside_places(path)
                    if not self._log.is_own(path):
                        action(path, **details)

    def _require_outside_places(self, path: str) -> None:
        if any(_is_within(path, place) for place in self._log.places):
            raise PermissionError(f"the script may not change {path}, where the rehearsal keeps your files; give it a scratch output folder")

    def _opens(self, path: str, flags: int) -> None:
        if not os.path.lexists(path):
            if flags & os.O_CREAT:
                self._creates(path, is_private=bool(flags & os.O_EXCL))
        elif os.path.isfile(path) and os.access(path, os.W_OK) and not flags & os.O_EXCL:
            self._keep(path, copies=not flags & os.O_TRUNC)

    def _creates(self, path: str, owner: str = OWN, is_private: bool = False) -> None:
        """is_private: the call is like those of `tempfile`, whose files are not worth setting aside"""
        if not os.path.lexists(path):
            if not (is_private and os.path.dirname(path) == self._temporary):
                self._log.add(ABSENT, path)
            self._log.add(owner, path)

    def _removes(self, path: str, is_folder: bool) -> None:
        if os.path.lexists(path) and _is_folder(path) == is_folder and not (is_folder and os.listdir(path)):
            self._keep(path)

    def _renames(self, source_name: Any, target_name: Any, source_folder: int, target_folder: int) -> None:
        if self._log.is_held():
            return
        source, target = _resolved(source_name, source_folder), _resolved(target_name, target_folder)
        is_void = not os.path.lexists(source) or source == target or (_is_folder(target) and os.listdir(target))
        if is_void or not (self._is_followed(source) or self._is_followed(target)):
            return
        with self._log:
            for path in (source, target):
                self._require_outside_places(path)
            if any(_is_within(place, source) for place in self._log.places):
                raise PermissionError(f"the script may not move {source}, where the rehearsal keeps your files; give it a scratch output folder")
            if self._is_followed(target) and not self._log.is_own(target):
                (self._keep if os.path.lexists(target) else self._creates)(target)
            if self._is_followed(source) and not self._log.holds_only_own(source):
                self._log.add(MOVED, source, target, str(os.lstat(source).st_ino))
                self._log.add(USERS, target)

    def _keep(self, path: str, copies: bool = False) -> None:
        """copies: the placeholder needs the content, as for an append"""
        problem = None
        for place in _places(path, self._root, self._working):
            kept = f"{place}/before/{len(self._log.entries)}{path}"
            try:
                self._log.add(KEPT, path, kept, place)
                _make_parents(kept, place)
                _make_placeholder(path, f"{place}/placeholder", copies)
                posix.rename(path, kept)
            except OSError as error:
                problem = error
                _discard(f"{place}/placeholder")
                _prune(kept, place)
            else:
                posix.rename(f"{place}/placeholder", path)
                self._log.add(OWN, path)
                return
        raise PermissionError(f"the rehearsal cannot keep {path}, so the script may not change it: {problem}; give it a scratch output folder")


def undo(root: str) -> tuple[list[str], list[str]]:
    """Returns the folders with the rehearsal's files, and a line for each change that it could not undo."""
    log, working, problems = Log(root), os.getcwd(), []
    with log:
        places = set(log.places)

        def set_aside(path: str, number: int) -> None:
            if os.path.lexists(path) and not _discard_if_empty(path):
                places.add(_set_aside(path, number, root, working))

        def put_back(now: str, path: str, number: int) -> None:
            set_aside(path, number)
            os.makedirs(os.path.dirname(path), exist_ok=True)
            os.rename(now, path)

        stuck: list[str] = []  # the paths at which a file of the user's is left, so that no earlier entry may set them aside
        for number, (kind, path, now, detail) in reversed(list(enumerate(log.entries))):
            try:
                if kind == ABSENT and not any(_is_within(each, path) for each in stuck):
                    set_aside(path, number)
                elif kind in (KEPT, MOVED) and os.path.lexists(now) and not (kind == MOVED and _inode_of(path) == detail):
                    put_back(now, path, number)
            except OSError as error:
                stuck += [now] if now else []
                problems.append(f"your {path} is at {now}: {error}" if now else f"the rehearsal's {path} stays: {error}")
        os.unlink(os.path.join(root, LOG))
    for kind, _, kept, place in log.entries:
        if kind == KEPT:
            _discard(f"{place}/placeholder")
            _prune(kept, place)
    return sorted(filter(os.path.isdir, (f"{place}/written" for place in places))), problems


def _set_aside(path: str, number: int, root: str, working: str) -> str:
    """Returns the hidden folder that has taken the file."""
    problem: OSError = PermissionError("no folder above it is writable")
    for place in _places(path, root, working):
        target = f"{place}/written/{number}{path}"
        try:
            _make_parents(target, place)
            os.rename(path, target)
        except OSError as error:
            problem = error
            _prune(target, place)
        else:
            return place
    raise problem


def _places(path: str, root: str, working: str) -> Iterator[str]:
    """The hidden folders to which the path may be renamed. A script is least likely to delete its working folder, or the outermost."""
    device = os.lstat(os.path.dirname(path)).st_dev
    for folder in (working, *reversed(list(muster_attempts.parents(path)))):
        if os.access(folder, os.W_OK) and os.stat(folder).st_dev == device and not _is_within(folder, path):
            yield os.path.join(folder, "." + os.path.basename(root))


def _make_parents(path: str, place: str) -> None:
    """Others may write to the folder above the place."""
    for folder in reversed([each for each in muster_attempts.parents(path) if _is_within(each, place)]):
        if not os.path.lexists(folder):
            posix.mkdir(folder, stat.S_IRWXU)
        elif os.path.islink(folder) or (folder == place and os.lstat(folder).st_uid not in (os.geteuid(), os.stat(os.path.dirname(folder)).st_uid)):
            raise PermissionError(f"{folder} belongs to another user")


def _make_placeholder(path: str, placeholder: str, copies: bool) -> None:
    status = os.lstat(path)
    _discard(placeholder)
    if stat.S_ISDIR(status.st_mode):
        posix.mkdir(placeholder, stat.S_IMODE(status.st_mode))
        return
    with sys.modules["_io"].open(placeholder, "xb") as target:
        if copies:
            with sys.modules["_io"].open(path, "rb") as source:
                __import__("shutil").copyfileobj(source, target)
    posix.chmod(placeholder, stat.S_IMODE(status.st_mode))


def _discard(placeholder: str) -> None:
    if os.path.lexists(placeholder):
        (posix.rmdir if _is_folder(placeholder) else posix.unlink)(placeholder)


def _discard_if_empty(path: str) -> bool:
    is_empty = not (os.listdir(path) if _is_folder(path) else os.lstat(path).st_size)
    if is_empty:
        _discard(path)
    return is_empty


def _prune(path: str, place: str) -> None:
    """Removes the empty folders above the path, up to the place itself."""
    for folder in muster_attempts.parents(path):
        if _is_within(folder, place) and _is_folder(folder) and os.access(folder, os.R_OK) and not os.listdir(folder):
            posix.rmdir(folder)


def _caches() -> list[str]:
    """The homes themselves may hold the script's output too."""
    cache = os.environ.get("XDG_CACHE_HOME") or os.path.expanduser("~/.cache")
    homes = (os.environ.get("HF_HOME") or f"{cache}/huggingface", os.environ.get("TORCH_HOME") or f"{cache}/torch")
    named = (os.environ.get(name) for name in muster_attempts.CACHES if "HOME" not in name)
    return [*filter(None, named), f"{cache}/muster", *(f"{home}/{name}" for home in homes for name in DOWNLOADS)]


def _resolved(name: Any, folder: int | None, follows_link: bool = False) -> str:
    path = os.fsdecode(name)
    return muster_attempts.resolved(path.rstrip(os.sep) or path, folder, follows_link or os.path.basename(path) in (".", ".."))


def _is_within(path: str, folder: str) -> bool:
    return (path + os.sep).startswith(os.path.join(folder, ""))


def _is_folder(path: str) -> bool:
    return os.path.isdir(path) and not os.path.islink(path)


def _inode_of(path: str) -> str:
    return str(os.lstat(path).st_ino) if os.path.lexists(path) else ""


def main() -> int:
    """The argument is the rehearsal's temporary folder. Prints the folders with the rehearsal's files, or else the problems."""
    signal = __import__("signal")
    for number in (signal.SIGINT, signal.SIGTERM, signal.SIGHUP):
        signal.signal(number, signal.SIG_IGN)
    folders, problems = undo(sys.argv[1])
    sys.stdout.buffer.write(os.fsencode("\n".join(problems or folders)))
    return 1 if problems else 0


if __name__ == "__main__":
    sys.exit(main())
