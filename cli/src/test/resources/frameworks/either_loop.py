"""Trains through `muster.elastic` or through Trainer, as its argument says."""

import sys

import muster
import rare_export
import rare_export_loop
import torch

if __name__ == "__main__":
    torch.manual_seed(0)
    if sys.argv[1] == "loop":
        muster.elastic(rare_export_loop.train)
        assert not torch.distributed.is_initialized()
    else:
        rare_export.with_trainer()
