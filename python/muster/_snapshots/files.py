"""States in files, for a script that Muster has not started: under torchrun, or by itself."""

import contextlib
import logging
import os
import tempfile

from .._groups.spread import gather
from .._state.validation import warn
from . import signed_files
from .hoststates import Value, classes_of, fill, in_parts

FOLDER = "checkpoints"
KEPT = 2


class Files:
    """One file for each step, written by rank 0, in $MUSTER_CHECKPOINTS or ./checkpoints; all ranks have
    to see it."""

    def __init__(self):
        self._folder = os.environ.get("MUSTER_CHECKPOINTS", FOLDER)
        self._reached = -1  # the step that this process has loaded or saved last

    def save(self, step, state, durable):
        if in_parts(state):
            raise RuntimeError("muster.checkpoint cannot save a sharded state without Muster; start the script with `muster run`")
        if int(os.environ.get("RANK", 0)) > 0:
            return
        os.makedirs(self._folder, exist_ok=True)
        plain = {name: Value(value).state_dict() for name, value in state.items()}
        self._set_aside(step)
        signed_files.save({**plain, **classes_of(state)}, self._file("unfinished"), self._file(step))
        self._reached = step
        for old in self._steps()[:-KEPT]:
            logging.getLogger("muster").info("retention deletes a checkpoint: file=%s", self._file(old))
            os.unlink(self._file(old))
            with contextlib.suppress(FileNotFoundError):
                os.unlink(self._file(old) + signed_files.SUFFIX)

    def load(self, into):
        newest = gather(self._steps()[-1:])
        if any(steps != newest[0] for steps in newest):
            raise RuntimeError(
                f"the ranks see different checkpoints: folder={self._folder} steps={newest};"
                " set MUSTER_CHECKPOINTS to a folder that all ranks share"
            )
        if not newest[0]:
            return None
        (step,) = newest[0]
        state = signed_files.load(self._file(step))
        fill(into, state)
        self._reached = step
        return step, state

    def _set_aside(self, step):
        """Moves the files that this training does not continue, so that retention sees one history."""
        last = self._reached if step >= self._reached else step - 1
        others = [each for each in self._steps() if each > last]
        if others:
            folder = tempfile.mkdtemp(prefix="set-aside-", dir=self._folder)
            for path in [self._file(each) + suffix for each in others for suffix in ("", signed_files.SUFFIX)]:
                with contextlib.suppress(FileNotFoundError):
                    os.rename(path, os.path.join(folder, os.path.basename(path)))
            warn(f"training has not continued from the checkpoints of steps {others}, so they are set aside in {folder}")

    def _file(self, step):
        return os.path.join(self._folder, f"step-{step}.pt")

    def _steps(self):
        names = os.listdir(self._folder) if os.path.isdir(self._folder) else []
        numbers = (name[len("step-") : -len(".pt")] for name in names if name.startswith("step-"))
        return sorted(int(number) for number in numbers if number.isdigit())
