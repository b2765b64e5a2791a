"""Scripts that are restarted as a whole: their progress, their stop, and the checkpoints that a kill has torn."""
