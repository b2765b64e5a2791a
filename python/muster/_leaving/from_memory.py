"""The files of a script that resumes from memory. For Trainer, Lightning and DeepSpeed, they are the framework's checkpoint already."""

from __future__ import annotations

import itertools
import json
import math
import re
import shutil
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import torch

from .._frameworks.shards import is_stored
from . import RefusalError, pickles
from .in_place import PLAIN_ADVICE, require_whole_model

WRAPPERS = re.compile(r"_orig_mod\.|_checkpoint_wrapped_module\.")


def convert(source: Path, target: Path, step: int) -> str:
    if (source / "muster/shards-0.pt").exists():
        return _Loop(source).write(target, step)
    if (source / "pytorch_model.bin").exists():
        require_whole_model(_read(source / "pytorch_model.bin"))
    shutil.rmtree(source / "muster", ignore_errors=True)
    source.rename(target)
    if (target / "trainer_state.json").exists():
        return 'Trainer continues with train(resume_from_checkpoint="FOLDER")'
    if (target / "last.ckpt").exists():
        return 'Lightning continues with fit(ckpt_path="FOLDER/last.ckpt")'
    return 'DeepSpeed continues with engine.load_checkpoint("FOLDER")' if (target / "latest").exists() else "These are the adapter's files"


def _read(file: Path) -> Any:
    return torch.load(file, map_location="cpu", weights_only=False, mmap=True, pickle_module=pickles)


class _Loop:
    """The shards of a wrapped loop become the state dicts that `torch.save` would get in a script without FSDP."""

    def __init__(self, source: Path) -> None:
        self._source, self._scratch = source, itertools.count()
        files = itertools.takewhile(Path.exists, (source / f"muster/shards-{each}.pt" for each in itertools.count()))
        self._ranks = [_read(each) for each in files]
        self._record = _read(source / "muster/rank-0.pt")
        self._listed = json.loads((source / "muster/training.json").read_text()).get("models", [[]])[-1]

    def write(self, target: Path, step: int) -> str:
        tensors, plain = self._record["tensors"], self._record.get("plain", {})
        if tensors.get("chunks") or tensors["groups"] or tensors["loose"]:
            raise RefusalError("the optimizer divides its state among the ranks, or trains tensors outside the models")
        names = plain.get("optimizers") or [f"optimizer{at or ''}" for at in range(len(self._ranks[0]["optimizers"]))]
        states = {**dict(self._models()), **(self._record["objects"] or {}).get("models", {})}
        states.update({_variable(name): self._optimizer(at) for at, name in enumerate(names)})
        states.update({_variable(name): each for name, each in (*plain.get("schedulers", {}).items(), *tensors["stateful"].items())})
        numbers = {_variable(name): each for name, each in plain.get("numbers", {}).items()}
        target.mkdir()
        torch.save({**states, "step": step, "variables": numbers}, target / "checkpoint.pt")
        return PLAIN_ADVICE.format(", ".join(states))

    def _models(self) -> Iterator[tuple[str, dict[str, Any]]]:
        first = self._ranks[0]
        saved = {name: self._joined(name, lambda entry: entry["weights"]) for name in first["writers"]}
        saved.update({".".join(filter(None, key)): each for key, each in first["buffers"].items()})
        saved.update({alias: saved[name] for alias, name in first.get("aliases", {}).items() if name in saved})
        numbers = sorted({int(name.partition(".")[0]) for name in saved})
        for number in numbers:
            path = self._listed[number][0] if self._listed else f"model{number if len(numbers) > 1 else ''}"
            own = {name.partition(".")[2]: each for name, each in saved.items() if name.startswith(f"{number}.")}
            own = {WRAPPERS.sub("", key): each for key, each in own.items()}
            is_ddp = all(key.startswith("module.") for key in own) and first.get("wrappers") != []
            yield _variable(path), {key.partition(".")[2] if is_ddp else key: each for key, each in own.items()}

    def _optimizer(self, number: int) -> Any:
        state = self._ranks[0]["optimizers"][number]
        if any(each["optimizers"][number].get("state", {}).keys() != state.get("state", {}).keys() for each in self._ranks):
            raise RefusalError("the optimizer divides its state among the ranks")
        whole = _unpacked(state)
        for name in self._ranks[0]["writers"]:
            for (owner, index), entries in self._holders(name)[0]["parameters"][name]["states"].items():
                if owner == number:
                    whole["state"][index] = {key: self._state(name, (owner, index), key, each) for key, each in entries.items()}
        return whole

    def _state(self, name: str, place: tuple[int, Any], key: str, value: Any) -> Any:
        if not (is_stored(value) and value[3]) or tuple(value[1].shape) == tuple(value[3][2]):
            return _unpacked(value)
        return self._joined(name, lambda entry: entry["states"][place][key][1])

    def _holders(self, name: str) -> list[Any]:
        return [each for each in self._ranks if name in each["parameters"]]

    def _joined(self, name: str, part_of: Any) -> torch.Tensor:
        """The whole tensor is a mapped file, so that a large model needs no memory."""
        holders = self._holders(name)
        parts = [part_of(each["parameters"][name]) for each in holders]
        if "places" not in holders[0] and any(is_stored(each) and each[3] for each in _states(holders[0])):
            raise RefusalError("an earlier release has not recorded where the shards belong")
        placed = [(each["places"][name], part) for each, part in zip(holders, parts) if name in each.get("places", ())]
        if not placed:
            return parts[0]
        if any(place is None or len(place[1]) != len(place[0]) for place, _ in placed):
            raise RefusalError(f"`{name.partition('.')[2]}` is sharded in another way than by FSDP2 or tensor parallelism")
        shape, file = placed[0][0][0], self._source / f"whole-{next(self._scratch)}"
        whole = torch.from_file(str(file), shared=True, size=max(1, math.prod(shape)), dtype=parts[0].dtype)[: math.prod(shape)].view(shape)
        for (_, offset), part in placed:
            whole[tuple(slice(at, at + size) for at, size in zip(offset, part.shape))] = part
        return whole


def _states(rank: Any) -> Iterator[Any]:
    return (each for entry in rank["parameters"].values() for state in entry["states"].values() for each in state.values())


def _unpacked(value: Any) -> Any:
    if is_stored(value):
        if value[3] and tuple(value[1].shape) != tuple(value[3][2]):
            raise RefusalError("an optimizer that is not PyTorch's has a sharded state")
        return value[1]
    if isinstance(value, dict):
        return {key: _unpacked(each) for key, each in value.items()}
    return type(value)(map(_unpacked, value)) if type(value) in (list, tuple) else value


def _variable(path: str) -> str:
    return re.sub(r"^~*(\w+\(\)\.)?", "", path)
