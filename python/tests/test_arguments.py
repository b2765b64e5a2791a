"""A saved state has placeholders for the script's arguments."""

from __future__ import annotations

import argparse
import pickle
import sys
from typing import Any

import pytest
import torch
from muster._objects.arguments import Arguments
from muster._objects.whole import Whole
from muster._objects.whole_copies import WholeCopier


def process(monkeypatch: pytest.MonkeyPatch, token: str, phase: str = "train") -> tuple[dict[str, Any], WholeCopier]:
    monkeypatch.setattr(sys, "argv", ["train.py", f"--token={token}", "--phases", phase, "test"])
    scope = {"args": argparse.Namespace(token=token, phases=[phase, "test"], epochs=3), "key": token, "phase": phase}
    whole = Whole()
    for name, value in scope.items():
        whole.add(name, value)
    copier = WholeCopier(whole)
    copier.dumps([scope])
    return scope, copier


@pytest.mark.parametrize("token", ["canary-1", "canary-2"])
def test_a_loop_resumes_with_the_arguments_of_its_process_and_with_what_it_has_assigned(monkeypatch: pytest.MonkeyPatch, token: str) -> None:
    scope, copier = process(monkeypatch, "canary-1")
    scope["args"].epochs = 4
    saved = copier.dumps([{**scope, "phase": "test"}])
    assert b"canary" not in saved
    assert scope["key"] == scope["args"].token == "canary-1"

    scope, copier = process(monkeypatch, token)
    (loaded,), _ = copier.loads(saved, torch.device("cpu"))
    assert loaded == {"args": argparse.Namespace(token=token, phases=["train", "test"], epochs=4), "key": token, "phase": "test"}
    assert loaded["args"] is scope["args"]


def test_nested_settings_are_copied_without_the_arguments(monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.setattr(sys, "argv", ["train.py", "hub.token=canary"])
    settings: dict[str, Any] = {"hub": argparse.Namespace(tokens=("canary",)), "layers": [1, 2]}
    hidden = Arguments().hide(settings)
    assert b"canary" not in pickle.dumps(hidden)
    assert settings["hub"].tokens == ("canary",)
    assert Arguments().reveal(hidden, None) == settings
