"""Which framework a script trains with, as far as its source and its command line show. Pure."""

from __future__ import annotations

import ast
from collections.abc import Iterable, Iterator, Mapping, Sequence
from typing import NamedTuple

ELASTIC = "muster.elastic"
TRAINER = "transformers.trainer"
LIGHTNING = ("lightning.pytorch", "pytorch_lightning")
LOOPS = ("accelerate", "lightning.fabric", "lightning_fabric")
DEEPSPEED_STEPS = "muster.deepspeed"
DEEPSPEED = "deepspeed"
TORCHTITAN = "torchtitan.trainer"
MEGATRON = "megatron.training"
MEGATRON_BRIDGE = "megatron.bridge"
RESUMABLE = "muster.resumable"

# What keeps a framework from recovering in place, by the keyword, flag, class or variable that asks for it.
FEATURES = {
    "DeepSpeed": ("deepspeed=", "deepspeed_plugin=", "DeepSpeedStrategy", "ACCELERATE_USE_DEEPSPEED"),
    "FSDP1": ("FSDPStrategy",),
    "a quantized model": ("BitsAndBytesConfig", "load_in_4bit=", "load_in_8bit="),
    "torch_compile": ("torch_compile=",),
    "GRPOTrainer": ("GRPOTrainer",),
}
OFF = ("", "0", "false", "no", "none")


class Usage(NamedTuple):
    """framework: the module that owns the training loop; None for a plain loop
    feature: a key of FEATURES"""

    packages: set[str]
    framework: str | None
    feature: str | None


def read(sources: Iterable[bytes], arguments: Sequence[str], environment: Mapping[str, str]) -> Usage:
    modules: set[str] = set()  # with the names that are imported from them
    names: set[str] = set()
    for node in (node for source in sources for node in _nodes(source)):
        if isinstance(node, ast.Import):
            modules.update(alias.name for alias in node.names)
        elif isinstance(node, ast.ImportFrom) and node.module and not node.level:
            modules.update(f"{node.module}.{alias.name}" for alias in node.names)
            names.update(alias.name for alias in node.names if alias.asname)
        elif isinstance(node, (ast.Name, ast.Attribute)):
            names.add(node.id if isinstance(node, ast.Name) else node.attr)
        elif isinstance(node, ast.keyword) and node.arg and isinstance(node.value, (ast.Constant, ast.Dict)):
            names.update(_option(node.arg, str(getattr(node.value, "value", "{}"))))
    if "GRPOTrainer" in names and names & {"SFTTrainer", "DPOTrainer"}:  # a library of recipes, which offers every feature
        names -= {mark for marks in FEATURES.values() for mark in marks}
    for word, following in zip(arguments, [*arguments[1:], "--"]):
        if word.startswith("--"):
            flag, equals, value = word[2:].partition("=")
            names.update(_option(flag.rpartition(".")[2].replace("-", "_"), value if equals else following))
    names.update(name for name, value in environment.items() if value.lower() not in OFF)
    feature = next((feature for feature, marks in FEATURES.items() if names.intersection(marks)), None)
    if "ACCELERATE_USE_FSDP" in names and environment.get("FSDP_VERSION") != "2":
        feature = "FSDP1"
    packages = {each.partition(".")[0] for each in modules}
    return Usage(packages, _framework(packages, modules, names), feature)


def _nodes(source: bytes) -> Iterable[ast.AST]:
    try:
        return ast.walk(ast.parse(source))
    except (SyntaxError, ValueError):  # Python reports it if the module is ever imported
        return ()


def _option(name: str, value: str) -> Iterator[str]:
    if name == "strategy":
        yield from (each for each in ("DeepSpeedStrategy", "FSDPStrategy") if value.startswith(each[: -len("Strategy")].lower()))
    elif value.lower() not in OFF:
        yield name + "="


def _imports(modules: set[str], package: str) -> bool:
    return any(f"{each}.".startswith(f"{package}.") for each in modules)


def _framework(packages: set[str], modules: set[str], names: set[str]) -> str | None:
    """In this order, because a script for one framework often takes its model from transformers."""
    has_trainer = any(name.endswith("Trainer") for name in names)
    has_arguments = any(name.endswith("TrainingArguments") for name in names)
    fits = bool(names & {"Trainer", "LightningCLI"})
    # A script for Megatron-LM may take its model from Bridge, and a script for Bridge may take settings from Megatron-LM.
    has_bridge = _imports(modules, MEGATRON_BRIDGE)
    has_megatron_loop = any(_imports(modules, f"{MEGATRON}.{each}") for each in ("pretrain", "training.pretrain"))
    shown = {
        RESUMABLE: "muster" in packages and "resumable" in names,
        MEGATRON_BRIDGE: has_bridge and not has_megatron_loop and bool(names & {"pretrain", "finetune"}),
        MEGATRON: "megatron" in packages and "pretrain" in names,
        TORCHTITAN: "torchtitan" in packages and "Trainer" in names,
        "lightning.fabric": "lightning" in packages and "Fabric" in names,
        "lightning_fabric": "lightning_fabric" in packages and "Fabric" in names,
        "lightning.pytorch": "lightning" in packages and fits,
        "pytorch_lightning": "pytorch_lightning" in packages and fits,
        TRAINER: has_trainer and ("trl" in packages or ("transformers" in packages and has_arguments)),
        "accelerate": "accelerate" in packages and "Accelerator" in names,
        DEEPSPEED_STEPS: {"muster", "deepspeed"} <= packages and {"initialize", "steps"} <= names,
        DEEPSPEED: "deepspeed" in packages and "initialize" in names,
    }
    return next((framework for framework, is_shown in shown.items() if is_shown), None)
