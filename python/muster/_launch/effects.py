"""What a prelude does outside its process. Each effect happens once; a process that repeats the prelude finds the effect done."""

from __future__ import annotations

import json
import time
from collections.abc import Callable
from typing import NamedTuple

from .children import Children
from .files import RunFiles
from .folders import Folders
from .footprint import NO_FOOTPRINT, Footprint
from .host import HostNotes
from .native_writes import MAPPED, NativeFile, NativeWrites
from .own_output import OwnOutput
from .record import Record
from .saved_files import SavedFiles
from .sources import Sources, pack_edited, unpack_edited
from .trained_files import TrainedFiles

LAST_START = "last start"
NEEDS_EFFECTS = "the script needs its effects"


class ScriptStart(NamedTuple):
    """One start of the script by all ranks together.

    began: when the ranks last ran the script with its effects
    repeats: the ranks have run the script before, and continue from a step
    skips: the script's effects are still there
    """

    generation: int
    world_size: int
    began: float
    repeats: bool
    skips: bool


def next_start(former: ScriptStart | None, generation: int, world_size: int, resumes: bool, now: float) -> ScriptStart:
    """Pure. At another world size the script may write other files, such as a shard of the data for each rank.

    former: the newest start on this host, which another rank of the same generation may have noted"""
    if former and former.generation == generation:
        return former
    if former and resumes and former.world_size == world_size:
        return ScriptStart(generation, world_size, former.began, True, True)
    return ScriptStart(generation, world_size, now, resumes and former is not None, False)


def edited_sources(host: HostNotes, generation: int, world_size: int) -> bytes:
    """Returns what a new host needs to read the same sources as this host, when all ranks run the script again and resume."""
    start = next_start(_last_start(host), generation, world_size, True, time.time())
    return pack_edited(host, with_settings=start.skips and not host.has(NEEDS_EFFECTS)) if start.repeats else b""


def _last_start(host: HostNotes) -> ScriptStart | None:
    noted = host.noted(LAST_START)
    return ScriptStart(*json.loads(noted)) if noted else None


class Effects:
    """Made before the script starts.

    record: the ranks' record, if this process runs the prelude in a fake group
    resumes: the ranks run the script together, and then continue from a step
    first: the footprint of the run's first prelude, if this is a later prelude
    step: the step after which training resumes; 0 in a spare
    edited: the `edited_sources` of a host in the group
    """

    def __init__(
        self,
        host: HostNotes,
        record: Record | None,
        generation: int,
        world_size: int,
        resumes: bool,
        say: Callable[[str], None],
        first: Footprint = NO_FOOTPRINT,
        step: int = 0,
        edited: bytes = b"",
    ) -> None:
        self._host, self._say = host, say
        former = _last_start(host)
        if record:
            self.start = ScriptStart(record.generation, record.size, record.began, True, True)
        else:
            self.start = next_start(former, generation, world_size, resumes, time.time())
        if former is None or former.generation < self.start.generation:
            host.note(LAST_START, json.dumps(self.start).encode())
        self._is_known_here = former is not None
        self.skips = skips = self.start.skips and not host.has(NEEDS_EFFECTS)
        native = [NativeFile(*each) for each in first.native] if step else []
        self._saved = SavedFiles(native, step, say)
        for file in native:
            if file.kind == MAPPED:  # a mapping would stay with the substitute file that `RunFiles` gives the script
                host.note(f"rewritten {file.path}")
        former_sources = unpack_edited(edited, with_settings=not host.has(NEEDS_EFFECTS))
        self.sources = Sources(host, self.start.repeats, record.sources if record else b"", say, former_sources)
        self._folders, self.own_output = Folders(first, say), OwnOutput(host, first.absent, say)
        self.trained = TrainedFiles(step if resumes else 0, say)
        self.files = RunFiles(host, self.sources, self._folders, self.trained, self.start.began if skips else None)
        self.children = Children(host, skips)
        self.writes = None if record else NativeWrites()
        self._has_ended = False

    def end(self) -> None:
        """Training begins or resumes, or the script is restarted as a whole."""
        if not self._has_ended:
            self._has_ended = True
            if self.writes:
                self.writes.end()
            self.files.end()
            self.children.end()
            self.own_output.end()
            self._saved.put_back()
            for folder in self.files.new_folders()[:1] if self._is_known_here else ():
                self._say(f"a new process has made the folder {folder}, so the run's output may be in two places")

    def footprint(self) -> Footprint:
        """Returns the footprint of this process so far."""
        return self._folders.footprint()._replace(absent=tuple(self.own_output.absent))

    def may_have_caused_failure(self) -> bool:
        """The script has failed. If an effect was left out, that may be why, and later processes on this host have all effects."""
        is_suspect = not self._has_ended and (self.files.has_skipped or self.children.has_skipped)
        if is_suspect:
            self._host.note(NEEDS_EFFECTS)
        return is_suspect
