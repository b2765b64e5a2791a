"""The names of PyTorch's NCCL backends that recovery in place relies on: private ones, and public ones that only some releases have."""

from __future__ import annotations

import torch
import torch.distributed as dist

from . import missing

C10D = "torch.distributed.distributed_c10d"

OF_BOTH = (
    f"{C10D}:ProcessGroup.abort",
    f"{C10D}:ProcessGroupNCCL.get_error",
    f"{C10D}:ProcessGroup._get_backend | {C10D}:ProcessGroup.get_backend",
    f"{C10D}:_new_group_with_tag(backend, backend_options, device_id)",
    f"{C10D}:_world.pg_coalesce_state",
)

OF_NCCL = (f"{C10D}:_abort_process_group",)

OF_NCCL2 = (
    f"{C10D}:ProcessGroupNCCL2.comm_ptr",
    f"{C10D}:ProcessGroupNCCL2.Options.lazy_init",
    f"{C10D}:new_group(sort_ranks)",
    "torch.distributed.device_mesh:split_group",
)

# Used where PyTorch has them. Without them a waiting rank is recognized by its default stream, and mismatched collectives are
# reported without their sizes. `nccl2.without_warnings` also uses the variable FLAGS_caffe2_log_level of libc10.
IF_PRESENT = (
    "torch._C:_cuda_hasPrimaryContext",
    "torch._C:_distributed_c10d._dump_fr_trace",
    "torch._C:_distributed_c10d._dump_fr_trace_json",
    "torch._C:_distributed_c10d._dump_nccl_trace",
    "torch._C:_distributed_c10d._dump_nccl_trace_json",
)


def has_only_nccl2() -> bool:
    """Whether ProcessGroupNCCL is another name of ProcessGroupNCCL2, as from PyTorch 2.16 on."""
    return hasattr(dist, "ProcessGroupNCCL") and dist.ProcessGroupNCCL.__name__ == "ProcessGroupNCCL2"


def lacking() -> str | None:
    """The first name that this PyTorch lacks, as a phrase that follows "because". None in a build without NCCL."""
    if not hasattr(dist, "ProcessGroupNCCL"):
        return None
    return missing("torch", OF_BOTH + (OF_NCCL2 if has_only_nccl2() else OF_NCCL))


def obstacle() -> str | None:
    """What `lacking` returns, or None if this host has no GPU: PyPI's PyTorch has NCCL everywhere."""
    reason = lacking()
    return reason if reason and torch.cuda.device_count() else None
