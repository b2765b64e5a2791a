"""Loops of many shapes, interrupted at each of their marks in one process. A fake `Run` keeps copies of the state."""

from __future__ import annotations

import ast
import contextlib
import copy
import importlib
import itertools
import linecache
import sys
import textwrap
from collections.abc import Iterator
from pathlib import Path
from typing import Any
from unittest import mock

import muster
import pytest
import torch
import torch.distributed as dist
from accelerate.state import AcceleratorState, GradientState
from muster._agent import script
from muster._frameworks.rewritten.rewriting import rewrite
from muster._launch import unadapted
from muster._objects import whole_copies
from muster._position.reading_wait import ReadingWait
from muster._recovery import own_saves
from muster._state.running_statistics import Statistics
from muster.adapters import _resuming

SET_UP = """
import itertools, threading, torch, muster
from accelerate import Accelerator
from lightning.fabric import Fabric
from torch.nn.parallel import DistributedDataParallel
from torch.utils.data import DataLoader
from tqdm import tqdm
torch.manual_seed(1)
model = DistributedDataParallel(torch.nn.Sequential(torch.nn.Linear(3, 4), torch.nn.Dropout(0.3), torch.nn.Linear(4, 1)).eval())
optimizer = torch.optim.Adam(model.parameters(), lr=0.1)
scheduler = torch.optim.lr_scheduler.ExponentialLR(optimizer, 0.9)
loader, held_out = DataLoader(torch.randn(9, 3), 2, shuffle=True), DataLoader(torch.randn(3, 3), 2, shuffle=True)
result = []
"""
ACCELERATE = """
accelerator = Accelerator(cpu=True, gradient_accumulation_steps=2)
model, optimizer, scheduler, loader, held_out = accelerator.prepare(model, optimizer, scheduler, loader, held_out)
"""
FABRIC = """
fabric = Fabric(accelerator="cpu", devices=1)
model, optimizer = fabric.setup(model, optimizer)
loader, held_out = fabric.setup_dataloaders(loader, held_out)
"""
STEP = "accelerator.backward(model(batch).sum()); optimizer.step(); optimizer.zero_grad()"

SHAPES = {
    "accumulation and skipped batches": ACCELERATE + """
step = 0
while step < 5:
    model.train()
    total = torch.zeros(())
    bar = tqdm(enumerate(accelerator.skip_first_batches(loader, 0 if step else 1)), disable=True)
    for index, batch in bar:
        with accelerator.accumulate(model):
            outputs = model(batch)
            accelerator.backward(outputs.sum())
            mark()
            optimizer.step()
            scheduler.step()
            optimizer.zero_grad()
        total += outputs.detach().sum() * index
        step += accelerator.sync_gradients
        del batch
        mark()
    model.eval()
    model.module[1].p = 0.1
    result.append((total.item(), [(mark(), model(batch).sum().item()) for batch in held_out]))
""",
    "functions and a return": FABRIC + """
steps = 0
def train(batches, losses):
    global steps
    model.train()
    for batch in itertools.islice(batches, 3):
        loss = model(batch).sum()
        fabric.backward(loss)
        mark()
        optimizer.step()
        optimizer.zero_grad()
        steps += 1
        losses.append(loss.item())
    return len(losses)
def fit(losses):
    for epoch in range(5):
        losses.append(train(loader, losses))
        scheduler.step()
        mark()
        if steps > 5:
            return epoch
last = fit(result)
result.append(last)
""",
    "a class with an iterator of its own": FABRIC + """
class Training:
    def __init__(self):
        self.fabric, self.step, self.batches, self.norms = fabric, 0, iter(loader), result
    def fetch(self):
        try:
            return next(self.batches)
        except StopIteration:
            self.batches = iter(loader)
            return next(self.batches)
    def train(self):
        while True:
            model.train()
            optimizer.zero_grad()
            self.fabric.backward(model(self.fetch()).sum())
            mark()
            optimizer.step()
            self.norms.append(sum(each.grad.norm().item() for each in model.parameters()))
            self.step += 1
            if self.step == 7:
                break
Training().train()
""",
    "a curriculum in a dataset": """
class Rows(torch.utils.data.Dataset):
    def __init__(self):
        self.reads = 0
    def __len__(self):
        return 7
    def __getitem__(self, index):
        self.reads += 1
        return torch.full((3,), index + self.reads / 10)
loader = DataLoader(Rows(), 2, shuffle=True)
""" + ACCELERATE + f"""
for epoch in range(2):
    for batch in loader:
        mark()
        {STEP}
        result.append(batch.sum().item())
""",
    "two optimizers, of which one accumulates": """
accelerator = Accelerator(cpu=True)
head = torch.nn.Linear(1, 1)
head_optimizer = torch.optim.SGD(head.parameters(), lr=0.1)
lock = muster.stateless(threading.Lock())
for epoch in tqdm(range(2), disable=True):
    for index, (batch, other) in enumerate(zip(loader, itertools.repeat(2))):
        accelerator.backward(head(model(batch * other)).sum())
        with lock:
            mark()
        optimizer.step()
        optimizer.zero_grad()
        if index % 2:
            head_optimizer.step()
            head_optimizer.zero_grad()
    result.append(head.weight.item())
""",
}


