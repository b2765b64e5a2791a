"""What the main thread is at, seen from beside it: PyTorch waits in calls that say nothing; but which call
it is, the interpreter knows."""

import dis
import enum
import functools
import threading
import time
from types import CodeType
from typing import Optional, Set

from . import work
from .page import Phase
from .pending import collective_pending, gpu_is_busy, uses_gpu
from .sampling import LOOK_SECONDS, Sampling
from .stacks import BACKWARD, Frame, WatchedThread, is_within

LOOKS_PER_HANG = 60

HOST_BARRIER = "/muster/_groups/host_barrier.py"
# Where Python code ends that waits for peers: DDP reduces within the backward pass.
WAITS = (BACKWARD, "/torch/distributed/", "/torch/nn/parallel/", "/muster/_groups/connecting.py", HOST_BARRIER)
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
SAVES = tuple(f"/muster/{name}.py" for name in ("_snapshots/saver", "_snapshots/hoststates", "_snapshots/files", "_tensors/cuda_threads"))

# The innermost one says it; all else is the forward pass.
PLACES = (
    *((file, Activity.SAVE) for file in SAVES),
    ("/torch/utils/data/", Activity.DATA),
    ("/torch/optim/", Activity.UPDATE),
    ("/torch/autograd/", Activity.BACKWARD),
    ("/torch/distributed/", Activity.WAIT),
    (HOST_BARRIER, Activity.WAIT),
)


# Code that moves, or waits for a child process, a compiler or the agent, may be getting on or polling for ever. Without
# measurable work it is given as long as PyTorch would wait for it. So is a rank that works on after its group has ended.
MOVES_SECONDS = 1800

# Any call can wait for the GPU, and the GPU for a peer. PyTorch is asked once the thread has not moved for this long.
STANDS_SECONDS = 0.5

# Work is measured only in a step that lasts longer than the interval, which follows the hang timeout.
MEASURES_PER_HANG = 10
MEASURE_SECONDS_MIN, MEASURE_SECONDS_MAX = 0.2, 1.0

# The GPU is asked only after a quarter of the hang timeout in one call, because that would break the capture of a CUDA graph.
GPU_ASKED_AFTER_SECONDS_MAX = 10.0

# Where Python waits for a child process, such as a program that scores samples. A data loader's workers are not among these.
CHILD_CALLS = ("/subprocess.py", "/multiprocessing/pool.py")

# Where a script that is restarted as a whole waits for the agent to save or restore.
RESUMES = ("/muster/_snapshots/store",)

# A call from these spins while it waits, in CUDA, NCCL or MPI.
SPINS = ("/torch/cuda/", "/torch/distributed/", "/torch/nn/parallel/", "/muster/_groups/", "/muster/_agent/")


