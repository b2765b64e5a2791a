"""The running statistics of batch normalization, which differ between ranks. The state of the model has those of one rank only."""

from __future__ import annotations

from typing import Any

import torch

from ..._state.running_statistics import tensors_of
from . import values


class Buffers:
    """Of this rank, with the model as the strategy has wrapped it. DDP gives the buffers of rank 0 to the others before each
    batch, which then change them. FSDP, and DDP without `broadcast_buffers`, leave each rank its own."""

    def __init__(self, trainer: Any) -> None:
        self._layers = layers = dict(trainer.lightning_module.named_modules())
        norms = [each for each in layers.values() if isinstance(each, torch.nn.modules.batchnorm._NormBase)]
        counts = not getattr(trainer.model, "broadcast_buffers", False) or trainer.is_global_zero
        self._norms = [each for each in norms if counts and each.track_running_stats and not isinstance(each, torch.nn.SyncBatchNorm)]

    def _statistics(self) -> list[torch.Tensor]:
        return [tensor for tensor in tensors_of(self._norms) if type(tensor) is torch.Tensor]

    def state(self) -> dict[str, Any]:
        statistics = self._statistics()
        return {"statistics": torch.cat(statistics) if statistics else None}

    def load(self, state: dict[str, Any]) -> None:
        statistics = self._statistics()
        if statistics and state["statistics"] is not None:
            for tensor, saved in zip(statistics, state["statistics"].split([len(each) for each in statistics])):
                tensor.copy_(saved)
        for name, packed in state.get("buffers", {}).items():  # a state from before the script's objects were walked has others too
            layer, _, key = name.rpartition(".")
            if layer in self._layers:
                setattr(self._layers[layer], key, values.unpack(packed))
