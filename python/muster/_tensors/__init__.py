"""Tensors and shards of tensors: flattening of state dicts, coalescing, safetensors files."""
