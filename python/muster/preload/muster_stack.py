"""Lets the agent see where the threads of this process are, also when it hangs."""

from __future__ import annotations

import _signal  # `signal` itself takes a moment to import, which scripts that do without it need not spend
import faulthandler
import os

SIGNAL = 40  # a real-time signal with no other known use; the agent first checks that it is handled
STDERR = 2  # a file of the agent; a further descriptor would be seen by scripts that list their open files


def begin() -> None:
    """From now on the signal dumps the stacks of all threads to standard error, as SIGQUIT does in a JVM."""
    if _signal.getsignal(SIGNAL) == _signal.SIG_DFL:  # otherwise the script uses the signal
        faulthandler.register(SIGNAL, file=STDERR, all_threads=True)


def begin_apart() -> None:
    """For a rank that has the agent's socket open anyway: the stacks go to a deleted file in the socket's folder, not to the rank's log."""
    try:
        path = os.path.join(os.path.dirname(os.environ["MUSTER_SOCKET"]), f"muster-stack-{os.getpid()}")
        file = os.open(path, os.O_WRONLY | os.O_CREAT | os.O_APPEND, 0o600)
        os.unlink(path)
    except (KeyError, OSError):
        file = STDERR
    if _signal.getsignal(SIGNAL) == _signal.SIG_DFL:
        faulthandler.register(SIGNAL, file=file, all_threads=True)
