"""Lets native libraries in a parent see that Python has started.

From 3.15 on, `Py_IsInitialized` is false until `sitecustomize` has returned, and a parent lives inside that import. PyTorch then
leaves out references to tensors, and a rank aborts when it frees a tensor. Earlier Pythons had set the flag by then.
"""

from __future__ import annotations

import sys

FINALIZING_AT = 32  # the entry of CPython's table for debuggers (PEP 768) with the place of the field that follows the flag


def announce() -> bool:
    """Sets the flag. Returns False if this Python keeps the flag elsewhere, and changes nothing then."""
    if sys.version_info < (3, 15):
        return True
    try:
        import ctypes

        api = ctypes.pythonapi
        runtime = ctypes.addressof(ctypes.c_char.in_dll(api, "_PyRuntime"))
    except (ImportError, ValueError):
        return False
    if api.Py_IsInitialized() or ctypes.string_at(runtime, 8) != b"xdebugpy":
        return bool(api.Py_IsInitialized())
    end = runtime + ctypes.c_uint64.from_address(runtime + FINALIZING_AT).value
    stages = (ctypes.c_int * 4).from_address(end - 16)  # preinitialized, core initialized, initialized, and padding
    if stages[:] != [1, 1, 0, 0]:
        return False
    stages[2] = 1
    stages[2] = api.Py_IsInitialized()
    return bool(stages[2])
