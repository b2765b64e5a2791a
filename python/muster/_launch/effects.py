"""What a prelude does outside its process. It happens once; a process that repeats the prelude finds it done."""

from __future__ import annotations

import time
from collections.abc import Callable

from .children import Children
from .files import RunFiles
from .host import HostNotes
from .record import Record
from .sources import Sources

BEGAN = "began"
UNSPARING = "the script needs its effects"


class Effects:
    """Made before the script starts.

    record: of the ranks, if this process stands in
    resumes: the ranks run the script together, and then continue from a step
    began: when the ranks first began the script
    """

    def __init__(self, host: HostNotes, record: Record | None, resumes: bool, is_spare: bool, say: Callable[[str], None]) -> None:
        self._host, self._say = host, say
        noted = host.noted(BEGAN)
        self._is_known_here = noted is not None
        times = [*([float(noted)] if noted and (record or resumes) else []), *([record.began] if record else [])]
        self.repeats, self.began = bool(times), min(times, default=time.time())
        if not noted:
            host.note(BEGAN, repr(self.began).encode())
        spares = self.repeats and not host.has(UNSPARING)
        self.sources = Sources(host, self.repeats, record.sources if record else b"", say)
        self.files = RunFiles(host, self.sources, self.began if spares else None, is_spare)
        self.children = Children(host, spares)
        self._has_ended = False

    def end(self) -> None:
        """Training begins or resumes, or the script is restarted as a whole."""
        if not self._has_ended:
            self._has_ended = True
            self.files.end()
            self.children.end()
            for folder in self.files.new_folders()[:1] if self._is_known_here else ():
                self._say(f"a new process has made the folder {folder}, so the run's output may be in two places")

    def blames_itself(self) -> bool:
        """The script has failed. If an effect was left out, that may be why, and later processes on this host have all effects."""
        is_suspect = not self._has_ended and (self.files.has_spared or self.children.has_spared)
        if is_suspect:
            self._host.note(UNSPARING)
        return is_suspect
