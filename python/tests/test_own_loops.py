"""Steps and standstills of a loop without a framework, in one forked rank with a fake agent."""

from __future__ import annotations

import importlib
import os
import queue
import struct
import sys
import threading
import traceback
from collections.abc import Callable
from pathlib import Path
from types import SimpleNamespace
from typing import Any

import pytest
import torch
from muster._agent import page, script
from muster._before_script import muster_hooks
from muster._recovery import progress, standstill

HAS_HOOKS = hasattr(torch, "compiler")


@pytest.fixture(autouse=True)
def folder(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)
    Path("page").write_bytes(struct.pack("<qi", page.MAGIC, page.VERSION).ljust(page.SIZE, b"\0"))
    torch.optim.SGD([torch.ones(1)], lr=1)  # runs the optimizer's imports once for all forks


def steps_of(work: Callable[[], object], generation: int = 1) -> int:
    """The step that the agent sees in the end."""
    child = os.fork()
    if child == 0:
        try:
            torch.set_num_threads(1)
            torch.manual_seed(generation)
            os.environ.update(RANK="0", LOCAL_RANK="0", WORLD_SIZE="1", LOCAL_WORLD_SIZE="1", MUSTER_GENERATION=str(generation))
            os.environ.update(TORCHELASTIC_ERROR_FILE=os.path.abspath("error.json"), TORCHELASTIC_USE_AGENT_STORE="False")
            link = SimpleNamespace(send=lambda _, **fields: print(fields.get("text", ""), file=sys.stderr, flush=True))
            script._script = SimpleNamespace(link=link, welcome={"controlPage": "page"}, generation=generation, checks={"hang-floor": 60})
            script.session = progress._progress = None
            muster_hooks.begin(f"25:{os.getcwd()}", "")
            work()
            os._exit(0)
        finally:
            traceback.print_exc()
            os._exit(1)
    assert os.waitpid(child, 0)[1] == 0
    return page.ControlPage("page").step()


def made(kind: Any = torch.optim.SGD) -> tuple[Any, Any]:
    model = torch.nn.Linear(2, 1)
    for parameter in model.parameters():
        parameter.grad = torch.ones_like(parameter)
    return model, kind(model.parameters(), lr=0.1)


def update(*optimizers: Any, times: int) -> None:
    for optimizer in optimizers * times:
        optimizer.step()


class Derived(torch.optim.SGD):
    def step(self) -> None:
        super().step()


class Traceable(torch.optim.SGD):
    def step(self) -> None:
        self.param_groups[0]["params"][0].detach().mul_(0.5)


class Container(torch.optim.Optimizer):
    def __init__(self, *parts: Any) -> None:
        super().__init__([each for part in parts for each in part.param_groups[0]["params"]], {})
        self.parts = parts

    def step(self) -> None:
        update(*self.parts, times=1)


