"""The emulator itself, in one process with a thread for each rank. README.md has the command."""

import ctypes
import os
import threading
from concurrent.futures import ThreadPoolExecutor, wait

import pytest
import torch
import torch.distributed as dist
from torch import nn

PLAIN = ctypes.CDLL("libgpuemulator.so")
INVALID_USAGE, REMOTE_ERROR, IN_PROGRESS = 5, 6, 7
RANKS = 3
BLOCKED_SECONDS = 0.3  # how long a call has to stay blocked; on a slow machine it only stays blocked longer


def trained(device):
    torch.manual_seed(0)
    attention = nn.TransformerEncoderLayer(16, 2, 32, dropout=0.0, batch_first=True)
    layers = nn.Embedding(50, 16), attention, nn.Conv1d(5, 5, 3, padding=1), nn.BatchNorm1d(5), nn.Flatten(), nn.Linear(80, 7)
    model = nn.Sequential(*layers).to(device)
    optimizer = torch.optim.AdamW(model.parameters())
    for _ in range(10):
        loss = nn.functional.cross_entropy(model(torch.randint(50, (8, 5)).to(device)), torch.randint(7, (8,)).to(device))
        optimizer.zero_grad()
        loss.backward()
        optimizer.step()
    return loss.item()


def test_numbers_are_those_of_the_cpu():
    assert abs(trained("cpu") - trained("cuda:1")) < 1e-5


def test_a_tensor_that_grows_keeps_its_elements():
    assert torch.tensor([1, 2, 3]).cuda().resize_(5000)[:3].tolist() == [1, 2, 3]


def test_rms_norm_has_the_gradients_of_the_cpu():
    def gradients(device):
        torch.manual_seed(0)
        given = [torch.randn(shape).to(device).requires_grad_() for shape in ((2, 3, 8), (8,))]
        return torch.autograd.grad(nn.functional.rms_norm(given[0], (8,), given[1]).sin().sum(), given)

    torch.testing.assert_close(gradients("cuda"), gradients("cpu"), check_device=False)


@pytest.mark.parametrize("product", [torch.mm, torch.bmm, torch.addmm, torch.baddbmm])
def test_a_product_of_bfloat16_can_have_a_result_in_float32(product):
    batch, adds = (2,) * (product in (torch.bmm, torch.baddbmm)), product in (torch.addmm, torch.baddbmm)
    given = [torch.randn(*batch, 3, 5)] * adds + [torch.randn(*batch, 3, 8).bfloat16(), torch.randn(*batch, 8, 5).bfloat16()]
    options = {"alpha": 2, "beta": 3} if adds else {}
    expected, on_gpu = product(*(each.float() for each in given), **options), [each.cuda() for each in given]
    torch.testing.assert_close(product(*on_gpu, out_dtype=torch.float32, **options).cpu(), expected)
    out = on_gpu[0] if adds else torch.empty_like(expected, device="cuda")
    product(*on_gpu, out_dtype=torch.float32, out=out, **options)
    torch.testing.assert_close(out.cpu(), expected)


def test_the_host_does_not_wait_for_a_stream():
    ones = torch.ones(3, device="cuda")
    gate = threading.Event()
    blocker = ctypes.CFUNCTYPE(None, ctypes.c_void_p)(lambda _: gate.wait())
    PLAIN.cudaLaunchHostFunc(None, blocker, None)
    twos = ones + 1
    idle = torch.cuda.current_stream().query()
    gate.set()
    torch.cuda.synchronize()
    assert not idle
    assert twos.tolist() == [2, 2, 2]


@pytest.mark.parametrize("mode, code", [("global", 900), ("thread_local", 0)])
def test_pinning_on_another_thread_breaks_a_global_capture(mode, code):
    graph, stream, memory = ctypes.c_void_p(), torch.cuda.Stream(), ctypes.create_string_buffer(64)
    handle = ctypes.c_void_p(stream.cuda_stream)
    PLAIN.cudaStreamBeginCapture(handle, ("global", "thread_local").index(mode))
    with ThreadPoolExecutor() as other:
        assert other.submit(PLAIN.cudaHostRegister, memory, ctypes.c_size_t(64), 0).result() == code
    assert PLAIN.cudaStreamEndCapture(handle, ctypes.byref(graph)) == (code and 901)
    PLAIN.cudaHostUnregister(memory)
    PLAIN.cudaGetLastError()


def test_memory_is_limited():
    with pytest.raises(torch.OutOfMemoryError):
        torch.empty(torch.cuda.mem_get_info()[1] + 1, dtype=torch.uint8, device="cuda")


def test_a_fork_cannot_use_the_driver():
    torch.cuda.init()
    child = os.fork()
    if child == 0:
        os._exit(PLAIN.cuInit(0))
    assert os.waitstatus_to_exitcode(os.waitpid(child, 0)[1]) == 3


