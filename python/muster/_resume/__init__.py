"""Lets a script that is restarted as a whole resume from memory, through the files of its framework's own save."""