@pytest.mark.skipif(not HAS_HOOKS, reason="needs the optimizer hooks of PyTorch 2")
class TestSteps:
    @pytest.mark.parametrize(("kind", "loaded"), [(torch.optim.Adam, 1), (torch.optim.SGD, 0)], ids=["by its count", "by its weights"])
    def test_an_optimizer_that_only_calls_others_resumes_at_their_step(self, kind: type, loaded: int) -> None:
        def work() -> None:
            pairs = [made(kind), made(kind)]
            if Path("saved").exists():
                for pair, state in zip(pairs, torch.load("saved")):
                    pair[loaded].load_state_dict(state)
            container = Container(*(optimizer for _, optimizer in pairs))
            update(container, times=3)
            torch.save([pair[loaded].state_dict() for pair in pairs], "saved")
            update(container, times=2)

        assert (steps_of(work), steps_of(work, generation=2)) == (5, 8)

    def test_optimizers_in_turn_nested_and_replaced(self) -> None:
        def work() -> None:
            model, first = made(Derived)
            update(first, made()[1], times=3)
            update(torch.optim.Adam(model.parameters()), times=2)

        assert steps_of(work) == 5

    def test_the_numbers_of_the_script_win(self) -> None:
        def work() -> None:
            optimizer = made()[1]
            update(optimizer, times=3)
            sys.modules["muster"].step(40)
            update(optimizer, times=3)

        assert steps_of(work) == 40

    def test_the_update_that_allocates_state_for_a_load_is_no_step(self) -> None:
        def work() -> None:
            model, optimizer = made(torch.optim.Adam)
            optimizer.zero_grad()
            importlib.import_module("torch.distributed.checkpoint.state_dict").get_optimizer_state_dict(model, optimizer)
            assert optimizer.state

        assert steps_of(work) == 0

    def test_the_update_that_allocates_state_for_a_first_save_is_no_step_after_a_restart_either(self) -> None:
        def work() -> None:
            model, optimizer = made(torch.optim.Adam)
            optimizer.zero_grad()
            importlib.import_module("torch.distributed.checkpoint.state_dict").get_optimizer_state_dict(model, optimizer)
            if Path("saved").exists():
                optimizer.load_state_dict(torch.load("saved"))
            for parameter in model.parameters():
                parameter.grad = torch.ones_like(parameter)
            update(optimizer, times=3)
            torch.save(optimizer.state_dict(), "saved")
            update(optimizer, times=2)

        assert (steps_of(work), steps_of(work, generation=2)) == (5, 8)

    @pytest.mark.parametrize(
        ("loads", "steps", "line"),
        [("nothing", 5, "has lost 5 steps"), ("saved", 8, "resumes after step 3; it had reached step 5"), ("other", 10, "counted on from 5")],
    )
    def test_a_restart_finds_its_step_by_its_weights(self, loads: str, steps: int, line: str, capfd: pytest.CaptureFixture[str]) -> None:
        def work(file: str = "nothing") -> None:
            model, optimizer = made()
            if file != "nothing":
                model.load_state_dict(torch.load(file))
            update(optimizer, times=3)
            torch.save(model.state_dict(), "saved")
            update(optimizer, times=2)

        torch.save({"weight": torch.ones(1, 2), "bias": torch.ones(1)}, "other")
        steps_of(work)
        assert steps_of(lambda: work(loads), generation=2) == steps
        assert line in capfd.readouterr().err

    @pytest.mark.parametrize("skipped", [0, 4])
    def test_the_step_of_its_weights_shows_whether_a_restart_repeats_data(self, skipped: int, capfd: pytest.CaptureFixture[str]) -> None:
        def work() -> None:
            model, optimizer = made()
            resumes = Path("saved").exists()
            if resumes:
                model.load_state_dict(torch.load("saved"))
            for number, _ in enumerate(torch.utils.data.DataLoader(torch.arange(16.0), 2), 1):
                if not resumes or number > skipped:
                    optimizer.step()
                if not resumes and number == 4:
                    torch.save(model.state_dict(), "saved")

        steps_of(work)
        steps_of(work, generation=2)
        assert ("after step 4 the data is not in the order of the first time" in capfd.readouterr().err) == (not skipped)

    @pytest.mark.slow
    @pytest.mark.parametrize(("kind", "steps"), [(torch.optim.SGD, 4), (Traceable, 0)])
    def test_the_compiler_makes_the_same_graphs_with_the_hooks(self, kind: type, steps: int) -> None:
        def graphs() -> list[int]:
            sizes: list[int] = []
            optimizer = made(kind)[1]
            options = {"backend": lambda graph, _: sizes.append(len(graph.graph.nodes)) or graph, "fullgraph": kind is Traceable}
            step = torch.compile(lambda: optimizer.step(), **options)
            for _ in range(4):
                step()
            return sizes

        def unhooked() -> None:
            module = sys.modules["torch.optim.optimizer"]
            module._global_optimizer_pre_hooks.clear()
            module._global_optimizer_post_hooks.clear()
            Path("graphs").write_text(str(graphs()))

        steps_of(unhooked)
        expected = Path("graphs").read_text()
        assert steps_of(lambda: Path("graphs").write_text(str(graphs()))) == steps
        assert Path("graphs").read_text() == expected != "[]"


class Model(torch.nn.Linear):
    def forward(self, wait: Callable[[], None]) -> None:
        wait()


@pytest.mark.parametrize(
    ("place", "others_stand", "phase"),
    [
        ("step", True, "COMPUTING"),
        ("step", False, "RUNNING"),
        *((place, True, "RUNNING") for place in ("loop", "evaluation", "data", "work")),
    ],
)
def test_only_a_standstill_inside_a_step_is_shown(place: str, others_stand: bool, phase: str, monkeypatch: pytest.MonkeyPatch) -> None:
    shown = standstill.OwnLoopPage("page")
    shown.phase(page.Phase.RUNNING)
    watch = standstill.StandstillWatch(shown, 60, 2, lambda: SimpleNamespace(add=lambda *_: 1 + others_stand))
    monkeypatch.setattr(watch, "_works", lambda: place == "work")

    def wait(*_: object) -> None:
        here = {threading.get_ident(): sys._getframe(1)}
        with monkeypatch.context() as patch:
            patch.setattr(sys, "_current_frames", lambda: here)
            for now in (0, 61):
                watch.look(now)

    batches = type("Batches", (queue.Queue,), {"_get": wait, "_qsize": lambda _: 1})()
    if place == "loop":
        wait()
    else:
        Model(1, 1).train(place != "evaluation")(batches.get if place == "data" else wait)
    assert struct.unpack_from("<i", Path("page").read_bytes(), 152) == (page.Phase[phase],)
