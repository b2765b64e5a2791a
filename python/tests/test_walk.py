"""The state in a script's own objects, on two ranks that are forks. An exception stands for a kill, after which one rank builds
the script's objects again."""

import contextlib
import itertools
import logging
import os
import random
import tempfile
import types
from unittest import mock

import habits
import muster
import pytest
import torch
import torch.distributed as dist
from muster._frameworks.rewritten.inventory import Inventory
from muster._frameworks.rewritten.variables import Recorder
from muster._objects import arrays, late_changes, nodes
from muster._objects.graph import Graph, Roots
from muster._objects.script_state import ScriptState
from muster._objects.sweep import QUIET_ASKED, Sweep
from muster._objects.whole import UnkeepableError
from muster._state import initial_values
from muster._state.rankplan import LostError
from processes import ranks

torch.optim.SGD([torch.zeros(1)], 0.1)  # loads the modules that each fork would otherwise import for seconds

STEPS = 10
POINTS = ("forward", "backward", "update", "tail")


class Killed(BaseException):
    pass


class Muon(torch.optim.Optimizer):
    """Each rank updates some of the parameters, and has only their momentum."""

    def step(self):
        for number, weight in enumerate(each for group in self.param_groups for each in group["params"]):
            if number % 2 == dist.get_rank():
                weight.data -= 0.01 * self.state[weight].setdefault("momentum", torch.zeros_like(weight)).lerp_(weight.grad, 0.5)
            dist.broadcast(weight.data, number % 2)


class Script:
    def __init__(self, kinds, optimizer):
        torch.manual_seed(0)
        self.model = torch.nn.Sequential(torch.nn.Linear(4, 4), torch.nn.Dropout(0.5), torch.nn.Linear(4, 4))
        self.optimizer = optimizer(self.model[2].parameters())
        self.habits = [kind(self.model) for kind in kinds]

    def result(self):
        return [each.tolist() for each in self.model.parameters()], [each.value() for each in self.habits]


class Job:
    """kills: the point, the step, and the rank that dies there"""

    def __init__(self, folder, kills, kinds, optimizer=torch.optim.Adam):
        muster.stateless(self)
        self.rank, self.kills, self.build = dist.get_rank(), list(kills), lambda: Script(kinds, optimizer)
        self.agent = mock.MagicMock(folder=folder, welcome={}, checks={}, **{"over.return_value": False})

    def reach(self, point, step):
        """The other rank completes a step in whose update a rank dies."""
        if self.kills:
            at, when, dead = self.kills[0]
            late = at == "update" and self.rank != dead
            if (point, step) == (("committed", when) if late else (at, when)):
                raise Killed

    def train(self):
        script, state, former = self.build(), ScriptState(), None
        form = {"rank": self.rank, "localRank": self.rank, "worldSize": 2, "generation": 0, "startStep": 0, "sourceRank": 0, "needState": []}
        while True:
            form["generation"] += 1
            run = muster.Run(dict(form), self.agent, mock.MagicMock(), former)
            with contextlib.suppress(Killed):
                self.loop(run, script, state)
                return script.result()
            dead, held = self.kills.pop(0)[2], torch.tensor([run.leaves()])
            dist.broadcast(held, 1 - dead)
            form.update(startStep=int(held), sourceRank=1 - dead, needState=[dead])
            script, state, former = (self.build(), ScriptState(), None) if dead == self.rank else (script, state, run)

    def loop(self, run, script, state):
        model, optimizer = script.model, script.optimizer
        if not run.step:
            state.start_over()
            torch.manual_seed(1 + self.rank)
        state.attach(run, [optimizer])
        run.restore(model=model, optimizer=optimizer)
        state.watch(lambda: Roots({"model": model, "habits": script.habits}, [model], [optimizer], loop=__name__))
        state.revert()
        state.load()
        if run.tail_pending:
            run.begin_tail()
            self.tail(run, script)
        while run.step < STEPS:
            run.begin_step()
            step = run.step + 1
            weight = sum(each.forward(model, step, self.rank) for each in script.habits)
            self.reach("forward", step)
            model.zero_grad()
            (weight * model(torch.rand(3, 4))).square().mean().backward()
            self.reach("backward", step)
            for parameter in model.parameters():
                dist.all_reduce(parameter.grad)
            optimizer.step()
            self.reach("update", step)
            for each in script.habits:
                each.after_update(model, optimizer, step, self.rank)
            run.commit_step(tail=True)
            self.reach("committed", step)
            self.tail(run, script)
        run.end_steps()

    def tail(self, run, script):
        for each in script.habits:
            each.in_tail(script.model, script.optimizer, run.step, self.rank)
        self.reach("tail", run.step)
        run.end_tail()

    def doubts(self):
        return [call.kwargs["text"] for call in self.agent.link.send.call_args_list if call.args == ("anomaly",)]


