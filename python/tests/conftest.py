"""Lets the tests run on Python 3.8 to 3.15. The package itself may not rely on this: test_oldest.py checks its sources."""

import multiprocessing
import os

if not hasattr(os, "waitstatus_to_exitcode"):
    os.waitstatus_to_exitcode = lambda status: -os.WTERMSIG(status) if os.WIFSIGNALED(status) else os.WEXITSTATUS(status)

# Since Python 3.14, a fork server starts a loader's workers, and each worker would import PyTorch again.
multiprocessing.set_forkserver_preload(["torch", "pytest"])
