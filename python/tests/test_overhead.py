"""What an ordinary step costs, as counts and under a clock of the test's own."""

import collections
import contextlib
import copy
import gc
import pickle
import random
import sys
from unittest import mock

import muster
import pytest
import torch
from muster._checks import gradient_norms
from muster._objects import arrays, copies, late_changes, nodes
from muster._objects.graph import Graph, Roots
from muster._objects.ownership import PACKAGE
from muster._objects.script_state import ScriptState
from muster._objects.sweep import Sweep
from muster._objects.tensor_batch import TensorBatch
from muster._overhead import dict_versions
from muster._overhead.budget import BOOKKEEPING, CHECKS, TRAINING, Budget, budget, charged
from muster._overhead.identities import are_same
from muster._state import records, rng, rollback
from muster._state.layers import LayerCache
from muster._state.plain import frozen
from muster._state.rankstate import RANDOM
from muster._state.record_files import RecordFiles
from muster._state.state import State
from processes import ranks

MS = 1_000_000


@pytest.fixture(params=["as this Python can", "without versions", "without NumPy"])
def any_python(request, monkeypatch):
    if request.param == "without versions":
        monkeypatch.setattr(dict_versions, "_works", lambda: False)
    if request.param == "without NumPy":
        monkeypatch.setattr(dict_versions, "_is_readable", lambda: False)


@pytest.fixture
def rare_checks(monkeypatch):
    monkeypatch.setattr(rollback, "CHECKSUM_SHARE", 1e-12)
    monkeypatch.setattr("muster._objects.script_state.DEEP_SHARE", 1e-12)


class Simulated:
    """Steps of 100 ms, and a check of 30 ms whenever it is due."""

    def __init__(self, fraction, bookkeeping_ms, is_sharded=False):
        self.now = self.due = 0
        self.budget, self.bookkeeping_ms = Budget(lambda: self.now), bookkeeping_ms
        self.budget.restart(fraction, is_sharded)

    def spend(self, account, ms):
        former = self.budget.switch(account)
        self.now += int(ms * MS)
        self.budget.switch(former)

    def train(self, steps):
        for _ in range(steps):
            self.spend(TRAINING, 100)
            self.spend(BOOKKEEPING, self.bookkeeping_ms)
            self.budget.committed()
            if self.budget.trained_ns >= self.due:
                self.spend(CHECKS, 30)
                self.due = self.budget.due_ns(30 * MS, 1)
        return [each / self.now for each in self.budget.spent_ns]


@pytest.mark.parametrize(("fraction", "is_sharded", "both"), [(0.01, False, 0.0035), (0.04, False, 0.014), (0.04, True, 0.008)])
def test_the_checks_take_what_bookkeeping_and_snapshots_leave(fraction, is_sharded, both):
    shares = Simulated(fraction, 0.1, is_sharded).train(10_000)
    assert shares[BOOKKEEPING] + shares[CHECKS] == pytest.approx(both, rel=0.06)


def test_the_checks_continue_if_bookkeeping_alone_exceeds_the_budget():
    assert Simulated(0.01, 5).train(10_000)[CHECKS] == pytest.approx(0.0014, rel=0.05)


def test_the_thread_that_samples_the_steps_is_paid_from_the_budget():
    job = Simulated(0.01, 0)
    job.budget.sampler_ns = 60_000 * MS  # as a spare
    for _ in range(10_000):
        job.budget.sampler_ns += MS // 5
        shares = job.train(1)
    assert (shares[BOOKKEEPING], shares[CHECKS]) == pytest.approx((0.002, 0.0015), rel=0.05)


def test_a_pause_pays_for_no_check():
    job = Simulated(0.01, 0)
    job.train(10)
    job.spend(TRAINING, 3_600_000)
    job.train(10)
    assert (job.budget.spent_ns[CHECKS], job.budget.stride(30 * MS, 1)) == (30 * MS, 86)


def test_an_interrupted_check_is_charged_no_further():
    with pytest.raises(muster.GroupEnded):
        charged(CHECKS)(mock.Mock(side_effect=muster.GroupEnded))()
    assert budget.switch(TRAINING) == TRAINING


def stack(layers):
    model = torch.nn.Sequential(*(torch.nn.Linear(2, 2) for _ in range(layers)))
    return model, torch.optim.SGD(model.parameters(), 0.1)


