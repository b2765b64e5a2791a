"""Programs that the muster command runs to read the command line of another launcher."""
