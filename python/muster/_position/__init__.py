"""The position in the training data, and the checks that a recovery has arrived there."""