def lines_in_a_step(folder, model, in_tail=lambda model, step: None):
    """Traces the lines of Muster's Python that run in one step, with the walk and a tail."""
    optimizer = torch.optim.SGD(model.parameters(), 0.1)
    agent = mock.MagicMock(folder=str(folder), welcome={}, checks={}, **{"over.return_value": False})
    form = {"rank": 0, "localRank": 0, "worldSize": 1, "generation": 1, "startStep": 0, "sourceRank": 0, "needState": []}
    run, script, lines = muster.Run(form, agent, mock.MagicMock()), ScriptState(), []
    script.attach(run, [optimizer])
    run.restore(model=model, optimizer=optimizer)
    with mock.patch("muster._objects.graph.is_scripts", return_value=False):  # the other tests' modules are no part of the script
        script.watch(lambda: Roots({"model": model}, [model], [optimizer], loop=__name__))

    def trace(frame, event, _):
        if not frame.f_code.co_filename.startswith(PACKAGE):
            return None
        lines.append((frame.f_code.co_name, event))
        return trace

    gc.collect()  # otherwise the finalizers of earlier runs may be traced
    for step in range(6):
        sys.settrace(trace if step == 5 else None)
        run.begin_step()
        model.train()(torch.ones(2, 2)).sum().backward()
        optimizer.step()
        run.commit_step(tail=True)
        in_tail(model, step)
    sys.settrace(None)
    run.leaves()
    assert not script.has_failed
    assert agent.page.overhead.call_args.args[0] > agent.page.overhead.call_args_list[0].args[0] > 0
    return collections.Counter(lines)


@pytest.mark.parametrize("evaluated", [None, 2])
@pytest.mark.parametrize("layer", [torch.nn.Linear(2, 2), torch.nn.BatchNorm1d(2)], ids=["linear", "batch norm"])
def test_a_step_runs_no_more_python_for_a_hundred_times_the_tensors(tmp_path, any_python, rare_checks, layer, evaluated):
    models = [torch.nn.Sequential(*map(copy.deepcopy, [layer] * count)) for count in (3, 300)]
    few, many = (lines_in_a_step(tmp_path, model, lambda model, step: model.train(step != evaluated)) for model in models)
    assert sum(few.values()) > 100
    assert sum((many - few).values()) < 30, (many - few).most_common(5)


@pytest.mark.parametrize(
    "read",
    [lambda: records.dumps(torch.ones(3)), lambda: arrays.fingerprint(torch.ones(5)), lambda: rng.memory_of(iter(range(7)))],
    ids=["record", "fingerprint", "iterator"],
)
def test_reading_a_value_leaves_nothing_to_the_garbage_collector(read):
    read()
    while gc.collect():
        pass
    read()
    assert gc.collect() == 0


def test_a_list_of_losses_costs_few_lines_late_in_a_run(tmp_path, rare_checks):
    def lines(length):
        model = stack(1)[0]
        model.losses = []
        return sum(lines_in_a_step(tmp_path, model, lambda model, step: model.losses.extend([0.5] * (1 if step else length))).values())

    assert lines(51_200) - lines(1024) < 10_000


@pytest.mark.parametrize("length", [1023, 1024, 1025, 2048, 3000])
def test_the_copy_of_a_growing_list_has_its_replaced_entries_and_large_tensors(length):
    losses, copier, slot = [0.0] * (length - 3), copies.Copier({}), ("losses", "")
    for at in (length - 4, 500, 0):
        losses[at], losses[at - 70] = -0.0, torch.full((1 << 18,), float(at))
        losses.append({"step": at})
        copied = copier.copy({slot: nodes.Content(losses)})
        raw, *large = copied.large[slot,]
        assert repr(copies.values_of((slot,), raw, {}, large)) == repr([losses])
        assert copied.entries == copies.Copier({}).copy({slot: nodes.Content(losses)}).entries


