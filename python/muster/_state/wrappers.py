"""Records in a model's state dict which of its modules are data-parallel wrappers.

Their keys have a "module." that `muster checkpoints export --model-only` removes. From keys alone it could not tell
that from an attribute of the same name in the user's own module.
"""

from __future__ import annotations

from typing import Any

import torch
from torch.nn.parallel import DataParallel, DistributedDataParallel

DATA_PARALLEL = "muster.data_parallel"  # read by StateDicts.java; `load_state_dict` looks up only paths of modules


def state_dict_of(owner: Any) -> Any:
    """`owner.state_dict()`; that of a module has the paths of its wrappers in `_metadata`."""
    state = owner.state_dict()
    if isinstance(owner, torch.nn.Module) and isinstance(getattr(state, "_metadata", None), dict):
        modules = owner.named_modules(remove_duplicate=False)
        state._metadata[DATA_PARALLEL] = {path: {} for path, each in modules if isinstance(each, (DataParallel, DistributedDataParallel))}
    return state
