"""Notes which files a script reads and writes, and under which seeds it builds its model.

It wraps functions instead of adding an audit hook, which Python would call for each `id()` of every step.
"""

from __future__ import annotations

import builtins
import io
import os
import sys
import time

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable
    from types import FrameType
    from typing import Any

FILES_MAX, SETTINGS_MAX, FOLDERS_MAX, WRITES_MAX, LOOKS_MAX = 128, 64, 32, 10_000, 20_000
SETTINGS = (".json", ".yaml", ".yml", ".toml", ".ini", ".cfg", ".conf", ".gin", ".py")
SETTINGS_WORDS = ("conf", "cfg", "param", "setting")  # for Python files, since scripts also read their code to log it
SETTINGS_BYTES_MAX = 1 << 20

# Native code opens these files. By module: the function, and the place and name of its argument that is the path.
READERS = {
    "pyarrow": (("memory_map", 0, "path"),),
    "pyarrow.csv": (("read_csv", 0, "input_file"),),
    "pyarrow.dataset": (("dataset", 0, "source"),),
    "pyarrow.feather": (("read_table", 0, "source"),),
    "pyarrow.json": (("read_json", 0, "input_file"),),
    "pyarrow.parquet": (("read_table", 0, "source"),),
    "safetensors.torch": (("load_file", 0, "filename"),),
}
WRITERS = {
    "os": (("rename", 1, "dst"), ("replace", 1, "dst"), ("mkdir", 0, "path")),
    "pyarrow.parquet": (("write_table", 1, "where"),),
    "safetensors.torch": (("save_file", 1, "filename"),),
    "torch": (("save", 1, "f"),),
}

PACKAGE = os.path.dirname(os.path.dirname(os.path.abspath(__file__))) + os.sep
STANDARD_LIBRARY = os.path.dirname(os.__file__) + os.sep
OWN_WRAPPERS = ("_patching", "_launch/files.py", "_launch/native_writes.py", "_launch/own_output.py", "_before_script", "preload")
GO_BETWEENS = (STANDARD_LIBRARY, "<", *(PACKAGE + each for each in OWN_WRAPPERS))
INSTANCE = "_muster_reads"  # in `sys`, because this module is loaded under two names


def current() -> Reads | None:
    """None in a process that Muster has not started."""
    return getattr(sys, INSTANCE, None)


def is_installed(path: str) -> bool:
    """Whether the file belongs to Python, to a library or to Muster."""
    return path.startswith((STANDARD_LIBRARY, PACKAGE)) or "/site-packages/" in path or "/dist-packages/" in path


class Reads:
    """Records the file accesses until the process ends. All paths are absolute.

    files, folders: the paths that the script has read or listed before this process changed them, with their `stamp` at that time
    contents: the bytes of the configuration files and sources among `files`, as the script read them
    relative: the paths that the script gave relative to its working folder
    written: the files that this process has written, and their folders
    seeds: PyTorch's seeds at the times when parameters were created
    generators: the state of Python's and NumPy's generators when the first parameter was created
    on_write: called before a path is first added to `written`
    is_written_elsewhere: whether another rank has written this path
    """

    is_installed = staticmethod(is_installed)

    def __init__(self, run_folder: str, when_imported: Callable[[str, Callable[[Any], object]], None]) -> None:
        self.run_folder, self.start_folder, self.process = run_folder, os.getcwd(), os.getpid()
        self.files: dict[str, tuple[int, int]] = {}
        self.folders: dict[str, tuple[int, int]] = {}
        self.contents: dict[str, bytes] = {}
        self.relative: set[str] = set()
        self.written: set[str] = set()
        self.seeds: set[int] = set()
        self.generators = ""
        self.on_write: Callable[[str], None] = lambda path: None
        self.is_written_elsewhere: Callable[[str], object] = lambda path: False
        self._looks = 0
        self.began_ns = 0
        self.end_seeds: Callable[[], None] = lambda: None  # to be called once the model is built
        setattr(sys, INSTANCE, self)
        _watch(io, "open", self._opens)
        builtins.open = io.open
        for name in ("listdir", "scandir"):
            _watch(os, name, lambda arguments, named: self._reads(_argument(arguments, named, 0, "path")))
        for table, action in ((READERS, self._reads), (WRITERS, self._writes)):
            for name, functions in table.items():
                when_imported(name, _watcher(functions, action))
        when_imported("torch.nn.modules.module", self._follow_seeds)

    def begins(self) -> None:
        """This process becomes a rank. If a shell has started it, the commands before it belong to the run too."""
        self.began_ns = time.time_ns() - _lead_of_session_ns()
        if sys.argv and sys.argv[0].endswith(".py"):  # the user may edit the script while it runs
            self.note(os.path.abspath(sys.argv[0]))

    def is_fresh(self, modified_ns: int) -> bool:
        """Whether a file of this time was written while this rank was running, by whichever process."""
        return self.began_ns <= modified_ns <= time.time_ns() + 60 * 10**9

    def got(self, path: str, content: bytes) -> None:
        """The script gets this content, whatever the file has now."""
        self.files.setdefault(path, (0, len(content)))
        self.contents[path] = content

    def _opens(self, arguments: tuple[Any, ...], named: dict[str, Any]) -> None:
        mode = _argument(arguments, named, 1, "mode") or "r"
        (self._reads if set(mode) <= set("rbt") else self._writes)(_argument(arguments, named, 0, "file"))

    def _reads(self, name: Any) -> None:
        if self._looks >= LOOKS_MAX or os.getpid() != self.process:
            return
        path = os.path.abspath(os.fsdecode(name))
        if path in self.files or path in self.folders or is_installed(path) or path.startswith(("/dev/", "/proc/", "/sys/")):
            return
        self._looks += 1
        caller = _caller()
        is_code = path.endswith(".py") and not any(word in "/".join(path.lower().split("/")[-2:]) for word in SETTINGS_WORDS)
        if is_code or caller.startswith(PACKAGE):
            return
        if not os.path.isabs(name):
            self.relative.add(path)
        self.note(path)
        if os.path.basename(path) == "config.json" and "/transformers/" in caller:  # transformers opens the weights in native code
            folder = os.path.dirname(path)
            for weights in sorted(os.path.join(folder, each) for each in os.listdir(folder) if each.endswith(".safetensors")):
                self.relative.update([weights] if path in self.relative else [])
                self.note(weights)

    def note(self, path: str) -> None:
        """Records that the script reads this file or folder."""
        is_setting = path.endswith(SETTINGS) and len(self.contents) < SETTINGS_MAX
        has_room = is_setting or len(self.files) - len(self.contents) < FILES_MAX
        if path in self.written or path in self.files:
            return
        if has_room and os.path.isfile(path):
            self.files[path] = stamp(path)
            if is_setting and self.files[path][1] <= SETTINGS_BYTES_MAX:
                with io.FileIO(path) as file:
                    self.contents[path] = file.readall()
        elif len(self.folders) < FOLDERS_MAX and os.path.isdir(path):
            self.folders[path] = stamp(path)

    def _writes(self, name: Any) -> None:
        path = os.path.abspath(os.fsdecode(name))
        for each in (path, os.path.dirname(path)):
            if each not in self.written:
                self.written.update([each] if len(self.written) < WRITES_MAX or each in self.files or each in self.folders else [])
                self.on_write(each)

    def _follow_seeds(self, module: Any) -> None:
        """Trainer seeds all generators after the script has built its model, so their later state is no evidence."""

        def registers(*_: Any) -> None:
            if not self.seeds:
                python, numpy = sys.modules.get("random"), sys.modules.get("numpy.random")
                state = numpy and numpy.get_state(legacy=False)["state"]
                self.generators = repr((python and python.getstate(), state and {name: repr(each) for name, each in state.items()}))
            self.seeds.add(sys.modules["torch"].default_generator.initial_seed())

        if hasattr(module, "register_module_parameter_registration_hook"):  # from PyTorch 2 on
            self.end_seeds = module.register_module_parameter_registration_hook(registers).remove