def collectives(group, rank):
    torch.cuda.set_device(rank)
    for dtype in (torch.float32, torch.bfloat16, torch.float16, torch.int64):
        own = torch.full((300_000,), rank + 1, dtype=dtype, device="cuda")
        group.allreduce([own]).wait()
        assert own.min().item() == own.max().item() == 6
    own = torch.tensor([rank + 1.0], device="cuda")
    every = own.new_zeros(RANKS)
    group._allgather_base(every, own).wait()
    assert every.tolist() == [1, 2, 3]
    group._reduce_scatter_base(own, every).wait()
    assert own.item() == 3 * (rank + 1)
    group.alltoall_base(every, every.clone(), [], []).wait()
    assert every.tolist() == [rank + 1] * RANKS
    group.broadcast(own, 2).wait()
    assert own.item() == 9


@pytest.fixture
def groups():
    """A group for each rank, connected by collectives whose results are checked."""
    store = dist.HashStore()

    def connected(rank):
        group = dist.ProcessGroupNCCL(store, rank, RANKS, dist.ProcessGroupNCCL.Options())  # may wait for the other ranks
        collectives(group, rank)
        return group

    with ThreadPoolExecutor(RANKS) as threads:
        made = list(threads.map(connected, range(RANKS)))
    yield made
    for group in made:
        group.abort()


def test_a_missing_peer_hangs_the_stream_until_an_abort(groups):
    own = torch.ones(4, device="cuda:0")
    groups[0].broadcast(own, 1).wait()
    with ThreadPoolExecutor(1) as thread:
        idle = thread.submit(torch.cuda.current_stream(0).synchronize)
        blocked = not wait([idle], BLOCKED_SECONDS).done
        groups[0].abort()
    assert blocked
    assert own.tolist() == [1] * 4  # and no error


def test_an_abort_lets_a_peer_finish_with_invalid_data(groups):
    ones = [torch.ones(4, device=f"cuda:{rank}") for rank in range(2)]
    for group, own in zip(groups, ones):
        group.allreduce([own]).wait()
    groups[0].abort()
    assert ones[1].tolist() == [1] * 4


class UniqueId(ctypes.Structure):
    _fields_ = (("internal", ctypes.c_byte * 128),)


def outcome(communicator):
    state = ctypes.c_int(IN_PROGRESS)
    while state.value == IN_PROGRESS:
        PLAIN.ncclCommGetAsyncError(communicator, ctypes.byref(state))
    return state.value


@pytest.fixture
def pair(monkeypatch):
    """Two non-blocking communicators, without PyTorch in between."""
    monkeypatch.setenv("NCCL_COMM_BLOCKING", "0")
    name, made = UniqueId(), [ctypes.c_void_p(), ctypes.c_void_p()]
    PLAIN.ncclGetUniqueId(ctypes.byref(name))
    for rank, each in enumerate(made):
        with torch.cuda.device(rank):
            PLAIN.cudaSetDevice(rank)
            assert PLAIN.ncclCommInitRank(ctypes.byref(each), 2, name, rank) == IN_PROGRESS
    assert [outcome(each) for each in made] == [0, 0]
    yield made
    for each in made:
        PLAIN.ncclCommAbort(each)


def test_the_first_send_waits_for_its_receiver(pair):
    nothing = None, ctypes.c_size_t(0), 0
    assert PLAIN.ncclSend(*nothing, 1, pair[0], None) == IN_PROGRESS
    with ThreadPoolExecutor(1) as thread:
        connected = thread.submit(outcome, pair[0])
        blocked = not wait([connected], BLOCKED_SECONDS).done
        PLAIN.ncclRecv(*nothing, 0, pair[1], ctypes.c_void_p(torch.cuda.Stream(1).cuda_stream))
    assert blocked
    assert [outcome(each) for each in pair] == [0, 0]


def test_a_reported_loss_fails_the_call_that_connects(pair, monkeypatch):
    monkeypatch.setenv("GPU_EMULATOR_PEER_LOSS", "error")
    PLAIN.ncclCommAbort(pair[1])
    PLAIN.ncclSend(None, ctypes.c_size_t(0), 0, 1, pair[0], None)
    assert outcome(pair[0]) == REMOTE_ERROR


def test_a_revocation_ends_the_call_that_connects_and_refuses_later_ones(pair):
    send = None, ctypes.c_size_t(0), 0, 1, pair[0], None
    assert PLAIN.ncclSend(*send) == IN_PROGRESS
    assert PLAIN.ncclCommRevoke(pair[0], 0) == 0
    assert outcome(pair[0]) == 0
    assert PLAIN.ncclSend(*send) == INVALID_USAGE


def test_an_abort_of_the_parent_ends_a_split(pair):
    child = ctypes.c_void_p()
    assert PLAIN.ncclCommSplit(pair[0], 0, 0, ctypes.byref(child), None) == IN_PROGRESS
    assert PLAIN.ncclCommAbort(pair[0]) == 0
    assert child.value is None
