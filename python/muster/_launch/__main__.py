"""The command line: `SCRIPT ARGUMENTS`, or `-m MODULE ARGUMENTS`."""

from __future__ import annotations

import sys

from .._agent import script
from .program import Program, report
from .session import Session


def main() -> None:
    program = Program(sys.argv[1:])
    session = Session() if script.in_groups() and not program.calls_elastic() else None
    try:
        if session:
            session.run(program)
        else:
            program.run()
    except Exception as error:  # noqa: BLE001 - of the script
        report(error)
        sys.exit(1)


if __name__ == "__main__":
    main()
