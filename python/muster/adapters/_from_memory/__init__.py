"""Frameworks that do not recover in place: all ranks run the script again, and the framework resumes from a snapshot."""
