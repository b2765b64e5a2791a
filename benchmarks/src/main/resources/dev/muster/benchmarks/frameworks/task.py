"""The data and the plain PyTorch model of the benchmark's scripts."""

from __future__ import annotations

import torch

VOCABULARY, WIDTH, LENGTH, BATCH = 256, 128, 32, 8


def rows(count: int, seed: int) -> list[torch.Tensor]:
    """Sequences of tokens that count upwards, so that the loss falls."""
    starts = torch.randint(VOCABULARY, (count, 1), generator=torch.Generator().manual_seed(seed))
    return list((starts + torch.arange(LENGTH)) % VOCABULARY)


class LanguageModel(torch.nn.Module):
    """A transformer with dropout that returns its loss."""

    def __init__(self) -> None:
        super().__init__()
        self.words = torch.nn.Embedding(VOCABULARY, WIDTH)
        self.layers = torch.nn.ModuleList(torch.nn.TransformerEncoderLayer(WIDTH, 4, 4 * WIDTH, batch_first=True) for _ in range(2))
        self.head = torch.nn.Linear(WIDTH, VOCABULARY)

    def forward(self, tokens: torch.Tensor) -> torch.Tensor:
        hidden = self.words(tokens[:, :-1])
        mask = torch.nn.Transformer.generate_square_subsequent_mask(LENGTH - 1)
        for layer in self.layers:
            hidden = layer(hidden, mask, is_causal=True)
        return torch.nn.functional.cross_entropy(self.head(hidden).flatten(0, 1), tokens[:, 1:].flatten())