def compare(folder, kills, kinds, optimizer=torch.optim.Adam):
    """Returns whether the result is that of an undisturbed run, and the doubts of both ranks."""
    calm, killed = (os.path.join(folder, name) for name in ("calm", "killed"))
    for each in (calm, killed):
        os.makedirs(each, exist_ok=True)
    expected = Job(calm, [], kinds, optimizer).train()
    job = Job(killed, kills, kinds, optimizer)
    result = job.train()
    assert job.kills == []
    return result == expected, job.doubts()


@pytest.mark.slow
@pytest.mark.parametrize("kind", habits.EVERY)
def test_a_habit_survives_a_kill_at_each_point_of_a_step(tmp_path, kind):
    def work(rank):
        kills = [("forward", 1, 0), ("forward", 3, 0), ("tail", 4, 1), ("backward", 6, 1), ("update", 7, 0), ("update", 8, 1), ("tail", 9, 0)]
        assert compare(tmp_path, kills, [kind]) == (True, [])

    assert ranks(2, work) == [0, 0]


@pytest.mark.slow
def test_generated_scripts_end_as_without_their_kills_or_say_so(tmp_path):
    def work(rank):
        exact = 0
        for seed in range(40):
            dice = random.Random(seed)
            kinds = dice.sample(habits.ALL, dice.randint(2, 6))
            kills = [(dice.choice(POINTS), step, dice.randrange(2)) for step in sorted(dice.sample(range(1, STEPS + 1), 3))]
            is_same, doubts = compare(tmp_path / str(seed), kills, kinds)
            verdicts = torch.tensor([not is_same, len(doubts)])
            dist.all_reduce(verdicts)
            assert not verdicts[0] or verdicts[1], (seed, kinds, kills)
            firsts = (1, 5) if habits.Unfreezing in kinds else (1,)  # updates that change a value for the first time
            assert not verdicts[1] or any(point == "update" and step in firsts for point, step, _ in kills), (seed, doubts, kills)
            exact += not verdicts.any()
        assert exact >= 35

    assert ranks(2, work) == [0, 0]


def test_each_rank_gets_its_own_state_of_an_optimizer_that_shares_its_work(tmp_path):
    def work(rank):
        kills = [("forward", 2, 1), ("tail", 4, 0), ("backward", 7, 1)]
        assert compare(tmp_path, kills, [habits.Unfreezing], lambda parameters: Muon(parameters, {})) == (True, [])

    assert ranks(2, work) == [0, 0]


class OwnBuffer(habits.Habit):
    def __init__(self, model):
        self.layer = model[0]
        self.layer.register_buffer("share", torch.tensor(1.0 + dist.get_rank()))

    def forward(self, model, step, rank):
        return float(self.layer.share)


class EqualBuffer(OwnBuffer):
    """The script has made the buffer equal at its first start, with a collective that a new process lacks."""

    starts = 0

    def __init__(self, model):
        super().__init__(model)
        self.layer.share.fill_(1 if EqualBuffer.starts < 2 else 7)
        EqualBuffer.starts += 1

    def value(self):
        return float(self.layer.share)


@pytest.mark.parametrize(("kind", "dead"), [(OwnBuffer, 0), (OwnBuffer, 1), (EqualBuffer, 1)])
def test_a_failure_in_the_first_step_leaves_each_rank_its_buffers(tmp_path, kind, dead):
    def work(rank):
        assert compare(tmp_path, [("forward", 1, dead)], [kind]) == (True, [])

    assert ranks(2, work) == [0, 0]


