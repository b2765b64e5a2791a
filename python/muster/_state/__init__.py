"""The training state: what all ranks share, what each rank owns, validation and rollback."""
