"""Finds the modules that look at environment variables while they are imported."""

from __future__ import annotations

import os
import sys

from muster_iteration import Probe

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable, Iterator

# These modules hand the environment on to programs that they start.
HANDING_ON = ("ctypes.util", "subprocess", "platform", "sysconfig", "distutils.spawn")


def importing(folder: str) -> list[str]:
    """Modules whose code runs at this moment, the innermost first."""
    names = []
    frame = sys._getframe(1)
    while frame:
        code = frame.f_code
        if code.co_name == "<module>":
            if os.path.dirname(code.co_filename) == folder:
                break  # further out Python itself starts
            names.append(str(frame.f_globals.get("__name__")))
        frame = frame.f_back  # type: ignore[assignment]
    return names


class Variables(dict):  # type: ignore[type-arg]  # Python 3.8 knows no dict[...]
    """Stands in for the data of `os.environ`."""

    def __init__(self, read: Callable[[str], None], write: Callable[[str], None], iterate: Callable[[], list[Probe]]) -> None:
        super().__init__(_data())
        self._iterate = iterate
        self._read = read
        self._write = write

    def __getitem__(self, name: bytes) -> bytes:
        if isinstance(name, Probe):
            return name.value()
        self._read(os.fsdecode(name))
        return super().__getitem__(name) if _data() is self else _data()[name]  # the watch may have ended meanwhile

    def __setitem__(self, name: bytes, value: bytes) -> None:
        self._write(os.fsdecode(name))
        super().__setitem__(name, value)
        if _data() is not self:
            assign(os.fsdecode(name), os.fsdecode(value))

    def __delitem__(self, name: bytes) -> None:
        self._write(os.fsdecode(name))
        if _data() is self:
            super().__delitem__(name)
        else:
            del os.environ[os.fsdecode(name)]

    def __iter__(self) -> Iterator[bytes]:
        frame = sys._getframe(1)
        while frame and frame.f_globals.get("__name__") in ("os", "_collections_abc", "collections.abc"):
            frame = frame.f_back  # type: ignore[assignment]
        if frame and frame.f_globals.get("__name__") in HANDING_ON:
            return super().__iter__()
        probes = self._iterate()
        return iter([*(name for name in dict.keys(_data()) if name not in probes), *probes])


def assign(name: str, value: str | None) -> None:
    if value is None:
        os.environ.pop(name, None)
    else:
        os.environ[name] = value


def watch(read: Callable[[str], None], write: Callable[[str], None], iterate: Callable[[], list[Probe]]) -> None:
    """Reports each access to a variable from now on. An iteration meets the probes that `iterate` returns."""
    _put(Variables(read, write, iterate))


def unwatch() -> None:
    """Gives `os.environ` a plain dict again."""
    _put(dict(_data().items()))


def _data() -> dict[bytes, bytes]:
    return os.environ._data  # type: ignore[attr-defined, no-any-return]


def _put(data: dict[bytes, bytes]) -> None:
    os.environ._data = os.environb._data = data  # type: ignore[attr-defined]