def test_a_rank_that_has_trained_its_own_buffers_does_not_start_over_with_those_of_another_rank(tmp_path):
    def work(rank):
        job, state = Job(str(tmp_path), [("forward", 1, 0)], [OwnBuffer]), ScriptState()
        script, form = job.build(), {"rank": rank, "localRank": rank, "worldSize": 2, "generation": 1, "startStep": 0, "sourceRank": 0}
        run = muster.Run(form, job.agent, mock.MagicMock())
        with pytest.raises(Killed):
            job.loop(run, script, state)
        run.leaves()
        initial_values.lose(list(script.model.parameters()) if rank else [])
        expected = pytest.raises(RuntimeError, match="a new process builds it") if rank else pytest.raises(Killed)
        with mock.patch("muster._in_place.restorer.Restorer._equal_models", side_effect=Killed), expected:
            job.loop(muster.Run({**form, "generation": 2}, job.agent, mock.MagicMock(), run), script, state)

    assert ranks(2, work) == [0, 0]


def rates():
    yield from range(100)


class Uncopyable(habits.Habit):
    def __init__(self, model):
        self.rates, self.bank = rates(), types.SimpleNamespace(rows=torch.zeros(200_000))

    def forward(self, model, step, rank):
        self.bank.rows += rank
        if step == 2:
            model[0].register_forward_hook(lambda layer, given, output: output / 2)
        return next(self.rates)


def test_what_cannot_be_restored_puts_the_result_in_doubt_by_name(tmp_path):
    def work(rank):
        is_same, (doubt,) = compare(tmp_path, [("forward", 5, 1)], [Uncopyable])
        assert not is_same
        assert "`habits[0].rates`" in doubt and "`model.0._forward_hooks`" in doubt
        assert ("`habits[0].bank.rows`" in doubt) == (rank == 1)

    assert ranks(2, work) == [0, 0]


class Touchy:
    def __init__(self):
        object.__setattr__(self, "count", 0)

    def __getattribute__(self, name):
        raise KeyError(name)

    def __setattr__(self, name, value):
        raise KeyError(name)

    def __eq__(self, other):
        raise KeyError("==")

    __hash__ = None


class TouchyList(list):
    def __len__(self):
        raise KeyError("len")

    __iter__ = clear = extend = __len__


class Files(habits.Habit):
    def __init__(self, model):
        self.touchy, self.entries, self.is_open = Touchy(), TouchyList(), False

    def forward(self, model, step, rank):
        object.__getattribute__(self.touchy, "__dict__")["count"] += 1
        list.append(self.entries, step)
        if not self.is_open:
            self.is_open, self.file = True, tempfile.TemporaryFile()  # noqa: SIM115
        self.file.write(b"step")
        return object.__getattribute__(self.touchy, "count") + list.__len__(self.entries)


def test_no_method_of_an_object_runs_and_a_file_stays_with_its_process(tmp_path):
    def work(rank):
        assert compare(tmp_path, [("forward", 5, 1)], [Files]) == (True, [])

    assert ranks(2, work) == [0, 0]


def test_an_error_in_the_walk_costs_one_line_and_a_doubt_after_a_recovery(tmp_path):
    def work(rank):
        with mock.patch("muster._objects.copies.Copier.copy", side_effect=ZeroDivisionError):
            job = Job(str(tmp_path), [("forward", 5, 1)], [habits.Global])
            job.train()
        lines = [call.kwargs["text"] for call in job.agent.link.send.call_args_list if call.args == ("tuned",)]
        assert len(lines) == 1 + rank and "ZeroDivisionError" in lines[0]
        assert job.doubts() == [f"rank {rank} continues after step 4 without the values of the script's objects"]

    assert ranks(2, work) == [0, 0]


class Tracker:
    def __init__(self):
        self.log, self.count = logging.getLogger("tracker"), 0


class MadeLate(habits.Habit):
    def __init__(self, model):
        self.tracker = None

    def forward(self, model, step, rank):
        self.tracker = self.tracker or Tracker()
        self.tracker.count += 1
        return self.tracker.count


def test_an_object_that_training_makes_is_restored_although_it_has_a_logger(tmp_path):
    def work(rank):
        assert compare(tmp_path, [("forward", 5, 1)], [MadeLate]) == (True, [])

    assert ranks(2, work) == [0, 0]