@pytest.mark.parametrize("seed", range(5))
def test_tensors_that_are_read_together_are_copied_as_each_alone(seed, monkeypatch):
    monkeypatch.setattr(copies, "VALUE_BYTES_MAX", 1000)
    draws, copier = random.Random(seed), copies.Copier({})

    def drawn():
        shape = draws.choice([(), (0,), (7,), (3, 5), (40, 50), (9000,)])
        dtype = draws.choice([torch.float32, torch.bfloat16, torch.int64, torch.bool, torch.complex64])
        tensor = torch.randint(99, shape, generator=torch.Generator().manual_seed(draws.randrange(99))).to(dtype)
        return tensor.t() if draws.random() < 0.2 else tensor

    tensors = [drawn() for _ in range(30)]
    changes = (lambda each: each.data.zero_(), lambda each: each.fill_(1), lambda each: setattr(each, "data", drawn()), torch.Tensor.t_, id)
    for _ in range(40):
        draws.choice(changes)(draws.choice(tensors))
        together = copier.copy({(str(at), ""): each.detach() for at, each in enumerate(tensors)})
        for at, each in enumerate(tensors):
            slots = ((str(at), ""),)
            raw, *large = together.large.get(slots, [together.entries[slots]])
            assert torch.equal(copies.values_of(slots, raw, {}, large)[0], each)
            assert [together.entries[slots]] == list(copies.Copier({}).copy({("", "alone"): each.detach()}).entries.values())


def test_an_average_in_channels_last_is_read_with_the_others():
    average = [torch.randn(size, 4, 3, 3).to(memory_format=torch.channels_last) for size in (2, 9000)]
    batch = TensorBatch(average, 1000, 1000)
    batch.read(average)
    assert torch.equal(pickle.loads(batch.pickles[0]), average[0])
    assert batch.stamps[1][1] == arrays.fingerprint(average[1].contiguous())


@pytest.mark.parametrize("seed", range(5))
def test_known_checksums_change_no_late_change(seed):
    draws, known = random.Random(seed), {}
    after = {}
    for _ in range(200):
        before = after if draws.random() < 0.5 else {**after, draws.choice("abc"): draws.choice([b"", b"1", b"2"])}
        after = {name: draws.choice([b"", b"1", b"2"]) for name in draws.sample("abc", draws.randrange(4))}
        changed = late_changes.between(before, after, known)
        assert changed == late_changes.between(before, after)
        known = {name: (after.get(name), last) for name, (_, last) in changed.items()}


def test_beside_an_average_of_the_model_the_record_has_the_ranks_own_values():
    changes = {(f"average[{at}]", ""): torch.ones(4096) for at in range(300)}
    copied = copies.Copier({}).copy({**changes, ("weights.", "last"): [0.5] * 9000})
    assert copied.large and all(path.startswith("average") for ((path, _),) in copied.large)


def test_a_write_between_the_samples_is_copied_also_through_a_new_tensor_on_the_same_memory():
    table, copier, slot = torch.zeros(1 << 18), copies.Copier({}), ("table", "")
    for number in range(6):
        table = table.data if number == 3 else table
        table[1] = number
        assert copier.copy({slot: table.detach()}).large[slot,][1][1] == number


@pytest.mark.parametrize("length", [1, 63, 64, 5000])
def test_lists_are_the_same_only_with_the_very_same_entries(length):
    entries = [[] for _ in range(length)]
    assert are_same(entries, list(entries))
    assert not any(are_same(entries, other) for other in ([[], *entries[1:]], [*entries[:-1], []], entries[:-1], [*entries, None]))


def test_a_sweep_finds_each_change_of_a_layers_attributes(any_python):
    draws, model = random.Random(0), stack(200)[0]
    changes = (
        lambda layer: setattr(layer, "in_features", 2.0),
        lambda layer: setattr(layer, "calls", 1),
        lambda layer: vars(layer).pop("out_features", None),
        lambda layer: setattr(layer, "renamed", vars(layer).pop("out_features", None)),
        lambda layer: model.train(not model.training),
    )
    found = {path: node for path, node in Graph(Roots({"model": model}, [model], loop=__name__)).nodes.items() if path.startswith("<m")}
    sweep = Sweep(found)
    for _ in range(100):
        assert {path for path, _ in sweep.changes()} == {path for path, node in found.items() if node.changes(False)}
        draws.choice(changes)(draws.choice(model))
    assert len(sweep.changes()) > 50


@pytest.mark.parametrize("seed", range(20))
def test_buffers_are_put_back_whatever_became_of_them_in_earlier_steps(seed):
    draws, layer = random.Random(seed), torch.nn.Module()

    def drawn():
        dtype = draws.choice([torch.float32, torch.float32, torch.int64, torch.bfloat16])
        return torch.full(draws.choice([(), (0,), (1,), (3,), (2, 2)]), draws.randrange(1 << 40), dtype=dtype)

    def values():
        return [(id(each), each.dtype, each.tolist()) for each in layer.buffers()]

    for number in range(30):
        layer.register_buffer(f"b{number}", drawn() if number else None)
    undo = rollback.Rollback([layer], [])
    for _ in range(10):
        draws.choice(list(layer.buffers())).data = drawn()
        if draws.random() < 0.5:
            setattr(layer, f"b{draws.randrange(30)}", drawn())
        before = values()
        undo.take()
        for each in layer.buffers():
            each.data.zero_()
        draws.choice(list(layer.buffers())).resize_(7)
        setattr(layer, f"b{draws.randrange(30)}", drawn())
        assert undo.put_back() and values() == before


