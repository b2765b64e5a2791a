"""Tensors that are not a contiguous run of bytes, on each way that a state takes."""

import pickle

import pytest
import torch
from muster._checks import digests
from muster._objects import arrays
from muster._objects.graph import Graph, Roots
from muster._objects.sweep import Sweep
from muster._recovery import own_errors
from muster._state import records
from muster._state.state import State
from muster._tensors import skeleton
from muster._tensors.parts import Part
from processes import ranks
from state_files import read, write
from test_tensors import Holder
from torch import nn


class Scaled(torch.Tensor):
    """Like the optimizer state of torchao, it has few operators."""

    @staticmethod
    def __new__(cls, codes, scale):
        return torch.Tensor._make_wrapper_subclass(cls, codes.shape, dtype=torch.float32)

    def __init__(self, codes, scale):
        self.codes, self.scale = codes, scale

    def __tensor_flatten__(self):
        return ["codes", "scale"], None

    @staticmethod
    def __tensor_unflatten__(components, context, size, strides):
        return Scaled(components["codes"], components["scale"])

    __torch_function__ = torch._C._disabled_torch_function_impl

    @classmethod
    def __torch_dispatch__(cls, operator, types, arguments=(), named=None):
        own = arguments[0]
        if operator is torch.ops.aten.detach.default:
            return Scaled(own.codes, own.scale)
        if operator is torch.ops.aten.clone.default:
            return Scaled(own.codes.clone(), own.scale.clone())
        if operator is torch.ops.aten.copy_.default:
            own.codes.copy_(arguments[1].codes)
            own.scale.copy_(arguments[1].scale)
            return own
        raise NotImplementedError(operator)


def complex_of(values):
    return torch.complex(values, values + 1)


def inferred(values):
    with torch.inference_mode():
        return values.clone()


KINDS = {
    "conjugate": lambda values: complex_of(values).conj(),
    "wide conjugate": lambda values: complex_of(values.double()).conj(),
    "negated": lambda values: complex_of(values).conj().imag,
    "adjoint": lambda values: complex_of(values.repeat(2, 1)).mH,
    "column": lambda values: values[:, None].repeat(1, 3)[:, 1],
    "expanded": lambda values: values.expand(3, -1),
    "inference": inferred,
    "coordinates": lambda values: values.to_sparse(),
    "compressed": lambda values: values[None].to_sparse_csr(),
    "quantized": lambda values: torch.quantize_per_tensor(values, 0.5, 1, torch.quint8),
    "subclass": lambda values: Scaled(values.to(torch.uint8), values[:1].clone()),
}
SIZES = (1, 5, 300_000)  # the last is beyond what a step copies


def made(kind, size, seed=0):
    return KINDS[kind](torch.randint(1, 100, (size,), generator=torch.Generator().manual_seed(seed)).float())


def elements(tensor):
    if isinstance(tensor, Scaled):
        return tensor.codes * tensor.scale
    return tensor.dequantize() if tensor.is_quantized else tensor.to_dense() if tensor.layout != torch.strided else tensor


def assert_same(one, other):
    assert (type(one), one.dtype, one.layout) == (type(other), other.dtype, other.layout)
    assert torch.equal(elements(one), elements(other))


def with_buffer(tensor):
    model = nn.Linear(1, 1)
    model.register_buffer("table", tensor)
    return model


def through_file(folder, state, into):
    write(str(folder / "state"), state.tensors())
    into.load(read(str(folder / "state")))


def each_kind(test):
    return pytest.mark.filterwarnings("ignore")(pytest.mark.parametrize("kind", KINDS)(pytest.mark.parametrize("size", SIZES)(test)))


@each_kind
def test_a_snapshot_restores_it(tmp_path, kind, size):
    tensor, model, holder = made(kind, size), with_buffer(made(kind, size, seed=1)), Holder(None)
    through_file(tmp_path, State({"model": with_buffer(tensor), "other": Holder([tensor])}), State({"model": model, "other": holder}))
    assert_same(model.table, tensor)
    assert_same(holder.value[0], tensor)


@each_kind
def test_a_record_of_a_rank_restores_it(kind, size):
    assert_same(pickle.loads(records.dumps(made(kind, size))), made(kind, size))


@each_kind
def test_steps_leave_it_alone_and_can_be_undone(kind, size):
    model = with_buffer(made(kind, size))
    model.frozen = nn.Parameter(made(kind, size), requires_grad=False)
    state = State({"model": model, "other": Holder([made(kind, size)] if kind != "subclass" else [])})
    sweep = Sweep(Graph(Roots({"values": [made(kind, size)]}, loop="__main__")).nodes)
    for _ in range(3):
        state.begins()
        state.ends()
    state.begins()
    compared = digests.Tensors(state)
    digests.read(compared.digests(map(digests.Piece, compared.names())))
    assert state.digest() == state.digest()
    assert not [path for path, _ in sweep.changes(deep=True) if path.startswith("<values>")]
    assert state.held(3) == 3
    assert_same(model.table, made(kind, size))