class OwnAndLate(habits.Habit):
    def __init__(self, model):
        self.total = 0

    def after_update(self, model, optimizer, step, rank):
        self.total += rank + 1


def test_a_value_of_one_rank_that_was_not_yet_recorded_needs_a_snapshot(tmp_path):
    def work(rank):
        job = Job(str(tmp_path), [("update", 5, 1)], [OwnAndLate])
        job.agent.welcome = {"snapshots": [str(tmp_path)]}
        with pytest.raises(muster.GroupEnded) as ended:
            job.train()
        assert isinstance(ended.value.__cause__, LostError) and "`habits[0].total`" in str(ended.value.__cause__)

    assert ranks(2, work) == [0, 0]


def test_a_late_change_that_only_other_ranks_make_is_not_taken():
    slots = (("log.", "lines"),)
    history = late_changes.between({}, {slots: b"1"})
    other = late_changes.Committed(history, {slots: (history[slots][1], b"2")})
    assert late_changes.complete({}, {}, [other]) == ({}, [])
    assert late_changes.complete({slots: b"1"}, history, [other]) == ({slots: b"2"}, [])
    assert late_changes.complete({slots: b"1"}, history, []) == ({slots: b"1"}, [slots])
    assert late_changes.complete({}, {}, [other._replace(earlier={})]) == ({}, [slots])


def test_a_private_flag_that_only_a_library_sets_stays_with_its_process():
    layer = torch.nn.Linear(1, 1)
    graph = Graph(Roots({"layer": layer}, [layer], loop=__name__))
    vars(layer).update(_has_hooks=True, is_frozen=True, _scale=2.0)
    assert set(Sweep(graph.nodes).changes()) == {("<layer>.", "is_frozen"), ("<layer>.", "_scale")}


def test_a_model_that_a_library_has_wrapped_in_its_holder_is_no_change():
    def work(rank):
        layer = torch.nn.Linear(1, 1)
        loss = torch.nn.ModuleDict({"model": layer})
        graph = Graph(Roots({"layer": layer, "loss": loss}, [layer], loop=__name__))
        loss["model"] = torch.nn.parallel.DistributedDataParallel(layer)
        assert Sweep(graph.nodes).changes() == {}

    assert ranks(1, work) == [0]


def test_a_loop_restores_containers_without_their_own_methods():
    class Frozen(dict):
        clear = update = __setitem__ = TouchyList.clear

    config, inventory = Frozen(steps=1), Inventory(())
    inventory.add("config", config)
    recorder = Recorder(inventory, lambda loader: None)
    record = recorder.dumps([])
    dict.update(config, steps=2)
    recorder.loads(record, torch.device("cpu"))
    assert config == {"steps": 1}


def test_a_loop_restores_an_iterator_beyond_the_end_that_its_list_has_in_a_new_process():
    def recorder(queue):
        inventory = Inventory(())
        inventory.add("queue", queue)
        return Recorder(inventory, lambda loader: None)

    queue = [1]
    former, turns = recorder(queue), iter(queue)
    queue += [2, 3]
    assert (next(turns), next(turns)) == (1, 2)
    (restored,) = recorder([1]).loads(former.dumps([{"turns": turns}]), torch.device("cpu"))
    assert list(restored["turns"]) == [3]


@pytest.mark.parametrize(("kind", "arguments"), [("count", ()), ("repeat", (1, 9)), ("cycle", ("ab",)), ("product", ("abc", "de"))])
def test_an_iterator_that_python_cannot_copy_is_seen_to_move(kind, arguments):
    iterator = getattr(itertools, kind)(*arguments)
    for _ in range(5):
        node = nodes.OpaqueIterator(iterator)
        assert node.changes(False) == {}
        next(iterator)
        assert node.changes(False) == {"": nodes.UNCOPYABLE}


