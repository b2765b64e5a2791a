"""Tells the files of a run from caches and temporary files."""

from __future__ import annotations

import os
import tempfile

from .._before_script import muster_attempts

is_scratch = muster_attempts.is_scratch


def is_within(path: str, folders: set[str]) -> bool:
    while path not in folders and path != os.sep:
        path = os.path.dirname(path)
    return path in folders


def is_temporary(path: str) -> bool:
    """Whether the path is in the folder for temporary files, and not in the script's working folder, which may be inside that folder."""
    folder = temporary_folder()
    return is_within(path, {folder}) and not is_within(path, {os.getcwd()} - {folder, os.sep})


def temporary_folder() -> str:
    """`tempfile.gettempdir` would fix the folder before the script has chosen one, and holds a lock while it tries each candidate."""
    chosen = (tempfile.tempdir, *map(os.environ.get, ("TMPDIR", "TEMP", "TMP")))
    return next((os.path.abspath(each) for each in chosen if each and os.path.isdir(each)), "/tmp")
