"""What the main thread is at, seen from beside it: PyTorch waits in calls that say nothing; but which call
it is, the interpreter knows."""

import dis
import enum
import functools
import os
import sys
import time
import weakref
from types import CodeType, FrameType
from typing import Optional, Set

from .page import Phase
from .pending import collective_pending
from .sampling import LOOK_SECONDS, Sampling

LOOKS_PER_HANG = 60
STAT_BYTES = 400

HOST_BARRIER = "/muster/_groups/host_barrier.py"
# Where Python code ends that waits for peers: DDP reduces within the backward pass.
WAITS = ("/torch/autograd/", "/torch/distributed/", "/torch/nn/parallel/", "/muster/_groups/connecting.py", HOST_BARRIER)
# Within these a rank writes files.
WRITES = "/torch/distributed/checkpoint/"


class Activity(enum.IntEnum):
    """As in the Java class of this name."""

    DATA = 0
    FORWARD = 1
    BACKWARD = 2
    WAIT = 3
    UPDATE = 4
    SAVE = 5


# Where this package waits for the agent, which may take a state to a slow storage.
SAVES = tuple(f"/muster/_saving/{name}.py" for name in ("saver", "hoststates", "files"))

# The innermost one says it; all else is the forward pass.
PLACES = (
    *((file, Activity.SAVE) for file in SAVES),
    ("/torch/utils/data/", Activity.DATA),
    ("/torch/optim/", Activity.UPDATE),
    ("/torch/autograd/", Activity.BACKWARD),
    ("/torch/distributed/", Activity.WAIT),
    (HOST_BARRIER, Activity.WAIT),
)


# An evaluation between two steps may take long, and moves through code all the time; a rank that is stuck
# does not. Nor does one that waits for the agent to save, which is no fault of its own. Whoever does
# either without end is given as long as PyTorch would wait for it.
MOVES_SECONDS = 1800

# Any call can wait for the GPU, and the GPU for a peer. PyTorch is asked once the thread has not moved for this long.
STANDS_SECONDS = 0.5


# Where Python waits for a child process, such as a program that scores samples. A data loader's workers are not among these.
CHILD_CALLS = ("/subprocess.py", "/multiprocessing/pool.py")


class PhaseWatch:
    """Called again and again by one thread. A rank that is stuck in code of its own says COMPUTING
    and is found at once; those that wait for it say WAITING and are spared."""

    def __init__(self, page, thread_id, native_id, hang_seconds=0.0):
        self._longest_pause = max(LOOK_SECONDS, hang_seconds / LOOKS_PER_HANG)
        self._sampling = Sampling(len(Activity), Activity.WAIT)
        self._page = page
        self._thread_id = thread_id
        self._state = f"/proc/self/task/{native_id}/stat"
        self._stat: Optional[int] = None
        self._looked_ns = time.monotonic_ns()
        self._place = None
        self._moved_ns = self._looked_ns
        self._step = None
        self._step_began_ns = 0
        self._ticks = None  # of the processor, that the thread has used

    def look(self):
        """Returns the seconds until the next look."""
        frame = sys._current_frames().get(self._thread_id)
        file = frame.f_code.co_filename if frame else ""
        activity = activity_in(frame)
        self._note_moves(frame, activity)
        now_ns = time.monotonic_ns()
        waits = activity == Activity.SAVE or (any(part in file for part in WAITS) and not (self._page.in_tail and WRITES in file))
        waits = waits or _calls_wait(frame) or (now_ns - self._moved_ns > STANDS_SECONDS * 1e9 and collective_pending())
        if self._page.in_tail and not waits and self._works():
            self._page.progressed()
        if self._page.seen(Phase.WAITING if waits else Phase.COMPUTING):
            self._sampling.stepped(self._step, self._page.step_ns())
            for each, seconds in self._sampling.spent(self._refined(activity), (now_ns - self._looked_ns) / 1e9):
                self._page.spent(each, int(seconds * 1e9))
        self._looked_ns = now_ns
        return min(self._longest_pause, self._sampling.pause_seconds())

    def _note_moves(self, frame, activity):
        place = frame and (frame.f_code, frame.f_lasti)
        step, now_ns = self._page.step(), time.monotonic_ns()
        if step != self._step:
            self._step, self._step_began_ns = step, now_ns
        moves = place != self._place or activity == Activity.SAVE
        stands = not moves and now_ns - self._moved_ns > STANDS_SECONDS * 1e9
        is_patient = stands and (_in_child_call(frame) or waits_for_child(os.path.dirname(self._state)))
        if (moves or is_patient) and (self._page.in_tail or now_ns - self._step_began_ns < MOVES_SECONDS * 1e9):
            self._page.progressed()
        if moves:
            self._moved_ns = now_ns
        self._place = place

    def _works(self):
        """One call can take minutes to save a model: it computes, or waits for a disk."""
        fields = self._status().split()
        before, self._ticks = self._ticks, fields[11:13]
        return fields[0] == b"D" or before != self._ticks

    def _refined(self, activity):
        return Activity.WAIT if activity == Activity.BACKWARD and self._sleeps() else activity

    def _sleeps(self):
        """Within the backward pass that is waiting for the gradients of others."""
        return self._status().startswith(b"S")

    def _status(self) -> bytes:
        """The fields after the thread's name. The file stays open, since each system call hands the interpreter over."""
        if self._stat is None:
            self._stat = os.open(self._state, os.O_RDONLY)
            weakref.finalize(self, os.close, self._stat).atexit = False
        return os.pread(self._stat, STAT_BYTES, 0).rpartition(b") ")[2]


def _calls_wait(frame: Optional[FrameType]) -> bool:
    """The `wait` of an asynchronous collective leaves no frame of PyTorch. That of an event or a process has frames of its own."""
    return frame is not None and "wait" in frame.f_code.co_names and frame.f_lineno in _lines_with_wait(frame.f_code)


@functools.lru_cache(maxsize=256)
def _lines_with_wait(code: CodeType) -> Set[Optional[int]]:
    starts, line, found = dict(dis.findlinestarts(code)), None, set()
    for instruction in dis.get_instructions(code):
        line = starts.get(instruction.offset, line)
        if instruction.opname in ("LOAD_METHOD", "LOAD_ATTR") and instruction.argval == "wait":
            found.add(line)
    return found


def _in_child_call(frame):
    while frame and frame.f_code.co_filename.endswith(("/selectors.py", "/threading.py")):
        frame = frame.f_back
    return frame is not None and frame.f_code.co_filename.endswith(CHILD_CALLS)


def waits_for_child(task):
    """Whether the thread with this folder in /proc sleeps until a child process ends, as in `os.system`."""
    try:
        with open(os.path.join(task, "wchan")) as file:
            return file.read() in ("do_wait", "kernel_wait4")
    except OSError:
        return False


@functools.lru_cache(maxsize=1024)
def _activity_of(file):
    return next((activity for part, activity in PLACES if part in file), None)


def activity_in(frame):
    while frame:
        activity = _activity_of(frame.f_code.co_filename)
        if activity is not None:
            return activity
        frame = frame.f_back
    return Activity.FORWARD
