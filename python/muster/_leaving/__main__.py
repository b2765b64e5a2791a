"""Arguments: what the Java class FrameworkExport has unpacked, the new folder, the step, and that folder's final name."""

from __future__ import annotations

import sys
from pathlib import Path

from . import RefusalError, from_memory, in_place

REFUSED = 3


def main() -> int:
    """Prints how the framework resumes, or why it cannot."""
    source, target, step, shown = sys.argv[1:]
    convert = from_memory.convert if Path(source).is_dir() else in_place.convert
    try:
        print(convert(Path(source), Path(target), int(step)).replace("FOLDER", shown))
    except RefusalError as error:
        print(error)
        return REFUSED
    return 0


if __name__ == "__main__":
    sys.exit(main())