class Interrupted(BaseException):
    pass


class Session:
    """Stands for the launcher and for the `Run` of each group."""

    rank = local_rank = 0
    world_size = 1
    device = torch.device("cpu")
    tail_pending, _in_step, sharded, is_new_start = False, True, False, False
    skipping = mock.Mock(acts=False, budget=0)
    running_statistics = Statistics([])
    step_down = None

    def __init__(self, survives: bool = True) -> None:
        self.survives, self.reason, self.step, self.form = survives, "", 0, {}
        self.saved: dict[str, Any] = {}
        self.in_tail = False

    def is_active(self) -> bool:
        return not self.reason

    def is_ahead(self) -> bool:
        return False

    def restart_as_whole(self, reason: str) -> None:
        self.reason = self.reason or reason

    def attempts(self, *_: Any) -> Iterator[Any]:
        self.finished, self.seed = False, torch.get_rng_state()
        while not self.finished:
            yield self._attempt()

    @contextlib.contextmanager
    def _attempt(self) -> Iterator[Any]:
        with contextlib.suppress(*[Interrupted] * self.survives):
            yield self if self.is_active() else None
            self.finished = True

    def restore(self, **objects: Any) -> None:
        self.is_early = objects["muster.loop"].early
        self.objects = {name: each.value if isinstance(each, muster.PerRank) else each for name, each in objects.items()}
        for name, state in self.saved.items():
            self.objects[name].load_state_dict(copy.deepcopy(state))
        for each in self.objects.values():
            if isinstance(each, torch.optim.Optimizer):
                each.zero_grad()
                each.register_step_pre_hook(muster.stateless(lambda *_: self.objects["muster.loop"].state_dict() and None))
        self.pending = self.random if self.step else self.seed
        if not self.saved:
            self._save()

    def _save(self) -> None:
        self.saved = {name: copy.deepcopy(each.state_dict()) for name, each in self.objects.items()}
        self.random = torch.get_rng_state()

    def begin_tail(self) -> None:
        if self.pending is not None:
            torch.set_rng_state(self.pending)
        self.pending = None

    def begin_step(self) -> None:
        self.begin_tail()
        self.end_steps()

    def commit_step(self, tail: bool) -> None:
        self.step, self.in_tail = self.step + 1, tail
        self._save()

    def _ends_alone(self) -> None:
        """There are no replicas to compare."""

    def end_steps(self) -> None:
        if self.in_tail:
            self.in_tail = False
            self._save()

    def ignore(self, *_: Any, **__: Any) -> None:
        pass

    findings, reading_wait = mock.Mock(), ReadingWait(1, lambda: None, lambda: None)
    report = guard_parameters = agree_on_updates = register = say = ignore


