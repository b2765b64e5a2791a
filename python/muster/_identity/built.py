"""Digests of what a script has built before it trains, and of the script's own code."""

from __future__ import annotations

import contextlib
import io
import os
import re
import sys
from collections.abc import Iterable, Sequence
from typing import Any

import torch

from .._before_script.muster_inputs import Inputs, digest_of
from .._before_script.muster_reads import Reads
from .._recovery.dated import undated
from .._state.digest import LIBRARIES, digest
from .._tensors.parts import stored
from .rule import Record, is_setting

WEIGHTS, DATA, CHOICE = "the initial weights", "the training data", "the files that the script reads"
DEFAULT_SEED = 42  # Trainer's

# The values of these variables differ between the starts of one job.
OF_THE_LAUNCH = re.compile(
    r"RANK|WORLD_SIZE|^(MASTER|MUSTER|TORCHELASTIC|SLURM|PET|JOB|POD|NODE|CUDA|NCCL|GLOO|OMP|PYTHON|HF|XDG|WANDB|MLFLOW|AWS)"
    r"|^(_|HOSTNAME|HOME|USER|PATH|PWD|TMPDIR)$|TOKEN$|KEY|SECRET|PASSW"
)
# A file of one of these kinds that is newer than the run is a new input. Any other file may be the script's own checkpoint.
NO_CHECKPOINT = re.compile(r"(?i)\.(jsonl|csv|tsv|parquet|arrow|yaml|yml)$|/snapshots/[0-9a-f]{40}/|/(data|conf|cfg)[^/]*$")


class Built:
    """Made before any state is loaded.

    program, arguments, code, parts: as in `Record`, where `parts` is called `built`"""

    def __init__(self, reads: Reads, inputs: Inputs, models: Iterable[torch.nn.Module], data: Sequence[Any], world_size: int) -> None:
        self._reads, self._inputs = reads, inputs
        sources = {path: reads.contents.get(path) or _content(path) for path in inputs.code()}
        code = b"\0".join(sources.values())
        words = {word.decode() for word in set(re.findall(rb"""["']([A-Za-z_]\w*)["']""", code))}
        words = set() if is_started_by_shell() else words  # a shell may set other values for each of its commands
        variables = repr(sorted((name, os.environ[name]) for name in words & os.environ.keys() if not OF_THE_LAUNCH.search(name)))
        self.program = digest_of(code, os.fsencode(variables))
        self._paths = [path for path in inputs.read() if "/snapshots/" in path or not inputs.is_incidental(path)]  # also from the Hub's cache
        self.arguments = digest_of(*(os.fsencode(undated(each)) for each in (variables, *sys.argv[1:])))
        self.code = {inputs.name(path): digest_of(content) for path, content in sources.items()}
        data_files = [path for path in self._paths if not is_setting(inputs.name(path), reads.files[path][1])]
        self.parts: dict[str, list[Any]] = {CHOICE: [str(world_size), sorted(inputs.digests(data_files).values())]}
        text = b" ".join([code, os.fsencode(variables), *map(os.fsencode, sys.argv), *reads.contents.values()])
        if reads.seeds and all(seed == DEFAULT_SEED or re.search(rb"(?<![\w.])%d(?!\w)" % seed, text) for seed in reads.seeds):
            versions = [getattr(sys.modules.get(name), "__version__", "") for name in LIBRARIES]
            conditions = [world_size, versions, reads.generators if re.search(rb"\brandom\b", code) else ""]
            self._add_objects(conditions, models, data)

    def _add_objects(self, conditions: list[Any], models: Iterable[torch.nn.Module], data: Sequence[Any]) -> None:
        """The seeds are written in the job, so they do not come from the clock or the system."""
        parameters = [each for model in models for each in model.parameters() if not torch.nn.parameter.is_lazy(each)]
        weights = [stored(each).detach() for each in parameters]
        if weights:  # the load itself refuses a model of another shape
            self.parts[WEIGHTS] = [digest([conditions, repr([each.shape for each in weights])]).hex(), [digest(weights).hex()]]
        datasets = [each.dataset if isinstance(each, torch.utils.data.DataLoader) else each for each in data if each is not None]
        conditions = [*conditions, self._reads.start_folder]  # a dataset may hold absolute paths
        self.parts[DATA] = [digest(conditions).hex(), sorted(digest(each).hex() for each in datasets)]

    def restored_by_script(self, record: Record) -> list[str]:
        """The names of the parts that may come from a file which the script has saved since the record."""
        recorded = {*record.files.values(), *record.built.get(CHOICE, ("", ()))[1]}
        newer = [path for path in self._paths if self._reads.files[path][0] > record.time_ns and not NO_CHECKPOINT.search(path)]
        saved = [path for path in newer if self._inputs.digest(path) not in recorded]
        has_tensors = any(path not in self._reads.contents for path in saved)
        return [WEIGHTS, DATA, CHOICE] if has_tensors else [DATA, CHOICE] if saved else []


def is_started_by_shell() -> bool:
    """Whether the rank may run other trainings before or after this process."""
    return os.getsid(0) != os.getpid()


def _content(path: str) -> bytes:
    with contextlib.suppress(OSError), io.FileIO(path) as file:
        return file.readall()
    return b""
