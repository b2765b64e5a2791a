"""Records that an earlier release has written of a loop's variables and of a Lightning callback."""

from __future__ import annotations

import pickle
from pathlib import Path
from typing import Any

import stored_objects
import torch
from muster._frameworks.lightning.attributes import Attributes
from muster._frameworks.rewritten.inventory import Inventory
from muster._frameworks.rewritten.variables import Recorder
from muster._objects.packing import Packer

STORED = Path(__file__).parent / "stored"


def inventory_of(variables: dict[str, Any]) -> Inventory:
    inventory = Inventory(("p",))
    for name in sorted(variables):
        inventory.add(name, variables[name])
    return inventory


def test_a_loop_gives_run_restore_the_names_that_checkpoints_have() -> None:
    inventory = inventory_of(stored_objects.loop_variables())
    assert list(inventory.stateful) == ["job_parts_trunk", "job_parts_head", "job_optimizers_0", "job_optimizers_1_0"]
    assert list(inventory.left) == ["table"]


def test_a_stored_record_of_a_loop_is_loaded_in_place() -> None:
    own = stored_objects.loop_variables()
    tally, total = own["add"].__self__, own["by_pair"]["train", 1][0]
    (found,) = Recorder(inventory_of(own), lambda _: None).loads((STORED / "loop_variables.pickle").read_bytes(), torch.device("cpu"))
    assert all(found[name] is own[name] for name in ("by_pair", "job", "losses", "model", "scheduler", "table"))
    assert (found["step"], list(found["rates"]), tally.count, list(tally.window)) == (1, [(1, 2), (2, 3)], 1, [7])
    assert (total.tolist(), own["by_pair"]["seen"], own["losses"]) == ([2, 2], {"a"}, [0.5, 1])
    assert found["best"] is own["job"].best and found["best"][0] is own["table"]
    assert [each.training for each in own["model"]] == [True, False] and own["model"][1].p == 0.25
    assert own["model"][0].weight.requires_grad and not own["job"].parts.head.weight.requires_grad


def test_a_stored_record_of_a_callback_is_loaded_with_its_generator_and_nested_dicts() -> None:
    own, expected = stored_objects.callback(), stored_objects.callback()
    stored_objects.train_callback(expected)
    own.patience, seen = 5, own.nested["epochs"]["seen"]
    attributes, state = Attributes("Monitor", own, (), Packer()), pickle.loads((STORED / "callback_attributes.pickle").read_bytes())
    assert attributes.reset(state) == []
    attributes.load(state)
    assert own.noise.random() == expected.noise.random()
    assert vars(own) == {**vars(expected), "noise": own.noise, "patience": 5}
    assert seen == [4]