class Plain:
    def __init__(self):
        self.a = self.b = None

    def assign(self, value):
        self.a = value  # Python specializes this store once it has run often


CHANGES = (
    lambda each: each.__setitem__("a", object()),
    lambda each: each.update(c=object()),
    lambda each: each.setdefault("d", object()),
    lambda each: each.pop("a", None),
    lambda each: each and each.update(renamed=each.popitem()[1]),
    lambda each: each.clear(),
    lambda each: each and isinstance(each, collections.OrderedDict) and each.move_to_end(next(iter(each))),
)


@pytest.mark.parametrize("seed", range(5))
def test_a_sweep_finds_what_asking_every_node_finds(seed, any_python):
    draws, owners = random.Random(seed), [Plain() for _ in range(150)]
    dicts = [kind(zip("ab"[:size], (1, 2))) for kind in (dict, collections.OrderedDict) for size in (0, 1, 2) * 15]
    lists = [[0] * size for size in (0, 1) * 20]
    found = {str(at): nodes.Container(each, False) for at, each in enumerate([*map(vars, owners), *dicts, *lists])}
    sweep = Sweep(found)
    for _ in range(100):
        assert {path for path, _ in sweep.changes()} == {path for path, node in found.items() if node.changes(False)}
        draws.choice(owners).assign(object())
        draws.choice(CHANGES)(draws.choice(dicts))
        draws.choice(lists).append(1)


def test_without_versions_a_sweep_still_touches_no_empty_dict(monkeypatch):
    monkeypatch.setattr(dict_versions, "_works", lambda: False)
    model = stack(50)[0]
    sweep = Sweep(Graph(Roots({"model": model}, [model], loop=__name__)).nodes)
    sweep.changes()
    touched = set(map(id, sweep._groups[0]._watched))
    assert not touched & {id(each) for layer in model for each in (layer._modules, layer._forward_hooks)}
    model[7].register_forward_hook(stack)
    assert [path for path, _ in sweep.changes() if path.startswith("<m")] == ["<model>.7._forward_hooks"]


def test_the_cache_follows_modes_and_buffers(any_python):
    draws, layers = random.Random(0), [*stack(20)[0].modules(), torch.nn.BatchNorm1d(2)]
    changes = (
        lambda layer: layer.eval(),
        lambda layer: layer.train(),
        lambda layer: layer.register_buffer("late", torch.ones(1)),
        lambda layer: layer._buffers.clear(),
        lambda layer: setattr(layer, "_buffers", copy.copy(layer._buffers)),
    )
    cache = LayerCache(layers)
    for _ in range(300):
        assert list(cache.modes()) == [layer.training for layer in layers]
        assert list(map(id, cache.buffers())) == [id(layer._buffers) for layer in layers if layer._buffers]
        draws.choice(changes)(draws.choice(layers))


def step(state, optimizer, in_tail=lambda: None):
    optimizer.step()
    state.begins(tail=True)
    in_tail()
    state.tail_ends()


def test_a_write_in_the_tail_that_the_sample_misses_is_never_taken_for_the_commit(rare_checks):
    outcomes = set()
    for written in range(8):
        model, optimizer = stack(50)
        state = State({"model": model, "optimizer": optimizer})
        for _ in range(4):
            step(state, optimizer)
        step(state, optimizer, model[written].bias.detach().zero_)
        outcomes.add(state.held(5) == 5 and state.stage.name)
    assert outcomes == {False, "DONE"}


def test_a_write_that_begins_late_is_learned_and_then_undone(rare_checks):
    model, optimizer = stack(50)
    state = State({"model": model, "optimizer": optimizer})
    for number in range(20):
        step(state, optimizer)
        before = model[17].bias.tolist()
        if number > 4:
            model[17].bias.detach().add_(1)
    assert (state.held(20), model[17].bias.tolist()) == (20, before)


