"""Raises an error at a random line of Muster's package, in each of the first processes of a run whose folder has `own-errors.seed`.

Each leaves its place in `errors.log`. `OWN_ERRORS_AT=run.py:12` chooses the line instead.
"""

import ctypes
import dis
import os
import random
import sys
import threading

PROCESSES = 7
LINES_AT_START, LINES_OF_STEPS = 2500, 700  # about as many as a process runs
LIBC = ctypes.CDLL(None)  # Muster drops what a spare writes through Python


class Injector:
    def __init__(self):
        self.package = None

    def arm(self, package):
        self.package, self.seen = package, set()
        with open("own-errors.seed") as file:
            seed = int(file.read())
        ticket = next((each for each in range(PROCESSES) if LIBC.mkdir(b"ticket.%d.%d" % (seed, each), 0o700) == 0), None)
        self.chance = chance = random.Random(f"{seed} {ticket}")
        self.at = os.environ.get("OWN_ERRORS_AT")
        self.steps = 0 if self.at or chance.random() < (0.1 if ticket in (0, 1) else 0.5) else chance.randint(1, 6)
        self.lines = chance.randint(1, LINES_OF_STEPS if self.steps else LINES_AT_START)
        self.process = None if ticket is None else os.getpid()

    def call(self, frame, *_):
        path = frame.f_code.co_filename
        if self.package is None:
            if path.endswith("/muster/_launch/program.py") and frame.f_code.co_name == "__init__":
                self.arm(path[: -len("_launch/program.py")])
        elif self.process != os.getpid():
            sys.settrace(None)
        elif path.endswith("/probe.py"):
            self.steps -= frame.f_code.co_name == "step"
            if self.steps == -4 and self.seen and self.chance.random() < 0.7:  # the line lies beyond those of ordinary steps
                self.lines, self.seen, self.steps = self.chance.randint(1, min(len(self.seen), LINES_OF_STEPS)), set(), 0
        elif path.startswith(self.package) and not path.endswith(("/fallback.py", "/own_errors.py")):
            return self.line

    def line(self, frame, event, _):
        place = f"{frame.f_code.co_filename[len(self.package) :]}:{frame.f_lineno}"
        if event != "line" or self.process != os.getpid():
            return self.line
        is_new = place not in self.seen and self.steps <= 0 and can_fail(frame)
        if is_new:
            self.seen.add(place)
        if is_new and (place == self.at if self.at else len(self.seen) == self.lines):
            self.process = None
            descriptor = LIBC.open(b"errors.log", os.O_WRONLY | os.O_APPEND | os.O_CREAT, 0o644)
            os.write(descriptor, f"{place}\n".encode())
            raise ZeroDivisionError("injected")
        return self.line


def can_fail(frame):
    """Python also reports a line at `try:`, `except` and `raise`, and where it leaves a `with` block."""
    operation = dis.opname[frame.f_code.co_code[frame.f_lasti]]
    if operation == "LOAD_CONST":
        return frame.f_code.co_consts[frame.f_code.co_code[frame.f_lasti + 1]] is not None
    return operation.startswith(("LOAD_", "PUSH_NULL", "BUILD_"))


def audit(event, arguments):
    if event == "exec" and getattr(arguments[0], "co_filename", "").endswith("/muster/_launch/__main__.py"):
        threading.settrace(INJECTOR.call)
        sys.settrace(INJECTOR.call)


# The error is to look as if the traced line had raised it.
Injector.line.__code__ = Injector.line.__code__.replace(co_filename="<frozen injector>")
INJECTOR = Injector()
sys.addaudithook(audit)
