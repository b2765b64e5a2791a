"""Reads two distributed checkpoints of a model without Muster, and prints whether they are equal."""

import sys

import torch
from torch.distributed.checkpoint.format_utils import dcp_to_torch_save

for folder in sys.argv[1:]:
    dcp_to_torch_save(folder, f"{folder}.pt")
one, other = (torch.load(f"{folder}.pt") for folder in sys.argv[1:])
print("equal:", bool(one) and one.keys() == other.keys() and all(torch.equal(one[name], other[name]) for name in one))
