"""The buffers that differ between ranks. The state of the model has those of one rank only."""

from __future__ import annotations

from typing import Any

import torch

from . import values
from .values import Packer


class Buffers:
    """Of this rank, with the model as the strategy has wrapped it. DDP gives the buffers of rank 0 to the others before each
    batch, which then change them. FSDP, and DDP without `broadcast_buffers`, leave each rank its own."""

    def __init__(self, trainer: Any, packer: Packer) -> None:
        self._packer = packer
        is_own = not getattr(trainer.model, "broadcast_buffers", False)
        layers = dict(trainer.lightning_module.named_modules())
        norms = [each for each in layers.values() if isinstance(each, torch.nn.modules.batchnorm._NormBase)]
        counts = is_own or trainer.is_global_zero
        self._norms = [each for each in norms if counts and each.track_running_stats and not isinstance(each, torch.nn.SyncBatchNorm)]
        others = {name: layer for name, layer in layers.items() if is_own and trainer.world_size > 1 and layer not in norms}
        self._slots = {f"{name}.{key}": (layer, key) for name, layer in others.items() for key, _ in layer.named_buffers(recurse=False)}
        self._track(set())

    def _track(self, changed: set[str]) -> None:
        """Beyond those, only the buffers are recorded that change from now on. Keeping the tensors keeps their addresses in use."""
        self._changed = changed
        self._before = {name: (getattr(*slot), values.stamp(getattr(*slot))) for name, slot in self._slots.items()}

    def _statistics(self) -> list[torch.Tensor]:
        tensors = [tensor for layer in self._norms for tensor in (layer.running_mean, layer.running_var)]
        return [tensor for tensor in tensors if type(tensor) is torch.Tensor]

    def state(self) -> dict[str, Any]:
        """Batch normalization writes its running statistics without a trace, so they are always recorded."""
        now = {name: getattr(*slot) for name, slot in self._slots.items()}
        self._changed.update(name for name, value in now.items() if values.stamp(value) != self._before[name][1])
        small = [name for name in sorted(self._changed) if values.size(now[name]) <= values.BYTES_MAX]
        statistics = self._statistics()
        return {
            "statistics": torch.cat(statistics) if statistics else None,
            "buffers": {name: self._packer.pack(("buffer", name), now[name]) for name in small},
        }

    def load(self, state: dict[str, Any]) -> None:
        statistics = self._statistics()
        if statistics and state["statistics"] is not None:
            for tensor, saved in zip(statistics, state["statistics"].split([len(each) for each in statistics])):
                tensor.copy_(saved)
        buffers = {name: values.unpack(packed) for name, packed in state.get("buffers", {}).items() if name in self._slots}
        for name, saved in buffers.items():
            layer, key = self._slots[name]
            current = getattr(layer, key)
            if saved is not None and current is not None and current.shape == saved.shape:
                current.detach().copy_(saved)
            else:
                setattr(layer, key, saved)
        self._track(set(buffers))
