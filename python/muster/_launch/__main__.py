"""The command line: `SCRIPT ARGUMENTS`, or `-m MODULE ARGUMENTS`."""

from __future__ import annotations

import contextlib
import os
import sys
from typing import TYPE_CHECKING, cast

from .._agent import script
from .._before_script.muster_hooks import at_once, follow_files, follow_loggers, gate_gpus
from .._overhead.frame_stack import reserves_frame_stack
from .._recovery.fallback import FALLBACK
from .._tensors import garbage_collection
from .as_whole import HOOKS_VARIABLE
from .program import Program, report
from .session import Session

if TYPE_CHECKING:
    from ..preload.muster_spare import Spare


@reserves_frame_stack
def main() -> None:
    spare = cast("Spare | None", sys.modules.pop("muster_spare", None))
    when_rank = spare.when_rank if spare else at_once
    try:
        with FALLBACK.guarding() if script.in_groups() else contextlib.nullcontext():
            program = Program(sys.argv[1:])
            run_folder = os.environ.get(HOOKS_VARIABLE, "").partition(":")[2]
            follow_loggers(run_folder, when_rank)
            follow_files(run_folder, when_rank)
            gate_gpus()
            if script.in_groups() and not program.trains_only_through_elastic():
                garbage_collection.end_loading()  # `Prelude` defers collections by itself
                Session(spare).run(program)
            elif not spare:  # the script would train without a rank
                program.run()
    except Exception as error:  # noqa: BLE001 - the script has raised it
        report(error)
        sys.exit(1)


if __name__ == "__main__":
    main()
