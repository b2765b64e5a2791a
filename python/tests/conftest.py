"""Lets the tests run on Python 3.8. The package itself may not rely on this: test_oldest.py checks its sources."""

import os

if not hasattr(os, "waitstatus_to_exitcode"):
    os.waitstatus_to_exitcode = lambda status: -os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)
