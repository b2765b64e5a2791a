"""The state of a script that recovers in place, or that calls `muster.checkpoint.save`."""

from __future__ import annotations

import json
import re
from pathlib import Path
from typing import Any

import torch

from .._state import records
from .._state.rng import GPUS
from .._tensors.memory import view_of
from .._tensors.skeleton import REST, join
from . import RefusalError, pickles

PLAIN_ADVICE = 'torch.load("FOLDER/checkpoint.pt") returns the step and a state dict for each of: {}'


def convert(source: Path, target: Path, step: int) -> str:
    """source: one safetensors file of whole tensors"""
    from safetensors.torch import load_file

    tensors = load_file(source)
    names = sorted((name for name in tensors if name.startswith(REST)), key=lambda name: (len(name), name))
    states: dict[str, Any] = {}
    for name in reversed(names):  # the stages of a pipeline have objects of their own
        states.update({key: _plain(join(each, tensors)) for key, each in pickles.loads(view_of(tensors[name])).items() if _is_scripts(key)})
    ranks = [records.decode(view_of(each)) for name, each in tensors.items() if name.startswith(records.TENSOR)]
    ranks.sort(key=lambda each: each.rank)
    random = [pickles.loads(each.values["muster.random"]) for each in ranks if "muster.random" in each.values]
    trainer = states["trainer"] if isinstance(states.get("trainer"), dict) else {}
    target.mkdir()
    if "global_batch" in trainer:
        if names != [REST]:
            raise RefusalError("FSDP's own checkpoint needs the sharded model on its GPUs")
        return _of_trainer(states, random, target)
    if "counters" in trainer:
        return _of_lightning(states, target)
    if ranks and "muster.loop" in ranks[0].values:
        return _of_accelerate(states, random, target, step)
    torch.save({"step": step, **states}, target / "checkpoint.pt")
    return PLAIN_ADVICE.format(", ".join(states))


def _is_scripts(name: str) -> bool:
    return not name.startswith("muster.")


def _plain(state: Any) -> Any:
    is_pickled = isinstance(state, dict) and state.keys() == {"pickled"}
    return pickles.loads(state["pickled"]) if is_pickled else state


def require_whole_model(weights: Any) -> None:
    if any(name.startswith("base_model.") for name in weights):
        raise RefusalError("only PEFT can write its adapter, which needs the base model")


def _of_trainer(states: dict[str, Any], random: list[Any], target: Path) -> str:
    if states["trainer"].get("frozen"):
        raise RefusalError("Muster has not saved the model's frozen base")
    require_whole_model(states["model"])
    files = {"model": "pytorch_model.bin", "optimizer": "optimizer.pt", "scheduler": "scheduler.pt", "scaler": "scaler.pt"}
    for name in files.keys() & states.keys():
        torch.save(states[name], target / files[name])
    (target / "trainer_state.json").write_text(json.dumps(states["trainer"]["state"], indent=2, default=str))
    for number, each in enumerate(random):
        own = {"python": each["python"], "numpy": _legacy(each["numpy"]), "cpu": each["torch"]}
        own.update({"cuda": each["cuda"] if len(random) == 1 else _for_all_gpus(random, number)} if "cuda" in each else {})
        torch.save(own, target / (f"rng_state_{number}.pth" if len(random) > 1 else "rng_state.pth"))
    return 'Trainer continues with train(resume_from_checkpoint="FOLDER")'


def _legacy(state: dict[str, Any]) -> tuple[Any, ...]:
    """The form of NumPy's state that frameworks save."""
    return state["bit_generator"], state["state"]["key"], state["state"]["pos"], state["has_gauss"], state["gauss"]


def _for_all_gpus(random: list[Any], number: int) -> list[Any]:
    """Frameworks set the generator of every GPU of a node, of which a rank uses one. The records of earlier releases lack that number."""
    return [random[number]["cuda"]] * max(each.get(GPUS, min(len(random), 8)) if "cuda" in each else 0 for each in random)


def _numbered(states: dict[str, Any], kind: str) -> list[Any]:
    return [each for name, each in states.items() if re.fullmatch(rf"{kind}\d+", name)]


def _of_lightning(states: dict[str, Any], target: Path) -> str:
    shared = states["trainer"]
    counters, plugins = shared["counters"], shared["plugins"]
    if "position" not in counters:
        raise RefusalError("an earlier release has saved Lightning's counters in a form of its own")
    checkpoint = {**plugins["extras"], "global_step": counters["position"][0], "epoch": counters["position"][1], "state_dict": states["model"]}
    checkpoint.update(optimizer_states=_numbered(states, "optimizer"), lr_schedulers=_numbered(states, "scheduler"))
    checkpoint.update({"loops": {"fit_loop": counters["fit_loop"]}, "callbacks": plugins["callbacks"], "pytorch-lightning_version": "2.5.0"})
    checkpoint.update({"MixedPrecision": plugins["precision"]} if plugins["precision"] else {})
    torch.save(checkpoint, target / "last.ckpt")
    return 'Lightning continues with fit(ckpt_path="FOLDER/last.ckpt")'


def _of_accelerate(states: dict[str, Any], random: list[Any], target: Path, step: int) -> str:
    """Accelerate numbers the objects of each kind in the order in which the script has prepared them."""
    kinds: dict[str, list[str]] = {}
    for name in sorted(states, key=lambda name: (name != "model", name)):
        kinds.setdefault(_kind_of(states[name]), []).append(name)
    files = {name: kind + (f"_{at}" if at else "") + ".bin" for kind, names in kinds.items() if kind for at, name in enumerate(names)}
    files.update({name: f"custom_checkpoint_{at}.pkl" for at, name in enumerate(kinds.get("", ()))})
    for name, file in files.items():
        torch.save(states[name], target / file.replace("scaler.bin", "scaler.pt"))
    for number, each in enumerate(random):
        own = {"step": 0, "random_state": each["python"], "numpy_random_seed": _legacy(each["numpy"]), "torch_manual_seed": each["torch"]}
        own.update({"torch_cuda_manual_seed": _for_all_gpus(random, number)} if "cuda" in each else {})
        torch.save(own, target / f"random_states_{number}.pkl")
    listed = ", ".join(f"{name} in {file}" for name, file in files.items())
    return f'Accelerate continues with load_state("FOLDER"), which has {listed}; the loop has to skip its first {step} steps'


def _kind_of(state: Any) -> str:
    keys = state.keys() if isinstance(state, dict) else ()
    signs = {"param_groups": "optimizer", "last_epoch": "scheduler", "growth_factor": "scaler"}
    is_model = bool(keys) and all(map(torch.is_tensor, state.values()))
    return next((kind for sign, kind in signs.items() if sign in keys), "pytorch_model" if is_model else "")
