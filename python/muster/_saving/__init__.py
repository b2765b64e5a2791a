"""Snapshots and checkpoints: handing a state to the agent and reading it back, or plain files without Muster."""
