"""Runs a front end such as `trl sft` until it calls a launcher, and prints that call instead, for the Java class FrontEndLine.

The arguments are the front end's name and its arguments. This file runs by its path, in the front end's Python. The answer is one line
of JSON, with `refusal`, or with `launcher`, its `words`, and the variables that the front end has set in `environment`.
"""

from __future__ import annotations

import importlib
import importlib.metadata
import json
import os
import sys
from collections.abc import Mapping, Sequence
from types import ModuleType
from typing import Any, NoReturn

TORCHRUN, ACCELERATE = "torchrun", "accelerate"


def torchrun_words(command: Sequence[str], package_folder: str) -> list[str] | None:
    """The line of torchrun that starts the same ranks as this command. None if it starts no ranks."""
    program, *words = command
    name = os.path.basename(program)
    if name == TORCHRUN:
        return words
    if not name.startswith("python") or not words:
        return None
    if words[:2] == ["-m", "torch.distributed.run"]:
        return words[2:]
    return words if words[0].startswith(package_folder + os.sep) else None  # for one GPU, front ends need no launcher


class Reader:
    """Owns standard output from its construction on; what the front end prints goes to standard error."""

    def __init__(self) -> None:
        self._out = os.fdopen(os.dup(1), "w")
        os.dup2(2, 1)
        self._inherited = dict(os.environ)
        self._package_folder = ""

    def read(self, name: str, arguments: Sequence[str]) -> NoReturn:
        """Answers, and ends the process."""
        points = (point for each in importlib.metadata.distributions() for point in each.entry_points)
        point = next((point for point in points if (point.group, point.name) == ("console_scripts", name)), None)
        if point is None:
            self._answer(refusal=f"{name} is not installed for {sys.executable}; activate its environment, or set PYTHON_EXEC")
        sys.argv[:] = [name, *arguments]
        start = point.load()
        self._package_folder = os.path.dirname(str(sys.modules[point.value.split(":")[0].split(".")[0]].__file__))
        sys.addaudithook(self._audit)
        try:
            start()
        except SystemExit as end:
            if isinstance(end.code, str):
                print(end.code, file=sys.stderr)
        self._answer(refusal=f"{name} {arguments[0]} ended without calling a launcher, so Muster started nothing; its output is above")

    def intercept_torchrun(self, module: ModuleType) -> None:
        """TRL and Fabric call torchrun as a function. torchtune parses the flags itself, and then replaces recipe names with paths."""

        def run(parsed: Any) -> NoReturn:
            arguments = parsed.training_script_args
            flags = sys.argv[2 : len(sys.argv) - len(arguments) - 1]
            self._launches(TORCHRUN, [*flags, *(["--module"] if parsed.module else []), parsed.training_script, *arguments])

        vars(module)["run"] = run
        vars(module)["main"] = lambda args=None: self._launches(TORCHRUN, sys.argv[1:] if args is None else args)

    def intercept_accelerate(self, module: ModuleType) -> None:
        """TRL parses a command line for `accelerate launch`. Some releases then replace the script's arguments."""
        make_parser = module.launch_command_parser
        up_to_script: list[str] = []

        def remembering_parser(*arguments: Any, **named: Any) -> Any:
            parser = make_parser(*arguments, **named)
            parse = parser.parse_args

            def parse_args(words: Sequence[str]) -> Any:
                parsed = parse(words)
                up_to_script[:] = words[: len(words) - len(parsed.training_script_args)]
                return parsed

            parser.parse_args = parse_args
            return parser

        vars(module)["launch_command_parser"] = remembering_parser
        vars(module)["launch_command"] = lambda parsed: self._launches(ACCELERATE, up_to_script + parsed.training_script_args)

    def _audit(self, event: str, details: tuple[Any, ...]) -> None:
        if event == "subprocess.Popen":
            _, command, _, environment = details
            words = torchrun_words([os.fsdecode(word) for word in command], self._package_folder)
            if words:
                self._launches(TORCHRUN, words, environment)

    def _launches(self, launcher: str, words: Sequence[str], environment: Mapping[str, str] | None = None) -> NoReturn:
        changed = {name: value for name, value in (environment or os.environ).items() if self._inherited.get(name) != value}
        self._answer(launcher=launcher, words=[str(word) for word in words], environment=changed)

    def _answer(self, **fields: Any) -> NoReturn:
        sys.stdout.flush()
        sys.stderr.flush()
        print(json.dumps(fields), file=self._out, flush=True)
        os._exit(0)  # the front end must not clean up what it has prepared for the ranks


def main() -> None:
    here = os.path.dirname(os.path.abspath(__file__))
    path = [folder for folder in sys.path if os.path.realpath(folder) != os.path.realpath(here)]
    sys.path[:] = [os.path.join(os.path.dirname(here), "_before_script"), *path]
    when_imported = importlib.import_module("muster_hooks").when_imported
    sys.path[:] = path
    os.environ["FORCE_TORCHRUN"] = "1"  # on one GPU, LLaMA-Factory would train in this process
    reader = Reader()
    when_imported("torch.distributed.run", reader.intercept_torchrun)
    when_imported("accelerate.commands.launch", reader.intercept_accelerate)
    reader.read(sys.argv[1], sys.argv[2:])


if __name__ == "__main__":
    main()