@pytest.fixture(autouse=True)
def alone(monkeypatch: pytest.MonkeyPatch, tmp_path: Path) -> Iterator[None]:
    monkeypatch.setenv("WORLD_SIZE", "1")
    monkeypatch.setenv("RANK", "0")
    monkeypatch.setattr(script, "session", None)
    monkeypatch.setattr(Session, "_agent", mock.Mock(folder=str(tmp_path)), raising=False)
    monkeypatch.setattr("muster._frameworks.rewritten.state.prefer_newer_in_place", mock.Mock())  # it would ask an agent
    dist.init_process_group("gloo", store=dist.HashStore(), rank=0, world_size=1)
    yield
    dist.destroy_process_group()


def play(text: str, session: Session | None, interrupted_at: int = -1) -> tuple[Any, int]:
    """Returns what the script has computed, and how many marks it has passed."""
    script.session, marks = session, itertools.count()

    @muster.stateless
    def mark() -> None:
        if next(marks) == interrupted_at:
            raise Interrupted

    tree = ast.parse(SET_UP + text)
    linecache.cache["train.py"] = 0, None, (SET_UP + text).splitlines(keepends=True), "train.py"
    code = compile((session and rewrite(tree, "train.py")) or tree, "train.py", "exec")
    while True:
        AcceleratorState._reset_state(reset_partial_state=True)
        GradientState._reset_state()
        names: dict[str, Any] = {"mark": mark, "__name__": "__main__"}
        with contextlib.suppress(Interrupted):
            exec(code, names)  # noqa: S102
            return (names["result"], [each.tolist() for each in names["model"].parameters()]), next(marks)


@pytest.mark.parametrize("survives", [True, False])
@pytest.mark.parametrize("shape", SHAPES)
def test_a_loop_computes_the_same_wherever_it_is_interrupted(shape: str, survives: bool) -> None:
    expected, marks = play(SHAPES[shape], None)
    for at in range(marks):
        session = Session(survives)
        found, passed = play(SHAPES[shape], session, at)
        assert (session.reason, found) == ("", expected), f"at mark {at}"
        assert marks < passed <= marks + 5


@pytest.mark.parametrize("shape", SHAPES)
def test_a_loop_that_has_ended_is_not_run_again(shape: str) -> None:
    session = Session()
    expected, _ = play(SHAPES[shape], session)
    steps = session.step
    assert play(SHAPES[shape], session)[0] == expected
    assert session.step == steps > 0


@pytest.mark.parametrize(
    ("set_up", "is_early"),
    [
        ("", True),
        ("optimizer.register_step_post_hook(muster.stateless(lambda *_: None))", True),
        ("optimizer.register_step_post_hook(lambda *_: None)", False),
        ("import functools; optimizer.register_step_pre_hook(functools.partial(lambda *_: None))", False),
        ("optimizer.step = lambda *_, plain=optimizer.step: plain()", False),
        ("class Own(torch.optim.SGD):\n def step(self, _=None): super().step()\noptimizer = Own(model.parameters(), lr=0.1)", False),
    ],
)
def test_the_record_before_an_update_is_final_only_if_that_runs_no_code_of_the_script(set_up: str, is_early: bool) -> None:
    text, session = f"{set_up}{ACCELERATE}for batch in loader:\n {STEP}", Session()
    assert play(text, session) == play(text, None)
    assert (session.reason, session.is_early) == ("", is_early)


@pytest.mark.parametrize("survives", [True, False])
def test_what_a_hook_from_within_the_loop_changes_is_kept(survives: bool) -> None:
    text = ACCELERATE + f"""
for index, batch in enumerate(loader):
    if index == 1:
        optimizer.optimizer.register_step_post_hook(lambda *_: result.append(len(result)))
    {STEP}
    if index == 1:
        mark()
        break
"""
    assert play(text, Session(survives), 0)[0] == play(text, None)[0]


