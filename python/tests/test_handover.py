"""What a recovery moves: nothing on a survivor, and bounded chunks from several holders to a rank that lacks the state."""

from __future__ import annotations

import collections
import contextlib
import gc
import os
import weakref
from typing import TYPE_CHECKING, Any
from unittest import mock

import pytest
import torch
import torch.distributed as dist
from muster._groups import completion, replicas, shared_slots, transfer
from muster._state import ddp_sync, initial_values, updates
from muster._state.sharded_optimizer import BY_ELEMENT
from muster._state.state import State
from muster._state.validation import StateError
from muster._tensors.heap import Heap
from muster.run import Run
from processes import ranks
from torch import nn
from torch.nn.parallel import DistributedDataParallel

if TYPE_CHECKING:
    from collections.abc import Iterator

WIDTH = 160  # a weight is large enough to come from several holders
CHUNK_BYTES = 30_000


@pytest.fixture(autouse=True)
def small_chunks() -> Iterator[None]:
    threads = torch.get_num_threads()
    torch.set_num_threads(1)  # a fork has no OpenMP threads
    with mock.patch.object(transfer, "CHUNK_BYTES", CHUNK_BYTES), mock.patch.object(transfer, "SHARED_BYTES_MIN", 1):
        yield
    torch.set_num_threads(threads)


def built(seed: int, steps: int = 0) -> dict[str, Any]:
    """The first two layers are tied."""
    torch.manual_seed(seed)
    model = nn.Sequential(*(nn.Linear(WIDTH, WIDTH) for _ in range(3)), nn.BatchNorm1d(WIDTH))
    model[1].weight = model[0].weight
    objects = {"model": model, "optimizer": torch.optim.AdamW(model.parameters())}
    for _ in range(steps):
        step(objects)
    return objects


def step(objects: dict[str, Any]) -> None:
    objects["optimizer"].zero_grad()
    objects["model"](torch.arange(4.0 * WIDTH).reshape(4, WIDTH).sin()).pow(3).sum().backward()
    objects["optimizer"].step()


def addresses(objects: dict[str, Any]) -> dict[str, int]:
    return {name: tensor.data_ptr() for name, tensor in State(objects).tensors().items() if name != "muster.rest"}


def assert_equal(one: dict[str, Any], other: dict[str, Any]) -> None:
    own, others = State(one).tensors(), State(other).tensors()
    assert own.keys() == others.keys()
    assert [name for name in own if name != "muster.rest" and not torch.equal(own[name], others[name])] == []


def entered(step: int, former: Run | None = None, rank: int = 0, size: int = 1, **form: Any) -> Run:
    form = {"rank": rank, "worldSize": size, "localRank": rank, "generation": 1, "startStep": step, **form}
    return Run(form, former=former)


def left_at(steps: int, objects: dict[str, Any]) -> Run:
    run = entered(0)
    run.restore(**objects)
    for _ in run.steps(steps):
        step(objects)
    assert run.leaves() == steps
    return run


def test_a_survivor_keeps_its_memory_and_its_tied_weights() -> None:
    former, new, undisturbed = built(1, steps=2), built(2), built(1, steps=3)
    State(new).take(State(former))
    assert addresses(new) == addresses(former)
    assert new["model"][0].weight is new["model"][1].weight
    step(new)
    assert_equal(new, undisturbed)


def test_views_and_flat_buffers_see_the_restored_values() -> None:
    former, new = nn.Linear(4, 4), nn.Linear(4, 4)
    flat = torch.zeros(8)
    new.bias.data = flat[4:]
    transposed = new.weight.detach().t()
    State({"model": new}).take(State({"model": former}))
    assert torch.equal(new.weight, former.weight)
    with torch.no_grad():
        new.weight += 1
    assert torch.equal(transposed, new.weight.t())
    assert torch.equal(flat[4:], former.bias)


def test_a_load_hook_runs_and_leaves_the_former_model_alone() -> None:
    former, new = nn.Linear(4, 4), nn.Linear(4, 4)
    before = former.weight.detach().clone()

    def double(module: nn.Linear, _: Any) -> None:
        module.weight.data.mul_(2)

    new.register_load_state_dict_post_hook(double)
    State({"model": new}).take(State({"model": former}))
    assert torch.equal(new.weight, 2 * before)
    assert torch.equal(former.weight, before)


