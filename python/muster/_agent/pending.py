"""Whether this rank's GPU has an NCCL operation to finish, on any stream."""

from __future__ import annotations

import json
import sys
from typing import Any


def collective_pending() -> bool:
    """Any thread may ask. It neither imports PyTorch nor starts CUDA."""
    torch: Any = sys.modules.get("torch")
    try:
        return torch is not None and torch.cuda.is_initialized() and _pending(torch)
    except (AttributeError, ImportError, RuntimeError):  # PyTorch is being imported, or the GPU has failed
        return False


def _pending(torch: Any) -> bool:
    from . import nccl

    backends = nccl.backends()
    if not backends:
        return False
    dump = getattr(torch._C._distributed_c10d, "_dump_nccl_trace_json", None)
    statuses = json.loads(dump(includeCollectives=False)).get("pg_status") if dump else None
    if not statuses:  # the flight recorder is off, so a collective cannot be told from other work
        return not all(torch.cuda.default_stream(device).query() for device in _devices(torch))
    current = (statuses.get(str(getattr(backend, "uid", None))) for backend in backends)
    return any(status["last_enqueued_collective"] != status["last_completed_collective"] for status in current if status)


def _devices(torch: Any) -> list[int]:
    """The GPUs in use. The current device is a setting of each thread, and asking another GPU would create a context."""
    return [device for device in range(torch.cuda.device_count()) if torch._C._cuda_hasPrimaryContext(device)]
