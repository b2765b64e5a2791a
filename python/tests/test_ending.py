"""What becomes of threads that still compute, and of frozen objects, as the script ends."""

import subprocess
import sys
import unittest
from pathlib import Path

FOLDER = Path(__file__).parents[1] / "muster" / "preload"

# Without the wait Python ends in the middle of the sum, for which the thread has let go of the interpreter.
SCRIPT = """
import sys
import threading
import zlib
sys.path.insert(0, {folder!r})
import muster_ending

muster_ending.atexit.register(muster_ending.let_threads_finish, {seconds})
begun = threading.Event()
block = bytes(1 << 20)

def work():
    begun.set()
    for _ in range({blocks}):
        zlib.crc32(block)
    print("through", flush=True)

threading.Thread(target=work, daemon=True).start()
begun.wait()
"""

# nanobind reports as leaked whatever the interpreter's last collection has not freed.
FROZEN = """
import gc
import os
import sys
sys.path[:0] = {folders!r}

class Cycle:
    def __del__(self, write=os.write):
        write(1, b"freed")

cycle = Cycle()
cycle.itself = cycle
{freezing}
"""


def left_by(freezing: str) -> str:
    script = FROZEN.format(folders=[str(FOLDER), str(FOLDER.parent / "_tensors")], freezing=freezing)
    # Without -S, the suite's rare_collections.pth would freeze all objects at the exit.
    return subprocess.run([sys.executable, "-S", "-c", script], capture_output=True, text=True, check=True).stdout


def run(seconds: float, blocks: int) -> str:
    script = SCRIPT.format(folder=str(FOLDER), seconds=seconds, blocks=blocks)
    return subprocess.run([sys.executable, "-c", script], capture_output=True, text=True, check=True).stdout


class EndingTest(unittest.TestCase):
    def test_a_thread_that_computes_is_waited_for(self):
        self.assertEqual(run(seconds=60, blocks=200), "through\n")

    def test_not_for_ever(self):
        self.assertEqual(run(seconds=0.01, blocks=1 << 40), "")

    def test_what_a_preloading_parent_has_frozen_is_freed(self):
        self.assertEqual(left_by("gc.freeze(); import muster_ending; muster_ending.begin()"), "freed")

    def test_what_a_worker_has_frozen_is_freed(self):
        self.assertEqual(left_by("import garbage_collection; garbage_collection.keep()"), "freed")


if __name__ == "__main__":
    unittest.main()