def test_a_survivor_that_is_interrupted_in_a_restore_still_holds_its_state() -> None:
    interrupted = entered(2, left_at(2, built(1)), size=2, needState=[1], sourceRank=0)
    with mock.patch.object(State, "spread", side_effect=RuntimeError("connection closed by peer")), pytest.raises(RuntimeError):
        interrupted.restore(**built(2))
    assert interrupted.leaves() == 2
    new = built(3)
    entered(2, interrupted).restore(**new)
    assert_equal(new, built(1, steps=2))


def test_a_state_that_the_group_cannot_use_is_freed_before_the_script_builds_another() -> None:
    objects = built(1)
    former, weight = left_at(2, objects), weakref.ref(objects["model"][0].weight)
    del objects
    run = entered(1, former, restoreFrom="memory")
    gc.collect()
    assert weight() is None
    assert run.leaves() == -1


def test_objects_that_outlive_the_training_function_are_kept() -> None:
    objects = built(1)
    former = left_at(2, objects)
    before = addresses(objects)
    entered(2, former).restore(**objects)
    assert addresses(objects) == before
    assert_equal(objects, built(1, steps=2))


def test_such_objects_are_not_taken_for_the_state_once_they_were_overwritten() -> None:
    objects = built(1)
    run = entered(2, left_at(2, objects))
    objects["model"][2].reset_parameters()
    with pytest.raises(StateError, match="before it called run.restore"):
        run.restore(**objects)
    assert run.leaves() == -1


def test_such_objects_are_not_taken_for_new_at_step_0() -> None:
    def work(rank: int) -> None:
        objects = built(1 + rank)
        entered(0, None if rank else left_at(2, objects), rank, 2).restore(**objects)
        assert_equal(objects, built(2))

    assert ranks(2, work) == [0, 0]
    objects = built(1)
    with pytest.raises(RuntimeError, match="no longer has its initial values"):
        entered(0, left_at(2, objects)).restore(**objects)


@contextlib.contextmanager
def counted() -> Iterator[collections.Counter[int]]:
    """Bytes that this rank receives, by peer."""
    sizes: collections.Counter[int] = collections.Counter()
    finish = transfer._End.finish

    def count(end: Any, index: int) -> None:
        assert transfer._size(end.chunks[index]) <= CHUNK_BYTES
        sizes[end._peer] += 0 if end._sends else transfer._size(end.chunks[index])
        finish(end, index)

    with mock.patch.object(transfer._End, "finish", count):
        yield sizes


def over(shared: bool) -> Any:
    """Without shared memory, the ranks seem to be on different hosts."""
    return contextlib.nullcontext() if shared else mock.patch.object(shared_slots, "_network", os.getpid)


@pytest.mark.parametrize("shared", [True, False])
def test_chunks_come_from_all_holders_straight_into_the_model(shared: bool) -> None:
    def work(rank: int) -> None:
        objects = built(2) if rank == 1 else built(1, steps=2)
        if rank > 1:
            objects["model"][3].running_mean += rank  # buffers differ between replicas
        before = addresses(objects)
        with over(shared), counted() as sizes, mock.patch.object(dist, "irecv", wraps=dist.irecv) as irecv:
            State(objects).spread(0, holds=rank != 1)
        assert before.items() <= addresses(objects).items()
        assert set(+sizes) == ({0, 2, 3} if rank == 1 else set())
        if rank == 1:
            assert_equal(objects, built(1, steps=2))
            assert shared == all(call.args[0].numel() == 1 for call in irecv.call_args_list)

    assert ranks(4, work) == [0] * 4


def test_a_replica_that_has_drifted_sends_nothing() -> None:
    def work(rank: int) -> None:
        objects = built(1, steps=[2, 0, 3][rank])
        State(objects).spread(0, holds=rank != 1)
        assert_equal(objects, built(1, steps=[2, 2, 3][rank]))

    assert ranks(3, work) == [0] * 3


def test_a_broadcast_to_most_ranks_leaves_other_holders_alone() -> None:
    def work(rank: int) -> None:
        objects = built(1, steps=[2, 3, 0, 0, 0][rank])
        State(objects).spread(0, holds=rank < 2)
        assert_equal(objects, built(1, steps=3 if rank == 1 else 2))

    assert ranks(5, work) == [0] * 5


def test_a_shard_comes_from_all_of_its_replicas() -> None:
    def work(rank: int) -> None:
        objects = built(2) if rank == 0 else built(1, steps=2)
        state = State(objects, rank=rank)
        state.settle()
        wanted = state.tensors()
        striped = replicas.Striped(state.striped(wanted), state.striped(wanted))
        with counted() as sizes:
            state.load(replicas.complete(wanted, wanted if rank else {}, f"muster.rest.{rank}", striped)[0])
        assert set(+sizes) == (set() if rank else {1, 2})
        assert_equal(objects, built(1, steps=2))

    assert ranks(3, work) == [0] * 3