class PhaseWatch:
    """Called again and again by one thread. A rank that is stuck in code of its own says COMPUTING
    and is found at once; those that wait for it say WAITING and are spared.

    A rank makes progress, for as long as it takes, while its training thread or autograd's threads compute or move bytes, or
    while it waits for threads, child processes or an agent that do. A wait that spins is no work.

    is_leaving: whether its group has ended, and it has yet to tell the agent that it has left"""

    def __init__(self, page, thread_id, native_id, hang_seconds=0.0, is_leaving=bool):
        self._longest_pause = max(LOOK_SECONDS, hang_seconds / LOOKS_PER_HANG)
        self._interval_ns = min(max(hang_seconds / MEASURES_PER_HANG, MEASURE_SECONDS_MIN), MEASURE_SECONDS_MAX) * 1e9
        self._gpu_asked_after_ns = min(max(hang_seconds / 4, STANDS_SECONDS), GPU_ASKED_AFTER_SECONDS_MAX) * 1e9
        self._sampling = Sampling(len(Activity), Activity.WAIT)
        self._page, self._is_leaving = page, is_leaving
        self._thread = WatchedThread(thread_id, native_id)
        self._looked_ns = time.monotonic_ns()
        self._place = None
        self._moved_ns = self._looked_ns
        self._stands_waiting = self._has_strayed = self._is_woken = False
        self._step = None
        self._step_began_ns = self._worked_ns = self._measured_ns = 0
        self._ticks = None  # of the processor, that the thread has used
        self._own, self._delegates = work.Meter(), work.Meter()
        self._autograd_ids = []
        self._agent_bytes = 0

    def look(self):
        """Returns the seconds until the next look."""
        own, frame = self._thread.sample()
        activity = activity_in(own)
        file = frame.f_code.co_filename if frame else ""
        now_ns = time.monotonic_ns()
        self._note_place(frame, now_ns)
        waits = activity == Activity.SAVE or (any(part in file for part in WAITS) and not (self._page.in_tail and WRITES in file))
        stands = now_ns - self._moved_ns > STANDS_SECONDS * 1e9
        waits = waits or self._has_strayed or _calls_wait(frame) or (stands and collective_pending())
        self._stands_waiting = stands and waits and not self._has_strayed
        if self._progresses(frame, activity, waits, now_ns):
            self._page.progressed()
        if self._page.seen(Phase.WAITING if waits else Phase.COMPUTING):
            self._sampling.stepped(self._step, self._page.step_ns())
            for each, seconds in self._sampling.spent(self._refined(activity), (now_ns - self._looked_ns) / 1e9):
                self._page.spent(each, int(seconds * 1e9))
        self._looked_ns = now_ns
        return min(self._longest_pause, self._sampling.pause_seconds())

    def _note_place(self, frame, now_ns):
        place, step = frame and (frame.f_code, frame.f_lasti), self._page.step()
        if step != self._step:
            self._step = step
            self._step_began_ns = self._worked_ns = self._measured_ns = now_ns
        self._has_strayed = place != self._place and self._stands_waiting  # a wait that polls is seen elsewhere now and then
        if place != self._place and not self._has_strayed:
            self._place, self._moved_ns = place, now_ns

    def _progresses(self, frame, activity, waits, now_ns):
        works = self._is_woken = False
        if frame and now_ns - self._measured_ns >= self._interval_ns:
            works = self._threads_work(frame, activity, now_ns) or self._others_work(frame, activity, now_ns)
            self._measured_ns = now_ns
        if self._is_leaving():  # the next group waits for this one
            return works and (activity == Activity.SAVE or now_ns - self._step_began_ns < MOVES_SECONDS * 1e9)
        if works:
            self._worked_ns = now_ns
            return True
        if self._page.in_tail:
            return self._is_excused(frame, activity, now_ns) or (not waits and self._is_active() and not self._spins(frame, now_ns))
        return now_ns - self._worked_ns < MOVES_SECONDS * 1e9 and self._is_excused(frame, activity, now_ns)

    def _threads_work(self, frame, activity, now_ns):
        if activity == Activity.BACKWARD and not self._autograd_ids:
            self._autograd_ids = work.autograd_threads()
        is_busy = self._own.is_busy(work.of_threads([self._thread.native_id, *self._autograd_ids]), now_ns)
        # A series of gloo's calls, as in the transfer of a state, looks like one long wait, but the thread wakes between them.
        self._is_woken = self._own.has_run and _calls_wait(frame) and not uses_gpu() and self._sleeps()
        return is_busy and (self._moved_ns > self._measured_ns or not (self._has_strayed or self._spins(frame, now_ns)))

    def _spins(self, frame, now_ns):
        """Whether a thread that uses a CPU at one place may be waiting."""
        file = frame.f_code.co_filename if frame else ""
        if not frame or (any(part in file for part in SPINS) and WRITES not in file) or _calls_wait(frame):
            return True
        if frame.f_lasti in _ends_of_while_loops(frame.f_code):  # one with a call in it would be seen at other places too
            return True
        return uses_gpu() and (now_ns - self._moved_ns < self._gpu_asked_after_ns or gpu_is_busy())

    def _others_work(self, frame, activity, now_ns):
        if activity == Activity.SAVE or is_within(frame, RESUMES):
            before, self._agent_bytes = self._agent_bytes, self._page.agent_bytes()
            return before != self._agent_bytes
        if self._moved_ns > self._measured_ns:
            return False
        delegates = _joins(frame) or is_within(frame, (*work.DELEGATES, *work.EXCUSES)) or self._waits_for_child(frame)
        return delegates and self._delegates.is_busy(work.of_delegates(self._thread.native_id), now_ns)

    def _is_excused(self, frame, activity, now_ns):
        if self._moved_ns == now_ns or self._is_woken or activity == Activity.SAVE:
            return True
        stands = now_ns - self._moved_ns > STANDS_SECONDS * 1e9
        return stands and (self._waits_for_child(frame) or is_within(frame, work.EXCUSES))

    def _waits_for_child(self, frame):
        return _in_child_call(frame) or self._thread.waits_for_child()

    def _is_active(self):
        """In a tail any use of a CPU counts, and so does a wait for a disk."""
        status = self._thread.status()
        before, self._ticks = self._ticks, status.ticks
        return status.waits_for_disk or before != self._ticks

    def _refined(self, activity):
        return Activity.WAIT if activity == Activity.BACKWARD and self._sleeps() else activity

    def _sleeps(self):
        """Within the backward pass that is waiting for the gradients of others."""
        return self._thread.status().sleeps


def _calls_wait(frame: Optional[Frame]) -> bool:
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


def _joins(frame: Frame) -> bool:
    """Whether it waits for the end of a thread."""
    return any(each is not None and each.f_code is threading.Thread.join.__code__ for each in (frame, frame.f_back))


@functools.lru_cache(maxsize=256)
def _ends_of_while_loops(code: CodeType) -> Set[int]:
    """The offsets of the jumps back, except those of `for` loops, which use up something."""
    instructions = [each for each in dis.get_instructions(code) if each.opname != "EXTENDED_ARG"]
    jumps = (each for each in instructions if "JUMP" in each.opname and each.argval <= each.offset)
    return {jump.offset for jump in jumps if next(each for each in instructions if each.offset >= jump.argval).opname != "FOR_ITER"}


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
