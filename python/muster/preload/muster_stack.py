"""Lets the agent see where the threads of this process are, also when it hangs."""

from __future__ import annotations

import _signal  # `signal` itself takes a moment to import, which scripts that do without it need not spend
import faulthandler

SIGNAL = 40  # a real-time signal with no other known use; the agent first checks that it is handled
STDERR = 2  # a file of the agent; one more would be seen by scripts that look at what is open


def begin() -> None:
    """From now on the signal has all threads written to standard error, as SIGQUIT has those of a JVM."""
    if _signal.getsignal(SIGNAL) == _signal.SIG_DFL:  # else the script has a use for it
        faulthandler.register(SIGNAL, file=STDERR, all_threads=True)