@pytest.mark.parametrize("shared", [True, False])
def test_the_death_of_a_holder_is_an_error_and_the_receiver_holds_nothing(shared: bool) -> None:
    def work(rank: int) -> None:
        start = transfer._End.start

        def die(end: Any, index: int) -> Any:
            return os._exit(7) if rank == 0 and index == 5 else start(end, index)

        run = entered(2, None if rank else left_at(2, built(1)), rank, 2, needState=[1], sourceRank=0)
        with over(shared), mock.patch.object(transfer._End, "start", die), pytest.raises(RuntimeError, match="gloo|peer"):
            run.restore(**built(2))
        assert run.leaves() == -1

    assert ranks(2, work) == [7, 0]


def test_strides_need_not_be_alike_and_no_rank_has_many_peers_at_once() -> None:
    whole = torch.arange(3 * 200 * 100.0).reshape(3, 200, 100)

    def work(rank: int) -> None:
        own = torch.zeros(100, 200, 3).permute(2, 1, 0) if rank else whole
        transfer.move([transfer.Route(0, 1)], lambda route: route.chunks([own], []))
        assert torch.equal(own, whole)

    assert ranks(2, work) == [0, 0]
    assert [len(wave) for wave in transfer._waves([transfer.Route(0, to) for to in range(1, 10)])] == [4, 4, 1]


def test_an_optimizer_is_settled_without_all_gradients_at_once() -> None:
    objects = built(1)
    model, optimizer = objects["model"], objects["optimizer"]
    plain, alive = optimizer.step, []
    optimizer.step = lambda: (alive.append(sum(p.grad.numel() for p in model.parameters() if p.grad is not None)), plain())
    updates.settle(optimizer)
    assert alive == [min(p.numel() for p in model.parameters())]
    assert [int(optimizer.state[p]["step"]) for p in model.parameters()] == [1] * 7
    assert_equal({"model": model}, {"model": built(1)["model"]})


@pytest.mark.parametrize("kind", BY_ELEMENT)
def test_a_settled_optimizer_has_the_tensors_of_one_that_has_updated(kind: Any) -> None:
    def state(prepare: Any) -> dict[Any, Any]:
        shapes = [(4, 3, 2, 2), (), (5,), (2, 3), (0,), (7, 2)]
        parameters = [nn.Parameter(torch.ones(shape, dtype=dtype)) for dtype in (torch.float32, torch.float64) for shape in shapes]
        parameters[0] = nn.Parameter(parameters[0].detach().to(memory_format=torch.channels_last))
        parameters[3].requires_grad_(False)
        optimizer = kind([{"params": parameters[:9], "momentum": 0.9, "amsgrad": True}, {"params": parameters[9:]}], lr=0.1)
        prepare(optimizer)
        entries = optimizer.state_dict()["state"].items()
        return {(at, key): form(each) for at, of in entries for key, each in of.items() if each is not None}

    def form(each: Any) -> Any:
        return (each.dtype, each.shape, each.stride()) if torch.is_tensor(each) else type(each)  # PyTorch 1.13 counts some steps in an int

    def update(optimizer: Any) -> None:
        sum(p.sum() for p in updates.parameters_of(optimizer)).backward()
        optimizer.step()

    assert state(updates.settle) == state(update) != {}


@pytest.mark.parametrize("changed", [False, True])
def test_ddp_broadcasts_parameters_only_if_they_differ(changed: bool) -> None:
    def work(rank: int) -> None:
        model = built(1)["model"]
        undo = ddp_sync.skip_equal_parameters([model])
        model[3].running_mean += rank
        model[2].weight.data[5, 5] += rank * changed
        with mock.patch.object(dist, "_broadcast_coalesced", wraps=dist._broadcast_coalesced) as sent:
            DistributedDataParallel(model)
        undo()
        assert len(sent.call_args.args[1]) == (10 if changed else 3)
        assert_equal({"model": model}, {"model": built(1)["model"]})

    with mock.patch.object(ddp_sync, "BYTES_MIN", 1):
        assert ranks(2, work) == [0, 0]