REPEATING = {
    "yield from": "def again():\n while True:\n  yield from loader\nbatches = again()",
    "next": """
def again(iterable):
    iterator = iter(iterable)
    while True:
        try:
            yield next(iterator)
        except StopIteration:
            iterator = iter(iterable)
batches = again(loader)""",
    "epochs": """
def again(source, scale=2):
    for epoch in itertools.count(1):
        for batch in source:
            batch = batch * scale
            yield batch / epoch
batches = again(loader)""",
    "two loaders": "def again():\n while True:\n  yield from loader\n  yield from held_out\nbatches = again()",
}
REMEMBERING = {
    "a counter": "def again():\n n = 0\n while True:\n  for batch in loader:\n   n = n + 1\n   yield batch * n\nbatches = again()",
    "a draw": "def again():\n while True:\n  k = torch.rand(())\n  for batch in loader:\n   yield batch * k\nbatches = again()",
    "a list": "def again(rows):\n while True:\n  yield from rows\nbatches = again([torch.ones(1, 3), torch.zeros(1, 3)])",
    "a begun one": REPEATING["yield from"] + "\nnext(batches)",
    "two names": REPEATING["yield from"] + "\nsame = batches\nresult = [same]",
}
FETCHING = "\nfor step in range(12):\n batch = next(batches)\n mark()\n " + STEP


@pytest.mark.parametrize("survives", [True, False])
@pytest.mark.parametrize(
    "text",
    [
        *(ACCELERATE + each + FETCHING for each in REPEATING.values()),
        FABRIC + REPEATING["next"] + FETCHING.replace("accelerator", "fabric"),
        ACCELERATE + REPEATING["next"] + f"\nfor step, batch in zip(range(12), again(loader)):\n mark()\n {STEP}",
    ],
    ids=[*REPEATING, "Fabric", "in the loop's head"],
)
def test_a_generator_that_repeats_a_loader_is_continued(text: str, survives: bool) -> None:
    expected, marks = play(text, None)
    for at in range(marks):
        session = Session(survives)
        found, passed = play(text, session, at)
        assert (session.reason, found) == ("", expected), f"at mark {at}"
        assert passed <= marks + 2


@pytest.mark.parametrize("name", REMEMBERING)
def test_a_generator_that_remembers_more_is_not_followed(name: str) -> None:
    session = Session()
    play(ACCELERATE + REMEMBERING[name] + FETCHING + "\n result", session)
    assert "only repeats a loader" in session.reason and "stateless" not in session.reason


def test_the_names_in_stored_checkpoints_stay(monkeypatch: pytest.MonkeyPatch) -> None:
    """Checkpoints pickle these names. If a definition has to move, its old name must still lead to it."""
    found, plain = set(), whole_copies._Reader.find_class

    def find_class(reader: Any, module: str, name: str) -> Any:
        found.add(f"{module}.{name}")
        return plain(reader, module, name)

    monkeypatch.setattr(whole_copies._Reader, "find_class", find_class)
    play(SHAPES["accumulation and skipped batches"], Session(survives=False), 4)
    assert {name for name in found if name.startswith("muster.")} == {
        "muster._frameworks.rewritten.on_accelerate._skipping",
        "muster._frameworks.rewritten.passes.BarPass",
        "muster._frameworks.rewritten.passes.Pass",
        "muster._frameworks.rewritten.passes.new_bar",
        "muster.records._tensor",
    }


def test_a_resumed_loop_takes_more_epochs() -> None:
    text = ACCELERATE + f"epochs = %d\nfor epoch in range(epochs):\n for batch in loader:\n  {STEP}\n result.append(epoch)"
    session = Session()
    play(text % 2, session)
    assert play(text % 3, session) == play(text % 3, None)


@pytest.mark.parametrize(
    ("text", "reason"),
    [
        (f"for batch in loader:\n try:\n  {STEP}\n except RuntimeError:\n  pass", "line 18 would hide"),
        (f"for batch in loader:\n {STEP}\nfor batch in held_out:\n {STEP}", "line 19 also updates"),
        (f"for batch in (each for each in loader):\n {STEP}", "its iterator cannot be copied"),
        (f"lock = threading.Lock()\nfor batch in loader:\n with lock:\n  {STEP}", "`lock` cannot be copied"),
        (f"table = bytearray(5 << 20)\nfor batch in loader:\n {STEP}\n table[0] = 1", "`table` is too large"),
        (f"for fold in range(2):\n accelerator.prepare(held_out)\n for batch in loader:\n  {STEP}", "sets up models"),
    ],
)
def test_a_loop_that_cannot_be_kept_is_restarted_as_a_whole(text: str, reason: str) -> None:
    session = Session()
    assert play(ACCELERATE + text, session) == play(ACCELERATE + text, None)
    assert reason in session.reason
    assert "train.py:" in session.reason