def test_a_sweep_asks_few_of_many_samples_and_still_finds_each_change():
    data = [{"x": torch.zeros(2), "tokens": [0] * 100} for _ in range(500)]
    graph = Graph(Roots({"data": data}, loop=__name__))
    sweep = Sweep({path: node for path, node in graph.nodes.items() if path.startswith("<data>")})
    assert sweep.changes() == {}
    with mock.patch.object(arrays, "fingerprint", wraps=arrays.fingerprint) as asked:
        assert sweep.changes() == {} and asked.call_count <= QUIET_ASKED
    data[499]["x"].add_(1)
    data[498]["tokens"].append(1)
    assert {path for path, _ in sweep.changes()} == {"<data>[499]['x']", "<data>[498]['tokens']"}
    data[497]["x"].data.add_(1)
    assert ("<data>[497]['x']", "") in sweep.changes(deep=True)


def test_a_sweep_asks_no_object_whose_ignored_attributes_alone_have_changed():
    class Holder:
        def __init__(self):
            super().__init__()
            self.turn = self.count = 0

    holder = Holder()
    graph = Graph(Roots({"holder": holder}, ignored={"holder": ["turn"]}, loop=__name__))
    sweep = Sweep({path: node for path, node in graph.nodes.items() if "older>" in path})
    for holder.turn in range(2):
        assert sweep.changes() == {}
    holder.turn += 1
    with mock.patch.object(nodes.Attributes, "changes", side_effect=AssertionError("it was asked")):
        assert sweep.changes() == {}
    del holder.turn
    holder.count, holder.new = 1, 2
    assert sweep.changes() == {("<holder>.", "count"): 1, ("<holder>.", "new"): 2}


def test_a_new_process_writes_to_the_folder_of_the_one_that_it_replaces(tmp_path):
    class Output(habits.Habit):
        def __init__(self, model):
            self.folder = tempfile.mkdtemp(prefix="2026-", dir=tmp_path)

        def after_update(self, model, optimizer, step, rank):
            with open(os.path.join(self.folder, "steps"), "a") as file:
                print(step, file=file)

        def value(self):
            with open(os.path.join(self.folder, "steps")) as file:
                return file.read()

    def work(rank):
        assert compare(tmp_path, [("forward", 5, 1), ("forward", 8, 1)], [Output]) == (True, [])

    assert ranks(2, work) == [0, 0]


def test_a_rollback_to_a_step_at_which_a_change_was_not_yet_noticed_is_in_doubt():
    data = [{"x": torch.zeros(2)} for _ in range(500)]
    run = mock.Mock(sharded=False, rank=0, world_size=1, step=0, is_new_start=False, step_down=None, form={"startStep": 4})
    state = ScriptState()
    state.attach(run, [])
    state.watch(lambda: Roots({"data": data}, loop=__name__))
    records = []
    with mock.patch("muster._objects.script_state.DEEP_SHARE", 1e-12):
        for step in range(40):
            run.step = step
            if run.step == 3:
                data[499]["x"].data.add_(1)
            state.compare_optimizers()
            state.commits()
            records.append(state._record)
    assert not records[3].entries and records[-1].entries
    state.leaves()
    run.step = 4
    state.attach(run, [])
    state._set(tuple(records[3]))
    state.revert()
    state.resumes()
    assert "`data[499]['x']`" in run.doubt.call_args.args[1]


def test_a_loop_walks_a_chain_that_is_deeper_than_the_stack_and_names_where_it_has_too_many_objects():
    def chain(length):
        link = None
        for _ in range(length):
            link = [link]
        return link

    inventory = Inventory(())
    inventory.add("deep", chain(1500))
    assert len(inventory.containers) == 1500
    with pytest.raises(UnkeepableError, match=r"`wide\[18500\]` is one of too many"):
        inventory.add("wide", [[] for _ in range(20_000)])


def test_a_parameter_that_a_loop_has_made_comes_back_as_one():
    recorder = Recorder(Inventory(()), lambda loader: None)
    (restored,) = recorder.loads(recorder.dumps([{"scale": torch.nn.Parameter(torch.ones(1))}]), torch.device("cpu"))
    assert type(restored["scale"]) is torch.nn.Parameter and restored["scale"].requires_grad


def test_a_loop_walks_an_iterator_that_holds_itself():
    entries = []
    turns = enumerate(entries)
    entries.append(turns)
    next(turns)  # it keeps the tuple that it has returned
    inventory = Inventory(())
    inventory.add("turns", turns)
    assert [each is entries for each in inventory.containers.values()] == [True]
