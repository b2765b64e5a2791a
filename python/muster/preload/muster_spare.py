"""The spare of one rank: its next process, which runs the script's imports in advance and then waits for the restart."""

from __future__ import annotations

import _thread
import gc
import os
import sys

import muster_variables
from muster_frames import Link
from muster_gate import Gate
from muster_iteration import Probe
from muster_newborn import imprint, redirect

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Callable
    from typing import Any, NoReturn


class Spare:
    """A spare knows its rank and the size of the job, but not the variables that differ between two starts, such as `MASTER_PORT`.

    variables: the rank's variables, as the agent has given them
    folder: the folder of this package
    form: under `muster._launch`, the place of the rank in its group as JSON; else empty
    """

    def __init__(self, link: Link, variables: dict[str, str], folder: str) -> None:
        self._link, self._variables, self._mark = link, variables, os.environ["MUSTER_LAUNCH"]
        link.send("variables")
        unknown, self.form = link.receive()
        self._unknown = set(unknown.split())
        self._process, self._lock = os.getpid(), _thread.RLock()
        self._waits = True
        self._held: list[Callable[[], object]] = []
        self._probes: list[Probe] = []
        self._stamps: dict[str, tuple[int, int]] = {}
        self._gate = Gate(folder, self.wait, self._imported)

    def when_rank(self, action: Callable[[], object]) -> None:
        """Calls the action once this process is a rank. Files and other processes may have changed until then."""
        if self._waits:
            self._held.append(action)
        else:
            action()

    def begin(self, arguments_may_change: bool) -> None:
        """The script starts next."""
        self._note(sys.argv[0])
        if arguments_may_change:
            sys.argv = _arguments(self.wait)
        muster_variables.watch(self._used, self._used, self._iterated)
        self._gate.open()

    def _used(self, variable: str) -> None:
        if variable in self._unknown:
            self.wait(f"it uses {variable}")

    def _iterated(self) -> list[Probe]:
        """A library may look through the variables, as long as it keeps none of the unknown variables."""
        if self._gate.in_script():
            self.wait("it reads all variables")
        probes = [Probe.of(variable) for variable in self._unknown] if self._waits else []
        self._probes += probes
        return probes

    def _imported(self, file: str) -> None:
        self._note(file)
        if _has_cuda_context():
            self._give_up(f"importing {file} takes GPU memory")

    def _note(self, file: str) -> None:
        self._stamps.setdefault(file, _stamp(file))

    def wait(self, reason: str) -> None:
        """Returns when this process has become the rank; otherwise the process ends. Every thread that gets here waits."""
        if not self._waits or os.getpid() != self._process:
            return
        with self._lock:
            if self._waits:
                self._take_over(reason)

    def _take_over(self, reason: str) -> None:
        self._gate.close()
        self._unknown = set()  # the collection below runs foreign code
        if any(probe.values for probe in self._probes):
            gc.collect()
        if any(probe.values for probe in self._probes):
            self._give_up("a library keeps a copy of the environment from its import")
        if _has_cuda_context():
            self._give_up("the script takes GPU memory between its imports")
        self._note(getattr(sys.modules["__main__"], "__file__", ""))  # `-m` runs a module without importing it
        folders = {folder: _stamp(folder) for folder in sys.path if isinstance(folder, str)}
        self._link.send("ready", reason, *(f"{package} {seconds:.3f}" for package, seconds in self._gate.seconds.items()))
        command = self._link.receive()
        if not command:
            os._exit(0)
        changed = next((file for file, stamp in self._stamps.items() if _stamp(file) != stamp), "")
        changed = changed or next((folder for folder, stamp in folders.items() if _is_installed(folder) and _stamp(folder) != stamp), "")
        self._link.send(*(("outdated", changed) if changed else ("taken",)))
        if changed or self._link.receive() != ["go"]:
            os._exit(0)
        self._link.close()
        out, err, *variables = command
        redirect([out, err])
        given = dict(variable.split("=", 1) for variable in variables)
        muster_variables.unwatch()
        os.environ.update(given)
        imprint(self._mark, {**self._variables, **given})
        self._waits = False
        for action in self._held:
            action()
        if type(sys.argv) is not list:
            sys.argv = list.copy(sys.argv)

    def _give_up(self, reason: str) -> NoReturn:
        self._link.send("unfit", reason)
        self._link.receive()  # the agent might otherwise notice the exit first
        os._exit(0)


def _arguments(wait: Callable[[str], None]) -> list[str]:
    """Stands in for `sys.argv`, to which a restart adds the arguments of `--resume-args`."""

    def waiting(name: str) -> Callable[..., Any]:
        def method(self: list[str], *arguments: Any) -> Any:
            if (name, arguments) != ("__getitem__", (0,)) and (name, arguments[:1]) != ("__setitem__", (0,)):
                wait("it reads its arguments")
            return arguments[0] + list.copy(self) if name == "__radd__" else getattr(list, name)(self, *arguments)

        return method

    names = "add contains delitem eq getitem iadd iter len radd repr reversed setitem".split()  # noqa: SIM905
    names = [f"__{name}__" for name in names] + "append copy count extend index insert pop remove".split()  # noqa: SIM905
    return type("list", (list,), {**{name: waiting(name) for name in names}, "__bool__": lambda _: True})(sys.argv)  # type: ignore[no-any-return]


def _is_installed(folder: str) -> bool:
    return os.path.basename(folder) in ("site-packages", "dist-packages")


def _stamp(file: str) -> tuple[int, int]:
    try:
        status = os.stat(file)
        return status.st_mtime_ns, status.st_size
    except (OSError, ValueError):
        return 0, 0


def _has_cuda_context() -> bool:
    """A context takes hundreds of megabytes from the ranks that train. Starting the driver takes none."""
    ctypes = sys.modules.get("ctypes")
    try:
        driver = ctypes.CDLL("libcuda.so.1", mode=os.RTLD_NOLOAD)  # type: ignore[union-attr]
        count, flags, active = ctypes.c_int(), ctypes.c_uint(), ctypes.c_int()  # type: ignore[union-attr]
        point = ctypes.byref  # type: ignore[union-attr]
        devices = range(count.value) if driver.cuDeviceGetCount(point(count)) == 0 else ()
        return any(driver.cuDevicePrimaryCtxGetState(device, point(flags), point(active)) == 0 and active.value for device in devices)
    except (OSError, AttributeError):
        return False