@pytest.mark.parametrize("survives", [True, False])
def test_a_recovery_overwrites_only_the_checkpoints_of_its_own_run(tmp_path: Path, survives: bool) -> None:
    text = ACCELERATE + f"""
accelerator.project_configuration.set_directories({str(tmp_path)!r})
accelerator.project_configuration.automatic_checkpoint_naming = True
for batch in loader:
    {STEP}
    accelerator.save_state()
    mark()
"""
    earlier = tmp_path / "checkpoints" / "checkpoint_3" / "of an earlier run"
    earlier.mkdir(parents=True)
    with pytest.raises(ValueError, match=r"checkpoint_3 \(3\) already exists"):
        play(text, Session(survives), 2)
    assert earlier.exists()


@pytest.mark.parametrize(("place", "is_torn", "step"), [("storage", False, 3), ("storage", True, 0), ("memory", False, 0)])
@pytest.mark.parametrize("folder", ["", "'checkpoints/last'"])
def test_the_step_of_a_checkpoint_for_load_state_is_known_with_sgd(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, folder: str, place: str, is_torn: bool, step: int
) -> None:
    text = "import os\noptimizer = torch.optim.SGD(model.parameters(), lr=0.1)" + ACCELERATE + f"""
accelerator.project_configuration.set_directories(".")
accelerator.project_configuration.automatic_checkpoint_naming = {not folder}
if os.path.exists("checkpoints"):
    accelerator.load_state({folder})
for batch in loader:
    {STEP}
    accelerator.save_state({folder})
    mark()
"""
    found = []

    def compare(run: Any, find_own_step: Any, **_: Any) -> None:
        if run.step:
            for file in tmp_path.glob("checkpoints/*/model*") if is_torn else ():
                file.write_bytes(b"")
            found.append(find_own_step())

    monkeypatch.chdir(tmp_path)
    monkeypatch.setattr("muster._frameworks.rewritten.state.prefer_newer_in_place", compare)
    monkeypatch.setattr(own_saves, "current", own_saves.OwnSaves(tmp_path))
    session = Session(survives=False)
    session.form, session.will_be_restored = {"restoreFrom": place}, lambda: True
    play(text, session, 2)
    assert found == [step]


OWN_RESUME = f"""
import os
optimizer = torch.optim.SGD(model.parameters(), lr=%s)
{ACCELERATE}
start = 0
if os.path.exists("last.pt"):
    saved = torch.load("last.pt")
    model.load_state_dict(saved["model"])
    start = %s
for index in range(6 - start):
    batch = torch.full((2, 3), start + index + 1.0)
    {STEP}
    result.append(start + index)
    torch.save({{"model": model.state_dict(), "step": start + index + 1}}, "last.pt")
    mark()
"""


class OwnCheckpointWins(BaseException):
    pass


