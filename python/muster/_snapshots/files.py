"""States in files, for a script that Muster has not started: under torchrun, or by itself."""

import contextlib
import os

from .._groups.spread import gather
from . import signed_files
from .hoststates import Value, classes_of, fill, in_parts

FOLDER = "checkpoints"
KEPT = 2


class Files:
    """One file for each step, written by rank 0, in $MUSTER_CHECKPOINTS or ./checkpoints; all ranks have
    to see it."""

    def __init__(self):
        self._folder = os.environ.get("MUSTER_CHECKPOINTS", FOLDER)

    def save(self, step, state, durable):
        if in_parts(state):
            raise RuntimeError("muster.checkpoint cannot save a sharded state without Muster; start the script with `muster run`")
        if int(os.environ.get("RANK", 0)) > 0:
            return
        os.makedirs(self._folder, exist_ok=True)
        plain = {name: Value(value).state_dict() for name, value in state.items()}
        signed_files.save({**plain, **classes_of(state)}, self._file("unfinished"), self._file(step))
        for old in self._steps()[:-KEPT]:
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
        return step, state

    def _file(self, step):
        return os.path.join(self._folder, f"step-{step}.pt")

    def _steps(self):
        names = os.listdir(self._folder) if os.path.isdir(self._folder) else []
        numbers = (name[len("step-") : -len(".pt")] for name in names if name.startswith("step-"))
        return sorted(int(number) for number in numbers if number.isdigit())
