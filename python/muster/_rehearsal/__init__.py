"""A rank's part in `muster check --rehearse`: it describes each of its steps, and waits at some of them to be killed."""