@pytest.mark.skipif(torch.__version__ < "2.6", reason="needs FSDP2")
def test_a_sharded_survivor_keeps_its_optimizer_state_and_may_build_on_the_meta_device() -> None:
    from torch.distributed.fsdp import fully_shard

    def sharded(device: str) -> dict[str, Any]:
        torch.manual_seed(1)
        model = nn.Linear(WIDTH, 3, device=device)  # the shards are uneven
        fully_shard(model, mesh=dist.init_device_mesh("cpu", (2,)))
        if device == "meta":
            model.to_empty(device="cpu")
        return {"model": model, "optimizer": torch.optim.AdamW(model.parameters())}

    def moment(objects: dict[str, Any]) -> torch.Tensor:
        return objects["optimizer"].state[objects["model"].weight]["exp_avg"].to_local()

    def work(rank: int) -> None:
        former, new, undisturbed = sharded("cpu"), sharded("meta"), sharded("cpu")
        for objects in (former, undisturbed, undisturbed):
            step(objects)
        state, held = State(new, rank=rank), State(former, rank=rank)
        state.borrow(held)
        state.settle()
        state.load(replicas.complete(state.tensors(), state.of_former(held), f"muster.rest.{rank}")[0])
        assert moment(new).data_ptr() == moment(former).data_ptr()
        step(new)
        assert torch.equal(new["model"].weight.to_local(), undisturbed["model"].weight.to_local())

    assert ranks(2, work) == [0, 0]


def test_ranks_that_swap_their_shards_cut_them_alike() -> None:
    """Only one of the two shards is large enough to be striped."""

    def shard(number: int, seed: int) -> State:
        torch.manual_seed(seed)
        sizes = [WIDTH * WIDTH, 8] if number else [8, 8]
        model = nn.ParameterDict({name: nn.Parameter(torch.randn(size)) for name, size in zip("ab", sizes)})
        state = State({"model": model}, rank=dist.get_rank())
        state._lonely = {"model/a", "model/b"}
        return state

    def work(rank: int) -> None:
        former = entered(2, rank=rank, size=2)
        former.state, former.held = shard(1 - rank, 1), 2
        run = entered(2, rank=rank, size=2)
        run.state = shard(rank, 2)
        run._restorer.exchanged(former)
        assert_equal(run.state.objects, shard(rank, 1).objects)

    assert ranks(2, work) == [0, 0]


@pytest.mark.skipif(torch.__version__ < "2.0", reason="needs step hooks")
def test_a_step_hook_runs_once_on_survivors_and_on_new_ranks() -> None:
    """The hook may call a collective."""
    for former in (built(1, steps=2), None):
        objects, calls = built(2), []
        objects["optimizer"].register_step_pre_hook(lambda *_, calls=calls: calls.append(1))
        state = State(objects, rank=0)
        if former:
            state.borrow(State(former, rank=0))
        state.settle()
        assert calls == [1]


@pytest.mark.skipif(torch.__version__ < "2.6", reason="needs FSDP2")
def test_a_restored_sharded_model_can_be_converted() -> None:
    from torch.distributed.fsdp import fully_shard

    def work(_: int) -> None:
        model = fully_shard(nn.Linear(4, 4), mesh=dist.init_device_mesh("cpu", (2,)))
        initial_values.lose(list(model.parameters()))
        assert model.half().weight.dtype == torch.half

    assert ranks(2, work) == [0, 0]


def test_writing_the_same_values_before_the_restore_overwrites_nothing() -> None:
    """DDP's constructor does that on rank 0."""
    objects = built(1)
    run = entered(2, left_at(2, objects))
    with torch.no_grad():
        objects["model"][2].weight.mul_(1)
    run.restore(**objects)
    assert_equal(objects, built(1, steps=2))


def test_a_lazy_module_has_no_size_yet(tmp_path: Any) -> None:
    model, run = nn.LazyLinear(4), entered(0)
    run._heap = Heap(str(tmp_path))
    run.restore(model=model, optimizer=torch.optim.SGD(model.parameters(), lr=0.1))
    assert run.leaves() == 0


def test_an_update_after_the_first_is_confirmed_between_hosts() -> None:
    """Only the first update of a step waits for all ranks."""
    objects, run = built(1), entered(0)
    with mock.patch.object(run._gate, "_spans_gpu_hosts", return_value=True), mock.patch.object(completion, "confirm") as confirm:
        run.restore(**objects, second=torch.optim.SGD(objects["model"].parameters(), lr=0.1))
        confirm.reset_mock()
        for _ in run.steps(2):
            step(objects)
    assert confirm.call_count == 2
