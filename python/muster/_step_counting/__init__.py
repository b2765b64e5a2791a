"""Counts the steps of training loops that no adapter follows, and finds the step at which they resume."""
