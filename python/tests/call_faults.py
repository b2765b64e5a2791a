"""Finds a depth of the stack at which each call costs a page fault."""

import gc
import resource

CALLS, DEPTHS = 200, 400


def _layer(a=0, b=0, c=0, d=0, e=0, f=0, g=0, h=0, i=0, j=0, k=0, m=0, n=0, o=0, p=0, q=0, r=0, s=0, t=0, u=0):
    """Its frame is larger than that of `_most_faults`, so at some depth it is the first that does not fit."""


def _most_faults(depth):
    before = resource.getrusage(resource.RUSAGE_THREAD).ru_minflt
    for _ in range(CALLS):
        _layer()
    faults = resource.getrusage(resource.RUSAGE_THREAD).ru_minflt - before
    return max(faults, _most_faults(depth - 1)) if depth else faults


def assert_calls_do_not_fault():
    """In a forked process."""
    gc.disable()  # a collection would copy the pages of the parent
    assert _most_faults(DEPTHS) < CALLS // 2