def stamp(path: str) -> tuple[int, int]:
    """The time of the last change, and the size."""
    status = os.stat(path)
    return status.st_mtime_ns, status.st_size


class _Watched:
    """Stands in for a function. Like a built-in function it never becomes a method, and it is pickled by its name."""

    __module__ = "muster._before_script.muster_reads"  # under either name, so that it is never taken for the script's state

    def __init__(self, module: Any, name: str, before: Callable[[tuple[Any, ...], dict[str, Any]], None]) -> None:
        self.__wrapped__, self._before = getattr(module, name), before
        self.__module__, self.__name__, self.__qualname__, self.__doc__ = module.__name__, name, name, self.__wrapped__.__doc__

    def __call__(self, /, *arguments: Any, **named: Any) -> Any:
        try:
            self._before(arguments, named)
        except Exception:  # noqa: BLE001, S110  # no path, or a path that the wrapped function will reject
            pass
        return self.__wrapped__(*arguments, **named)

    @property  # type: ignore[misc]
    def __class__(self) -> Any:
        """Other wrappers ask whether the function is built in."""
        return self.__wrapped__.__class__

    def __getattr__(self, name: str) -> Any:
        return getattr(self.__wrapped__, name)

    def __reduce__(self) -> Any:
        """Another wrapper may have replaced this wrapper."""
        is_in_place = getattr(sys.modules[self.__module__], self.__name__) is self
        return self.__name__ if is_in_place else (__import__("pydoc").locate, (f"{self.__module__}.{self.__name__}",))


def _watch(module: Any, name: str, before: Callable[[tuple[Any, ...], dict[str, Any]], None]) -> None:
    if hasattr(module, name):
        watched = _Watched(module, name, before)
        for functions in (os.supports_fd, os.supports_dir_fd):  # `shutil` consults these sets
            if module is os and watched.__wrapped__ in functions:
                functions.add(watched)
        setattr(module, name, watched)


def _watcher(functions: tuple[tuple[str, int, str], ...], action: Callable[[Any], None]) -> Callable[[Any], None]:
    def of_argument(place: int, keyword: str) -> Callable[[tuple[Any, ...], dict[str, Any]], None]:
        return lambda arguments, named: action(_argument(arguments, named, place, keyword))

    def attach(module: Any) -> None:
        for name, place, keyword in functions:
            _watch(module, name, of_argument(place, keyword))

    return attach


def _argument(arguments: tuple[Any, ...], named: dict[str, Any], place: int, keyword: str) -> Any:
    return arguments[place] if len(arguments) > place else named.get(keyword)


def _caller() -> str:
    """The file of the code on whose behalf a path is opened."""
    frame: FrameType | None = sys._getframe(1)
    while frame and frame.f_code.co_filename.startswith(GO_BETWEENS) and "-packages/" not in frame.f_code.co_filename.replace(PACKAGE, ""):
        frame = frame.f_back
    return frame.f_code.co_filename if frame else ""


def _lead_of_session_ns() -> int:
    """How long before this process the leader of its session has started."""

    def ticks(process: int) -> int:
        with io.FileIO(f"/proc/{process}/stat") as file:
            return int(file.readall().rpartition(b")")[2].split()[19])

    try:
        return (ticks(os.getpid()) - ticks(os.getsid(0))) * 10**9 // os.sysconf("SC_CLK_TCK")
    except OSError:
        return 0
