"""What Colossal-AI's Booster keeps outside the model's parameters and the inner optimizer's state.

The Booster's own checkpoints gather the state and round the master weights to 16 bits, so a snapshot has each rank's shards instead.
ZeRO's master weights are the inner optimizer's parameters, and need nothing here. Gemini keeps all weights in chunks.
"""

from __future__ import annotations

import sys
from collections.abc import Iterator, Sequence
from typing import Any

import torch

from ..._objects.ownership import comes_from
from ..._private_names import missing
from ..._private_names.others import OF_COLOSSAL

WRAPPER = "colossalai.interface.optimizer."
GEMINI = "colossalai.zero.gemini.gemini_optimizer."
ZERO = "colossalai.zero.low_level.low_level_optim."
SCALER = "colossalai.amp.naive_amp.grad_scaler."
FLOAT16 = "colossalai.amp.naive_amp.mixed_precision_mixin.fp16"


def scaling() -> list[tuple[Any, str]]:
    """Returns the class and the name of the method that scales a loss, if the script has imported that class."""
    return [(sys.modules[FLOAT16].FP16MixedPrecisionMixin, "pre_backward")] if FLOAT16 in sys.modules else []


class Boosted:
    """wrappers: the optimizers that a Booster has returned"""

    def __init__(self, wrappers: Sequence[Any]) -> None:
        self._wrappers = wrappers
        self._geminis = [each for each in wrappers if comes_from(type(each), GEMINI)]

    def obstacle(self) -> str | None:
        if any(each.gemini_manager.need_warmup for each in self._geminis):
            return "Gemini's placement_policy is not \"static\", and it refuses to evaluate before a process's first step"
        if any(getattr(each.optim, "offloader", None) for each in self._wrappers):
            return "Colossal-AI's optimizer offloads its state to NVMe"
        return missing("colossalai", OF_COLOSSAL) if self._wrappers else None

    def chunked(self) -> set[int]:
        """Returns the addresses of the parameters that have no memory of their own between two steps."""
        return {id(parameter) for each in self._geminis for parameter in (*each.module.fp16_params, *each.param_to_chunk16)}

    def _chunks(self) -> Iterator[Any]:
        for gemini in self._geminis:
            yield from dict.fromkeys(map(gemini.chunk_manager.get_chunk, gemini.module.fp16_params))

    def shards(self) -> list[torch.Tensor]:
        """Returns this rank's part of each chunk, from the master weights where the chunk has them."""
        return [(each.paired_chunk or each).payload for each in self._chunks()]

    def wait(self) -> None:
        """With `overlap_allgather`, the new weights arrive during the next forward pass."""
        for each in self._wrappers:
            if comes_from(type(each), ZERO):
                each._force_wait_all_gather()

    def load(self, shards: Sequence[torch.Tensor]) -> None:
        chunks = list(self._chunks())
        if [each.payload.shape for each in chunks] != [each.shape for each in shards]:
            raise RuntimeError("the model or Gemini's chunks have changed")
        for chunk, shard in zip(chunks, shards):
            for each in filter(None, (chunk, chunk.paired_chunk)):
                each.payload.copy_(shard)
                each.cpu_vis_flag = each.payload is each.cpu_shard  # or a pinned copy on the host would count as current
        for gemini in self._geminis:
            for parameter, chunk in gemini.param_to_chunk16.items():  # a load casts the optimizer's state to this type
                parameter.data = parameter.data.to((chunk.paired_chunk or chunk).dtype)
