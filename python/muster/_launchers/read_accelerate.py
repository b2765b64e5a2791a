"""Asks the installed Accelerate what `accelerate launch` would start, and prints that as one line of JSON.

    python read_accelerate.py RANKS ARGUMENT...

RANKS is the number of ranks per node that Muster's own flags set, or 0. Accelerate parses the arguments, merges
them with its configuration and chooses a launcher, and only that launcher is replaced. The command runs this file
by its path, so it imports nothing of Muster.
"""

from __future__ import annotations

import json
import os
import sys
import tempfile
from argparse import Namespace
from contextlib import ExitStack
from functools import partial
from pathlib import Path
from typing import Any, NoReturn
from unittest import mock

# The launchers of Accelerate that start ranks, with the function that computes their variables.
PREPARERS = {
    "simple_launcher": "prepare_simple_launcher_cmd_env",
    "multi_gpu_launcher": "prepare_multi_gpu_env",
    "deepspeed_launcher": "prepare_deepspeed_cmd_env",
}
NUMBERS = ("num_processes", "num_machines", "machine_rank", "main_process_port")
CONFIG_CHARS_MAX = 65536  # `accelerate config` writes fewer than a thousand
BY_HAND = "run the same line on every machine, each with its own --machine_rank"


class Refusal(Exception):
    """The line cannot be taken. The message says why, and what to do."""


def refuse(message: str, *_: object) -> NoReturn:
    raise Refusal(message)


def read_config(path: str) -> dict[str, Any]:
    """Returns the settings of a YAML or JSON file, also one that was typed by hand or saved on Windows."""
    import yaml

    try:
        with open(os.path.expanduser(path), encoding="utf-8-sig") as file:
            text = file.read(CONFIG_CHARS_MAX + 1)
        if len(text) > CONFIG_CHARS_MAX:
            refuse(f"the configuration of Accelerate is too large: file={path} limit={CONFIG_CHARS_MAX} characters")
        config = json.loads(text) if path.endswith(".json") else yaml.safe_load(text)
    except OSError as error:
        refuse(f"cannot read the configuration of Accelerate: file={os.path.abspath(path)} cause={error.strerror}")
    except UnicodeDecodeError:
        refuse(f"the configuration of Accelerate is not UTF-8 text: file={path}; save it as UTF-8")
    except RecursionError:
        refuse(f"the configuration of Accelerate is nested too deeply: file={path}")
    except (ValueError, yaml.YAMLError) as error:
        refuse(f"cannot parse the configuration of Accelerate: file={path} cause={' '.join(str(error).split())}")
    if not isinstance(config, dict) or config.get("distributed_type") is None:
        refuse(f"{path} is no configuration of Accelerate, as it has no distributed_type; `accelerate config` writes one")
    if config.get("compute_environment", "LOCAL_MACHINE") != "LOCAL_MACHINE":
        refuse(f"{path} has compute_environment {config['compute_environment']}, but Muster starts ranks only on LOCAL_MACHINE")
    for key, word in (("distributed_type", "NO"), ("mixed_precision", "no"), ("dynamo_backend", "NO")):
        if config.get(key) is False:  # YAML reads a bare "no" as a boolean
            config[key] = word
    if isinstance(config.get("gpu_ids"), int):
        config["gpu_ids"] = str(config["gpu_ids"])
    for key in NUMBERS:
        if config.get(key) is not None:
            if not str(config[key]).strip().lstrip("-").isdigit():
                refuse(f"bad {key} in {path}: expected=a whole number actual={config[key]}")
            config[key] = int(config[key])
    return config


def read(ranks: int, words: list[str]) -> dict[str, Any]:
    """Returns the flags of `muster run`, the ranks' variables and the script for a line of `accelerate launch`."""
    try:
        import yaml
        from accelerate.commands import launch
    except ImportError as error:
        refuse(f"{sys.executable} cannot import Accelerate ({error}); install it, or set PYTHON_EXEC to a Python that has it")
    if not all(hasattr(launch, name) for name in (*PREPARERS, *PREPARERS.values())):
        refuse("Muster does not know the launcher of this version of Accelerate; use muster run --nproc-per-node N train.py")

    parser = launch.launch_command_parser()
    answer: dict[str, Any] = {}
    with ExitStack() as stack:

        def replace(owner: object, name: str, value: object) -> None:
            stack.enter_context(mock.patch.object(owner, name, value, create=True))

        replace(parser, "error", lambda problem: refuse(f"accelerate launch: {problem}"))
        replace(parser, "print_help", partial(refuse, "for the flags of Accelerate, run accelerate launch --help by itself"))
        args = parser.parse_args(words)
        typed = set(getattr(args, "nondefault", ())) | ({"num_processes"} if args.num_processes is not None else set())

        named, copy = args.config_file, os.path.join(stack.enter_context(tempfile.TemporaryDirectory()), "config.yaml")
        if named is not None:
            config = read_config(named)
            if ranks:
                config.setdefault("num_processes", ranks * (args.num_machines or config.get("num_machines") or 1))
            if config["distributed_type"] == "MULTI_CPU":
                config["use_cpu"] = True  # otherwise each rank would train by itself
            Path(copy).write_text(yaml.safe_dump(config, sort_keys=False), encoding="utf-8")
            args.config_file = copy

        for name in [name for name in vars(launch) if name.endswith("_launcher")]:
            elsewhere = partial(refuse, f"Muster does not replace Accelerate's {name}; start this job with accelerate launch")
            replace(launch, name, (lambda args, name=name: answer.update(describe(name, args, ranks, typed))) if name in PREPARERS else elsewhere)
        replace(sys.modules["accelerate.utils.launch"], "is_port_in_use", lambda *_: False)  # Muster chooses the store's port
        replace(launch.logger, "disabled", True)  # its warnings name defaults that Muster's flags may replace
        if ranks:  # Accelerate shares the cores among this many ranks
            stack.enter_context(mock.patch.dict(os.environ, MPI_LOCALNRANKS=str(ranks)))
        try:
            launch.launch_command(args)
        except (ValueError, TypeError, AttributeError, AssertionError, RuntimeError, OSError, yaml.YAMLError) as error:
            refuse(f"Accelerate rejects this launch: {' '.join(str(error).replace(copy, named or '').split())}")
    return answer