@pytest.mark.parametrize(
    ("place", "is_new_start", "rate", "start", "own_step"),
    [
        ("storage", False, 0.1, "saved['step']", 4),
        ("memory", True, 0.1, "saved['step']", 4),
        ("memory", False, 0.1, "saved['step']", 0),
        ("storage", False, 0.1, "0", 0),
        ("storage", False, 0.0, "saved['step']", 0),
    ],
    ids=["stored state", "snapshot of an earlier start", "snapshot of this start", "only weights", "weights that stand still"],
)
def test_a_newer_checkpoint_of_torch_save_is_not_mixed_with_an_older_state_under_sgd(
    tmp_path: Path, monkeypatch: pytest.MonkeyPatch, place: str, is_new_start: bool, rate: float, start: str, own_step: int
) -> None:
    """A start with other arguments takes the script's new settings, and would take `start` from the later checkpoint too."""
    text, states, found = OWN_RESUME % (rate, start), [], []
    monkeypatch.chdir(tmp_path)
    expected, _ = play(text, None)
    (tmp_path / "last.pt").unlink()

    def compare(run: Any, find_own_step: Any, origin: Any = None, **_: Any) -> None:
        if not run.step:
            saves.begins(find_own_step(), origin)
            return
        run.step, run.saved = 2, next(saved for step, saved in reversed(states) if step == 2)
        run.form = {"restoreFrom": place}
        if not is_new_start:
            _resuming.host_notes().note(_resuming.HAS_TRAINED)
        found.append(find_own_step())
        if found[0] > run.step:
            raise OwnCheckpointWins

    class Storing(Session):
        def _save(self) -> None:
            super()._save()
            states.append((self.step, self.saved))
            sys.argv[1:] = ["--resume"] if own_step else []  # for the next start

    saves = own_saves.OwnSaves(tmp_path)
    monkeypatch.setattr(sys, "argv", ["train.py"])
    monkeypatch.setenv("MUSTER_SOCKET", str(tmp_path / "socket"))
    monkeypatch.setattr("muster._frameworks.rewritten.state.prefer_newer_in_place", compare)
    monkeypatch.setattr(own_saves, "current", saves)
    with contextlib.suppress(OwnCheckpointWins):
        assert play(text, Storing(survives=False), 3)[0] == expected
    assert found == [own_step]


def test_a_loop_in_another_module_takes_a_decorator(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    module = f"""
        import muster
        @muster.training_loop
        def fit(accelerator, model, optimizer, loader, mark):
            for _ in range(2):
                train(accelerator, model, optimizer, loader, mark)
        def train(accelerator, model, optimizer, loader, mark):
            for batch in loader:
                {STEP}
                mark()
    """
    (tmp_path / "engine.py").write_text(textwrap.dedent(module))
    monkeypatch.syspath_prepend(tmp_path)
    importlib.invalidate_caches()
    text = ACCELERATE + "import engine\nengine.fit(accelerator, model, optimizer, loader, mark)"
    expected, marks = play(text, None)
    del sys.modules["engine"]
    session = Session()
    assert play(text, session, 7) == (expected, marks + 1)
    assert session.step == 10
    del sys.modules["engine"]


def test_a_step_reports_the_loss_of_all_its_micro_batches() -> None:
    session = Session()
    session.report = mock.Mock()
    loop = """
for step in range(2):
    for value in (step + 1, step + 3):
        fabric.backward((model(torch.ones(3)).sum() * 0 + value) / 2)
    optimizer.step()
    optimizer.zero_grad()
"""
    play(FABRIC + loop, session)
    assert [float(call.args[0]) for call in session.report.call_args_list] == [2, 3]


@pytest.mark.parametrize("set_up", [ACCELERATE + "owner = accelerator", FABRIC + "owner = fabric"], ids=["Accelerate", "Fabric"])
def test_a_loop_in_a_module_is_named_as_the_reason_for_restarts(set_up: str, monkeypatch: pytest.MonkeyPatch) -> None:
    reasons: list[unadapted.Reason] = []
    monkeypatch.setattr(torch.autograd, "backward", lambda *_, **__: reasons.append(unadapted.reason_at_backward()))
    AcceleratorState._reset_state(reset_partial_state=True)
    text = SET_UP + set_up + "\nowner.backward(model(torch.ones(3)).sum())\nmodel(torch.ones(3)).sum().backward()"
    exec(compile(text, "recipe.py", "exec"), {"__name__": "recipe"})  # noqa: S102
    assert f"recipe.py:{len(text.splitlines()) - 1}, outside the main script" in reasons[0].text
    assert "@muster.training_loop" in reasons[0].text
    assert reasons[0].is_final == ("Fabric" in reasons[0].text)
    assert reasons[1] == unadapted.Reason()
