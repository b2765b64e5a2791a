"""A model whose buffer also changes in an evaluation, as the observers of quantization-aware training do."""

import torch


class Observer(torch.nn.Module):
    def __init__(self):
        super().__init__()
        self.register_buffer("range", torch.ones(()))
        self.register_buffer("offset", torch.zeros(()))

    def forward(self, inputs):
        self.range.lerp_(inputs.detach().abs().max(), 0.5)
        return inputs / self.range.clone() + self.offset


def model():
    torch.manual_seed(1)
    return torch.nn.Sequential(torch.nn.Linear(8, 8), Observer(), torch.nn.Linear(8, 8))


def loader(rows):
    return torch.utils.data.DataLoader(torch.randn(rows, 8, generator=torch.Generator().manual_seed(rows)), batch_size=4)