def test_between_two_measurements_only_the_first_gradient_is_read():
    weights = [torch.nn.Parameter(torch.zeros(1)) for _ in range(2 * gradient_norms.CPU_TENSORS_MAX)]
    norms, read = gradient_norms.GradientNorms(weights, []), []
    for number in range(6):
        for weight in weights:
            weight.grad = None
        norms.begin(number, stride=3)
        sum(weights).backward()
        read.append(round(norms.end() ** 2))
    assert read == [33, 1, 1, 32, 1, 1]


def one_of_two(folder, rank, checks):
    agent = mock.MagicMock(folder=str(folder), welcome={}, checks=checks, **{"over.return_value": False})
    form = {"rank": rank, "localRank": rank, "worldSize": 2, "generation": 1, "startStep": 0, "sourceRank": 0, "needState": []}
    return muster.Run(form, agent, mock.MagicMock())


def notes_by_step(folder, rank, reduces_itself, checks):
    """The backward passes, of three in each step, in which a rank has written a record."""
    model, optimizer = stack(2)
    run, found = one_of_two(folder, rank, checks), []
    run.restore(model=model, optimizer=optimizer)
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for _ in run.steps(3):
        found.append([])
        for number in range(3):
            with parallel.no_sync() if reduces_itself or number < 2 else contextlib.nullcontext():
                parallel(torch.rand(2, 2)).sum().backward()
            newest = RecordFiles(str(folder)).read(rank)[-1]
            if torch.equal(pickle.loads(newest.values[RANDOM])["torch"], torch.get_rng_state()):
                found[-1].append(number)
        for parameter in model.parameters() if reduces_itself else ():
            torch.distributed.all_reduce(parameter.grad)
        optimizer.step()
    return found


@pytest.mark.parametrize("checks", [{"gradients": "true"}, {}], ids=["gradient check", "no checks"])
@pytest.mark.parametrize(("reduces_itself", "later"), [(False, [2]), (True, [0, 1, 2])])
def test_a_backward_pass_writes_a_record_only_if_it_may_be_the_steps_last(tmp_path, reduces_itself, later, checks):
    def work(rank):
        assert notes_by_step(tmp_path, rank, reduces_itself, checks) == [[0, 1, 2], later, later]

    assert ranks(2, work) == [0, 0]


def records_of_an_early_value(folder, rank, is_final, passes):
    """By step: how often it was read, and the records before the update and at the commit. It changes late in step 2."""
    model, optimizer = stack(2)
    run, read, found = one_of_two(folder, rank, {}), mock.Mock(return_value=0), []
    run.is_final_in_backward = is_final
    run.restore(model=model, optimizer=optimizer, value=muster.PerRank(muster.PlainState(read, print), early=True))
    parallel = torch.nn.parallel.DistributedDataParallel(model)
    for step in range(4):
        run.begin_step()
        read.reset_mock()
        for _ in range(passes if step == 0 else 1):
            parallel(torch.rand(2, 2)).sum().backward()
        read.return_value += step == 2
        torch.rand(1)
        optimizer.step()
        run.commit_step()
        found.append((read.call_count, *RecordFiles(str(folder)).read(rank)[-2:]))
    return found


@pytest.mark.parametrize(("is_final", "passes", "reads"), [(False, 1, [3, 3, 3, 3]), (True, 1, [3, 2, 2, 3]), (True, 2, [4, 3, 3, 3])])
def test_an_early_value_is_read_once_before_the_update_until_it_changes_late(tmp_path, is_final, passes, reads):
    def work(rank):
        counts, noted, committed = zip(*records_of_an_early_value(tmp_path, rank, is_final, passes))
        assert list(counts) == reads
        assert [each.values[RANDOM] for each in noted] == [each.values[RANDOM] for each in committed]
        assert [pickle.loads(each.values["value"]) for each in committed] == [0, 0, 1, 1]
        assert [each.settled.get("value", True) for each in committed] == [True, True, False, True]  # a recovery then rolls back

    assert ranks(2, work) == [0, 0]


def test_a_frozen_value_is_not_changed_with_the_original():
    shared = [1.5]
    for other in ("text", torch.ones(1), Plain):
        state = {"one": shared, "same": shared, "other": [other]}
        kept = frozen(state)
        shared.append(2)
        thawed = copy.deepcopy(kept)
        assert thawed == {"one": shared[:-1], "same": shared[:-1], "other": [other]}
        assert thawed["one"] is thawed["same"]
