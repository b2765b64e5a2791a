"""Megatron 0.17's `pretrain` on made-up tokens. It takes the flags of `pretrain_gpt.py`, which the wheel lacks."""

from __future__ import annotations

from typing import Any

import torch
from megatron.core.enums import ModelType
from megatron.core.models.gpt import GPTModel, gpt_layer_specs
from megatron.training import arguments, get_args, pretrain
from timeline import Timeline


class Counting(torch.utils.data.Dataset):  # type: ignore[type-arg]
    def __len__(self) -> int:
        return 1 << 24

    def __getitem__(self, index: int) -> torch.Tensor:
        return (index + torch.arange(get_args().seq_length + 1)) % 127


def model(pre_process: bool = True, post_process: bool = True, **_: Any) -> Any:
    args = get_args()
    args.async_save = bool(args.save)  # in a forked writer: --async-save insists on one that needs CUDA IPC, which the emulator lacks
    config, layer = arguments.core_transformer_config_from_args(args), gpt_layer_specs.get_gpt_layer_local_spec()
    return GPTModel(config, layer, args.padded_vocab_size, args.seq_length, pre_process, post_process)


def mean_loss(losses: torch.Tensor) -> tuple[torch.Tensor, dict[str, torch.Tensor]]:
    return losses.mean(), {"lm loss": losses.mean().detach()}


def forward(batches: Any, gpt: Any) -> tuple[torch.Tensor, Any]:
    tokens = next(batches).cuda()
    positions = torch.arange(tokens.shape[1] - 1, device="cuda").expand(len(tokens), -1)
    return gpt(tokens[:, :-1], positions, None, labels=tokens[:, 1:]), mean_loss


def datasets(*_: Any) -> tuple[Counting, None, None]:
    return Counting(), None, None


if __name__ == "__main__":
    Timeline()
    datasets.is_distributed = True  # type: ignore[attr-defined]
    pretrain(datasets, model, ModelType.encoder_or_decoder, forward)
