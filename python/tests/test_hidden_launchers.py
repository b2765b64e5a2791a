"""Which child programs of a rank are launchers."""

from __future__ import annotations

import pytest
from muster._before_script.muster_launchers import launcher_in


@pytest.mark.parametrize(
    ("command", "launcher"),
    [
        ("A=1 /env/bin/torchrun train.py", "torchrun"),
        (["python3", "-u", "-m", "deepspeed.launcher.launch", "train.py"], "deepspeed.launcher.launch"),
        (["accelerate", "launch", "train.py"], "accelerate launch"),
        (["accelerate", "env"], ""),
        ("mpirun --version", ""),
        ("python -m pip show deepspeed", ""),
        ("", ""),
    ],
)
def test_only_a_command_that_starts_ranks_is_a_launcher(command: str | list[str], launcher: str) -> None:
    assert launcher_in(command) == launcher
