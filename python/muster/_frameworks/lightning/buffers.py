"""The running statistics of batch normalization, which differ between ranks. The state of the model has those of one rank only."""

from __future__ import annotations

from typing import Any

import torch

from ..._objects import packing
from ..._state.running_statistics import Statistics


class Buffers(Statistics):
    """This rank's buffers, in the model as the strategy has wrapped it. DDP gives the buffers of rank 0 to the others before each
    batch, which then change them. FSDP, and DDP without `broadcast_buffers`, leave each rank its own."""

    def __init__(self, trainer: Any) -> None:
        self._by_name = layers = dict(trainer.lightning_module.named_modules())
        norms = [each for each in layers.values() if isinstance(each, torch.nn.modules.batchnorm._NormBase)]
        self._is_broadcast = bool(getattr(trainer.model, "broadcast_buffers", False))
        self._is_recorded = True
        counts = not self._is_broadcast or trainer.is_global_zero
        super().__init__([each for each in norms if counts and each.track_running_stats and not isinstance(each, torch.nn.SyncBatchNorm)])

    def tensors(self) -> list[torch.Tensor]:
        """The buffers' tensors, without those of a lazy layer that has not run yet."""
        return [tensor for tensor in super().tensors() if type(tensor) is torch.Tensor]

    def leave_to(self, recorded: Statistics) -> None:
        """A second copy would wait for the GPU again. Without a broadcast it is needed: after a resize, `recorded` is rank 0's."""
        self._is_recorded = not (self._is_broadcast and recorded.includes(self))

    def read_ahead(self) -> None:
        if self._is_recorded:
            super().read_ahead()

    def state(self) -> dict[str, Any]:
        return {"statistics": self.state_dict() if self._layers and self._is_recorded else None}

    def load(self, state: dict[str, Any]) -> None:
        if self.tensors() and state["statistics"] is not None:
            self.load_state_dict(state["statistics"])
        for name, packed in state.get("buffers", {}).items():  # a state from before the script's objects were walked has others too
            layer, _, key = name.rpartition(".")
            if layer in self._by_name:
                setattr(self._by_name[layer], key, packing.unpack(packed))
