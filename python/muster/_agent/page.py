"""The control page: one page of memory that a worker shares with its agent, for what changes too
often for a message. Layout: docs/internals/worker-protocol.md and the Java class ControlPage."""

import enum
import mmap
import threading
import time

from .fencing import fence
from .pending import uses_gpu

MAGIC = 0x4D55535445524350
VERSION = 1
SIZE = 4096
KILL_SECONDS = 5.0  # within which the agent or its warden ends a rank whose lease has run out
RENEWAL_LOOK_SECONDS = 0.001


class Phase(enum.IntEnum):
    STARTING = 0
    IDLE = 1
    JOINING = 2
    RESTORING = 3
    COMPUTING = 4
    WAITING = 5
    AGREEING = 6
    APPLYING = 7
    FINISHED = 8
    TAIL = 9
    RUNNING = 10


class ControlPage:
    """All fields are aligned, so that no reader sees half of one."""

    def __init__(self, path):
        with open(path, "r+b") as file:
            self._map = mmap.mmap(file.fileno(), SIZE)
        memory = memoryview(self._map)
        self._longs = memory.cast("q")
        self._ints = memory.cast("i")
        self._doubles = memory.cast("d")
        self._phases = threading.Lock()
        self.in_tail = False  # of a step: it logs, evaluates or saves
        self._restores = False
        if self._longs[0] != MAGIC or self._ints[2] != VERSION:
            raise OSError(f"not a control page of version {VERSION}: file={path}")

    def lease_deadline_ns(self):
        """On the clock of time.monotonic_ns; 0: none yet."""
        return self._longs[8]

    def require_lease(self) -> None:
        """Returns only under a lease. After a freeze of the host, the training thread may run before the threads and processes
        that enforce the lease. The rank leaves its end to them for a while, because an exit code could count as the script's error."""
        deadline_ns = None
        while 0 < self._longs[8] < time.monotonic_ns():
            deadline_ns = deadline_ns or time.monotonic_ns() + KILL_SECONDS * 1e9
            if time.monotonic_ns() >= deadline_ns:
                fence("the lease ran out")
            time.sleep(RENEWAL_LOOK_SECONDS)

    def phase(self, phase):
        with self._phases:
            self._ints[38] = phase
            self.in_tail, self._restores = phase == Phase.TAIL, phase == Phase.RESTORING
        self.progressed()

    def seen(self, phase):
        """By a thread beside the main one: no progress. Whether a step is under way."""
        with self._phases:
            if self.in_tail:
                self._ints[38] = phase if phase == Phase.WAITING else Phase.TAIL
                return False
            if self._restores and self._ints[38] in (Phase.JOINING, Phase.RESTORING):  # one that joins is not blamed for waiting
                self._ints[38] = Phase.JOINING if phase == Phase.WAITING else Phase.RESTORING
            within = self._ints[38] in (Phase.COMPUTING, Phase.WAITING)
            if within:
                self._ints[38] = phase
            return within

    def spent(self, activity, duration_ns):
        """On steps; one thread."""
        self._longs[40 + activity] += duration_ns

    def overhead(self, bookkeeping_ns, checks_ns, snapshots_ns):
        """Publish the training time that Muster has taken since this process started."""
        self._longs[56] = int(bookkeeping_ns)
        self._longs[57] = int(checks_ns)
        self._longs[58] = int(snapshots_ns)

    def progressed(self):
        """Anything that shows that this worker does not hang."""
        self._longs[20] += 1

    def progress(self) -> int:
        """Changes with each sign of progress."""
        return self._longs[20]

    def agent_bytes(self) -> int:
        """Of states, that the agent has moved for any worker."""
        return self._longs[10]

    def reports_again(self, seconds: float) -> None:
        """If a long call holds the interpreter after that time, the agent takes its use of a CPU for progress. Not within a
        step on a GPU, where such a call is more likely to spin."""
        may_spin = self._ints[38] in (Phase.COMPUTING, Phase.WAITING) and uses_gpu()
        self._longs[25] = -1 if may_spin else time.monotonic_ns() + int(seconds * 1e9)

    def generation(self):
        """Entered last; 0 before the first."""
        return self._longs[16]

    def step(self):
        """Applied last."""
        return self._longs[17]

    def step_ns(self) -> int:
        """The duration of that step."""
        return self._longs[23]

    def entered(self, generation, step):
        self._longs[16] = generation
        self._longs[17] = step
        self._longs[18] = step

    def begins(self, step):
        self._longs[18] = step

    def applied(self, step, duration_ns, loss, units_per_second):
        self._doubles[21] = loss
        self._doubles[22] = units_per_second
        self._longs[23] = duration_ns
        self._longs[17] = step
        self.progressed()
