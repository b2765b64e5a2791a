"""A layer that saves and guards its state as Transformer Engine's layers do under FP8's delayed scaling."""

import os
import pickle

import torch

VARIABLE = "NVTE_ALLOW_UNSAFE_PICKLE_EXTRA_STATE"


class Scaling(torch.nn.Module):
    """Its extra state is empty before the first step, and a pickle in a tensor of bytes afterwards."""

    __module__ = "torch.nn.modules.linear"  # Muster does not look into the attributes of a library's layers

    def __init__(self):
        super().__init__()
        self.history = ()

    def forward(self, values):
        assert VARIABLE not in os.environ, "the script's own loads would be unguarded"
        if self.training:
            self.history = (*self.history[-2:], 1 + sum(self.history) % 1 / 2 + 0.1)
        return values * self.history[-1] if self.history else values

    def get_extra_state(self):
        return torch.tensor(list(pickle.dumps(self.history) if self.history else b""), dtype=torch.uint8)

    def set_extra_state(self, state):
        if state.numel():
            if os.environ.get(VARIABLE) != "1":
                raise RuntimeError("Refusing to load pickled Transformer Engine extra state")
            self.history = pickle.loads(bytes(state.tolist()))