@pytest.mark.filterwarnings("ignore")
def test_a_new_rank_gets_all_kinds_from_a_survivor():
    def work(rank):
        cases = [(kind, size) for kind in KINDS for size in SIZES]
        models = {str(case): with_buffer(made(*case, seed=rank)) for case in cases}
        holder = Holder(None if rank else [made(*case) for case in cases])
        State({**models, "other": holder}).spread(0, holds=rank == 0)
        for case, layer, held in zip(cases, models.values(), holder.value):
            assert_same(layer.table, made(*case))
            assert_same(held, made(*case))

    assert ranks(2, work) == [0, 0]


@pytest.mark.parametrize("kind", ["conjugate", "negated"])
def test_a_view_has_the_fingerprint_of_its_copy(kind):
    assert arrays.fingerprint(made(kind, 1)) == arrays.fingerprint(made(kind, 1).clone())


def test_a_change_to_a_large_sparse_buffer_is_not_taken_for_undone():
    model = with_buffer(made("coordinates", SIZES[-1]))
    state = State({"model": model})
    state.begins()
    model.table.mul_(2)
    assert state.held(1) == -1


def test_an_expanded_buffer_refuses_saved_rows_that_differ(tmp_path):
    saved, model = with_buffer(torch.arange(15.0).view(3, 5)), with_buffer(made("expanded", 5))
    with pytest.raises(RuntimeError, match="more than one element"):
        through_file(tmp_path, State({"model": saved}), State({"model": model}))


def test_a_state_may_hold_a_loss_with_its_history():
    holder = Holder({"best": torch.ones(2, requires_grad=True).sum()})
    state = State({"tracker": holder})
    state.begins()
    holder.value = {"best": torch.zeros(())}
    assert state.held(1) == 1
    assert holder.value["best"] == 2


def test_a_shard_that_is_not_dense_is_refused_so_that_the_run_steps_down():
    with pytest.raises(NotImplementedError, match="`moments` is both sharded and") as caught:
        skeleton.split(Part(made("subclass", 5), [10], [0]), "moments", {})
    assert own_errors.explanation(caught.value)


def test_a_shard_that_wraps_its_own_elements_is_dense():
    """As a weight for float8 training does, beside a cached scale."""
    shard, found = Part(Scaled(torch.ones(5), torch.ones(())), [10], [0]), {}
    skeleton.split(shard, "weight", found)
    assert found == {"weight": shard}


# ---- optimizers

FUSED = pytest.mark.skipif(torch.__version__ < "2.4", reason="needs a fused AdamW on CPUs")


def convolution(memory_format=torch.channels_last):
    torch.manual_seed(0)
    model = nn.Conv2d(4, 6, 3).to(memory_format=memory_format)
    return {"model": model, "optimizer": torch.optim.AdamW(model.parameters(), fused=True)}


def embedding():
    torch.manual_seed(0)
    model = nn.Embedding(9, 4, sparse=True)
    return {"model": model, "optimizer": torch.optim.SGD(model.parameters(), lr=0.1, momentum=0.9)}


def trained(objects, steps):
    model, optimizer = objects["model"], objects["optimizer"]
    for step in steps:
        torch.manual_seed(step)
        optimizer.zero_grad()
        model(torch.randint(9, (3,)) if isinstance(model, nn.Embedding) else torch.randn(2, 4, 5, 5)).square().mean().backward()
        optimizer.step()
    return objects


@pytest.mark.parametrize("build", [pytest.param(convolution, marks=FUSED), embedding])
def test_training_continues_from_a_snapshot_with_the_same_bits(tmp_path, build):
    resumed = build()
    through_file(tmp_path, State(trained(build(), range(4))), State(resumed))
    assert torch.equal(trained(resumed, range(4, 8))["model"].weight, trained(build(), range(8))["model"].weight)


@FUSED
@pytest.mark.parametrize("formats", [(torch.contiguous_format, torch.channels_last), (torch.channels_last, torch.contiguous_format)])
def test_a_fused_optimizer_resumes_a_state_in_another_memory_format(tmp_path, formats):
    """Checkpoints of earlier releases are contiguous, whatever the model's format."""
    saved, resumed = trained(convolution(formats[0]), range(4)), convolution(formats[1])
    through_file(tmp_path, State(saved), State(resumed))
    assert torch.allclose(trained(resumed, range(4, 8))["model"].weight, trained(saved, range(4, 8))["model"].weight, atol=1e-6)


def test_a_transposed_tensor_keeps_its_strides(tmp_path):
    """As the eigenvectors of SOAP and Shampoo are. A matmul rounds by them."""
    tensor, holder = torch.randn(3, 5).t(), Holder(None)
    through_file(tmp_path, State({"other": Holder(tensor)}), State({"other": holder}))
    for restored in (holder.value, pickle.loads(records.dumps(tensor))):
        assert restored.stride() == tensor.stride()
        assert torch.equal(restored, tensor)
