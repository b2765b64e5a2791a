"""Reads what this rank has called from PyTorch's flight recorder, which is on by default and holds the last 2,000 calls."""

from __future__ import annotations

import math
import os
import pickle
import sys
from typing import Any

from . import collective_sites as sites
from .collective_verdict import Call, Group, Report, rank_list

C10D = "torch.distributed.distributed_c10d"
DUMPS = ("_dump_fr_trace", "_dump_nccl_trace")  # gloo's recorder and NCCL's
NEIGHBORS = 16  # calls of a group that are reported before and after its first pending one
SHAPES_MAX = 3
UNEVEN = ("all_to_all", "coalesced", "sparse")  # ranks may pass different sizes
DTYPES = {"Float": "float32", "Double": "float64", "Half": "float16", "Long": "int64", "Int": "int32", "Char": "int8", "Byte": "uint8"}


def recorded(since_ns: int, stacks: bool) -> list[dict[str, Any]]:
    """The recorder's entries of the current groups, oldest first. There are none if it is off, or PyTorch has none.

    since_ns: when this rank joined its generation, on the wall clock; earlier groups had the same names"""
    native = sys.modules["torch"]._C._distributed_c10d
    dumps = [getattr(native, name) for name in (DUMPS if uses_cuda() else DUMPS[:1]) if hasattr(native, name)]
    if uses_cuda():
        from .._agent import nccl2

        dumps += nccl2.recorders("_dump_fr_trace")
    entries = [entry for dump in dumps for entry in pickle.loads(dump(True, stacks and _can_read_stacks(), False)).get("entries", ())]
    entries = [entry for entry in entries if entry["time_created_ns"] >= since_ns and "process_group" in entry]
    newest = {_group_name(entry): entry["pg_id"] for entry in entries}  # a script may destroy its groups and make others
    return [entry for entry in entries if entry["pg_id"] == newest[_group_name(entry)]]


def _can_read_stacks() -> bool:
    """PyTorch imports its compiler to read them, which takes seconds and breaks an import on another thread.
    Making an optimizer has usually imported it."""
    return "_inductor" in vars(sys.modules["torch"])


def uses_cuda() -> bool:
    """It neither imports PyTorch nor starts CUDA."""
    cuda = sys.modules.get("torch.cuda")
    return bool(cuda and hasattr(cuda, "is_initialized") and cuda.is_initialized())


def is_blocked(stack: list[sites.Frame], entries: list[dict[str, Any]]) -> bool:
    """Whether a thread that does not move is waiting for other ranks, rather than computing or sleeping."""
    pending = [entry for entry in entries if _is_pending(entry)]
    if any(map(_is_nccl_collective, pending)):
        return True  # any call can wait for the GPU
    function = sites.function_in(stack)
    if function == sites.BACKWARD and not entries:
        return not uses_cuda()  # with a GPU the thread also sleeps while the backward pass computes
    if function in ("", sites.WAIT, sites.BACKWARD):
        return bool(pending) and (bool(function) or "/torch/" in stack[0].file)
    return True


def report(step: int, stack: list[sites.Frame], entries: list[dict[str, Any]]) -> Report:
    """Returns the report of this rank's collectives. `stack` is that of its training thread."""
    folders = {os.path.dirname(file): name for name in sites.FRAMEWORKS if (file := getattr(sys.modules.get(name), "__file__", None))}
    function = sites.function_in(stack)
    here = sites.site(stack, folders)
    by_group: dict[str, dict[int, dict[str, Any]]] = {}
    for entry in entries:
        if not entry.get("is_p2p"):
            by_group.setdefault(_group_name(entry), {})[entry["collective_seq_id"]] = entry
    members = _members() if by_group else {}
    on_gpu = (_group_name(entry) for entry in entries if _is_pending(entry) and _is_nccl_collective(entry))
    running = next(on_gpu, None)
    groups = {}
    for name, numbered in by_group.items():
        first = min((number for number, entry in numbered.items() if _is_pending(entry)), default=max(numbered))
        calls = [_call(entry, here, folders) for number, entry in sorted(numbered.items()) if abs(number - first) <= NEIGHBORS]
        if name.startswith("nccl") and name != running:
            calls = [call._replace(queued=call.pending) for call in calls]
        groups[name] = _group(members.get(name.partition(":")[2]), numbered[first], max(numbered), calls)
    place = f"the backward pass {_line(here)}" if function == sites.BACKWARD else f"{function or 'a call'} {here}"
    return Report(step, function, place, groups, _has_subgroups(), sites.ends_training(stack))


def _line(site: str) -> str:
    return site if site.startswith("at ") else site[site.index(" at ") + 1 :]


def _group(members: list[int] | None, entry: dict[str, Any], last: int, calls: list[Call]) -> Group:
    name, description = entry["process_group"]
    if description == "default_pg":
        return Group("the default group", None, last, calls)
    title = f"group {name if description in ('', 'undefined') else description}"
    return Group(f"{title} ({rank_list(members)})" if members else title, members, last, calls)


def _has_subgroups() -> bool:
    c10d = sys.modules[C10D]
    return len(c10d._world.pg_map if hasattr(c10d, "_world") else c10d._pg_map) > 1


def _members() -> dict[str, list[int]]:
    world = getattr(sys.modules[C10D], "_world", None)
    return {name: sorted(world.pg_group_ranks.get(group, ())) for group, name in list(world.pg_names.items())} if world else {}


def _group_name(entry: dict[str, Any]) -> str:
    """The backends of one group count their calls separately."""
    return f"{entry['profiling_name'].partition(':')[0]}:{entry['process_group'][0]}"


def _is_nccl_collective(entry: dict[str, Any]) -> bool:
    return _group_name(entry).startswith("nccl") and not entry.get("is_p2p")


def _is_pending(entry: dict[str, Any]) -> bool:
    """A call of gloo never has the state `completed`."""
    return not entry["retired"] and entry["state"] != "completed"


def _call(entry: dict[str, Any], here: str, folders: dict[str, str]) -> Call:
    operation = entry["profiling_name"].partition(":")[2]
    side = "output" if operation == "scatter" else "input"  # only the root of a scatter has an input
    dtypes = [DTYPES.get(name, name.lower()) for name in entry.get(f"{side}_dtypes", ())]
    tensors = [] if "barrier" in operation else list(zip(dtypes, entry[f"{side}_sizes"]))
    even = not any(word in operation for word in UNEVEN)
    signature = repr((operation, [(dtype, math.prod(shape)) for dtype, shape in tensors] if even else sorted(set(dtypes))))
    shapes = [f"{dtype}{list(shape)}" for dtype, shape in tensors[:SHAPES_MAX]] + ["..."] * (len(tensors) > SHAPES_MAX)
    stack = [sites.Frame(frame["filename"], frame["line"], frame["name"]) for frame in entry.get("frames", ())]
    function = sites.function_in(stack)
    name = operation if function in ("", sites.WAIT, sites.BACKWARD) else function
    if stack:
        site = sites.site(stack, folders)
    elif "frames" in entry:  # a thread without Python code, as autograd has one for each GPU
        site = f"by the backward pass (its rank is now {_line(here)})"
    else:
        site = here if _is_pending(entry) else "at an unknown line"
    return Call(entry["collective_seq_id"], signature, f"{name}({', '.join(shapes)}) {site}", _is_pending(entry))
