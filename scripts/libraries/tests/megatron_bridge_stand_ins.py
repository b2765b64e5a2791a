"""What Megatron Bridge needs beyond the stand-ins for Megatron. Only the tests' libraries have it, through a .pth file."""

import builtins
import sys

import megatron_stand_ins

# Bridge imports all its models, which import these packages. The first two need a real GPU, and a GPT uses none of the other packages.
ABSENT = ("transformer_engine.", "fla.", "diffusers.", "megatron.energon.", "webdataset.", "torchvision.")


class Absent(type):
    """Stands for a module or a class. A script can inherit from it and decorate with it, but gets no work from it."""

    def __getattr__(cls, name):
        if name.startswith("__"):
            raise AttributeError(name)
        return Absent(name, (), {})

    def __call__(cls, *arguments, **named):
        return cls

    def __getitem__(cls, item):
        return cls


def import_or_absent(name, *arguments, **named):
    return Absent(name, (), {}) if f"{name}.".startswith(ABSENT) else builtins.__import__(name, *arguments, **named)


def build_class(body, name, *bases, **named):
    """Without Transformer Engine, Megatron Core has a mock or None in the place of each of its layers."""
    from unittest.mock import Mock

    bases = [each for each in bases if not (each is None or isinstance(each, (Mock, Absent)))]
    return builtins.__build_class__(body, name, *bases, **named)


def absent_packages(module):
    """Only Bridge's modules get the fake packages, so Megatron Core still finds no Transformer Engine."""
    module.__builtins__ = {**vars(builtins), "__import__": import_or_absent, "__build_class__": build_class}


def eager_scripts(module):
    """ModelOpt decorates a function with `torch.jit.script`, which PyTorch no longer has."""
    import torch

    torch.jit.script = vars(torch.jit).get("script") or (lambda function: function)


class Before(dict):
    def get(self, name, default):
        return [*super().get(name, default), *([absent_packages] if name.startswith("megatron.bridge.") else [])]


megatron_stand_ins.BEFORE = Before({**megatron_stand_ins.BEFORE, "megatron.bridge": [eager_scripts]})
sys.modules["transformer_engine"] = None  # only its Python files are installed
