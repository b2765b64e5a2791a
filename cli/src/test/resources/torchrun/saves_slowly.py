"""At the first start rank 0 fails, and the handler of rank 1 writes 16 MiB to a slow disk, for 8 s. The second start does nothing."""
import os
import pathlib
import signal
import sys
import time

file = pathlib.Path(sys.argv[1])


def save(*_):
    with file.open("wb") as out:
        for _ in range(16):
            out.write(bytes(1 << 20))
            time.sleep(0.5)
    sys.exit(0)


if os.environ["TORCHELASTIC_RESTART_COUNT"] == "0":
    if os.environ["RANK"] == "1":
        signal.signal(signal.SIGTERM, save)
        file.touch()
        time.sleep(1000)
    while not file.exists():
        time.sleep(0.05)
    sys.exit(4)