def describe(launcher: str, args: Namespace, ranks: int, typed: set[str]) -> dict[str, Any]:
    """Returns what one of Accelerate's launchers would start with these arguments."""
    notes = []
    machines, processes = args.num_machines, args.num_processes or 1
    if machines < 1 or processes < 1 or processes % machines:
        refuse(f"num_processes={processes} counts the ranks of all machines, and must be a positive multiple of num_machines={machines}")
    if machines > 1:
        require_started_by_hand(launcher, args)
    args.mpirun_hostfile = None
    if launcher == "simple_launcher" and processes > machines and not (args.cpu or args.use_cpu):
        notes.append(f"ignored: num_processes={processes}, as accelerate launch does without --multi_gpu, --cpu or a distributed_type")
        processes = machines
    elif ranks and ranks * machines != processes and args.config_file and "num_processes" not in typed:
        notes.append(f"ignored: num_processes={processes} of the configuration, because the command line sets the number of ranks")

    flags: dict[str, str | None] = {"--nproc-per-node": str(processes // machines)}
    if machines > 1:
        flags.update(rendezvous(args))
    flags.update({f"--{name.replace('_', '-')}": None for name in ("module", "no_python") if getattr(args, name)})
    for name in ("max_restarts", "tee", "role", "log_dir"):
        if name in typed:
            flags[f"--{name.replace('_', '-')}"] = str(getattr(args, name))
    return {
        "flags": flags,
        "environment": variables(launcher, args),
        "ranks_typed": "num_processes" in typed,
        "script": args.training_script,
        "arguments": len(args.training_script_args),
        "notes": notes,
    }


def require_started_by_hand(launcher: str, args: Namespace) -> None:
    """Refuses a job whose other machines Accelerate would start through ssh or MPI."""
    if launcher == "deepspeed_launcher" and args.deepspeed_multinode_launcher != "standard":
        refuse(f"Muster does not read Accelerate's hostfile: set deepspeed_multinode_launcher to standard, and {BY_HAND}")
    if getattr(args, "mpirun_hostfile", None):
        refuse(f"Muster does not call mpirun: remove mpirun_hostfile, and {BY_HAND}")
    if not args.main_process_ip:
        refuse(f"a job on {args.num_machines} machines needs the address of the first: set main_process_ip, and {BY_HAND}")


def rendezvous(args: Namespace) -> dict[str, str]:
    flags = {"--nnodes": str(args.num_machines), "--master-addr": args.main_process_ip, "--master-port": str(args.main_process_port or 29500)}
    # With a dynamic rendezvous all machines may have rank 0, and the one with the address runs the master.
    if args.machine_rank or args.rdzv_backend in (None, "static") or args.main_process_ip.startswith(("127.", "localhost")):
        flags["--node-rank"] = str(args.machine_rank or 0)
    return flags


def variables(launcher: str, args: Namespace) -> dict[str, str]:
    """Returns the variables that the launcher would set or change, except the address of the store."""
    from accelerate.commands import launch

    if launcher == "deepspeed_launcher" and not launch.is_deepspeed_available():
        refuse(f"this launch uses DeepSpeed, which {sys.executable} does not have; install it")
    args.main_process_port = args.main_process_port or 29500
    prepared = getattr(launch, PREPARERS[launcher])(args)
    given = prepared[1] if isinstance(prepared, tuple) else prepared
    if launcher != "simple_launcher" and not launch.check_cuda_p2p_ib_support():
        given = {"NCCL_P2P_DISABLE": "1", "NCCL_IB_DISABLE": "1", **given}
    return {name: value for name, value in given.items() if os.environ.get(name) != value and name not in ("MASTER_ADDR", "MASTER_PORT")}


def main(arguments: list[str]) -> None:
    try:
        answer = read(int(arguments[0]), arguments[1:])
    except Refusal as refusal:
        answer = {"refusal": str(refusal)}
    print("\n" + json.dumps(answer))


if __name__ == "__main__":
    main(sys.argv[1:])
