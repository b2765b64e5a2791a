"""Which samples a step uses and how they are loaded: sampler, mesh layout, micro-batches, DataLoader tuning."""
