"""Large per-rank state: the memory that it takes, where it is kept, and that it comes back whole."""

import errno
import os
import pickle
import random
import shutil
import signal
import tracemalloc
from pathlib import Path
from types import SimpleNamespace

import pytest
import torch
from muster._state import chunk_files, large_values, rankstate, record_transfer, records
from muster._state.large_values import CHUNK_BYTES, LARGE_BYTES, loads
from muster._state.perrank import Kind, Own
from muster._state.rankstate import RankState
from muster._state.record_files import RecordFiles
from processes import ranks

SIZE = 40 << 20


def noise(size=SIZE, seed=0):
    return torch.randint(256, (size,), dtype=torch.uint8, generator=torch.Generator().manual_seed(seed))


def noise_bytes(size, seed=0):
    return random.Random(seed).getrandbits(8 * size).to_bytes(size, "little")


def record_of(value, rank=0):
    return records.Record(rank, 2, 1, 1, True, {"small": b"x", "buffer": value}, {})


def rank_with(state, folder, lines=None, disk=None):
    say = (lines if lines is not None else []).append
    run = SimpleNamespace(rank=0, world_size=2, step=0, generation=1, device=torch.device("cpu"), outer_generators={}, say=say)
    buffer = SimpleNamespace(state_dict=lambda: state)
    folder.mkdir(exist_ok=True)
    return RankState(run, SimpleNamespace(folder=str(folder)), {"buffer": Own(buffer, Kind.BOUND)}, disk and str(disk))


def step(rank, number):
    rank.note(backward=True)
    rank.commit(number)


def written(folder, number):
    """As another process reads it, which has no chunks of its own."""
    record = RecordFiles(f"{folder}/.").committed(0, number, False)
    return record and loads(record.values["buffer"])


def bytes_in(folder):
    return sum({file.stat().st_ino: file.stat().st_size for file in folder.rglob("*") if file.is_file()}.values())


def kept_and_peak_bytes(work):
    tracemalloc.start()
    try:
        work()
        return tracemalloc.get_traced_memory()
    finally:
        tracemalloc.stop()


def test_a_record_is_written_without_a_copy(tmp_path):
    files, record = RecordFiles(str(tmp_path)), record_of(bytes(SIZE))
    assert kept_and_peak_bytes(lambda: files.write(record))[1] < SIZE / 2
    assert files.read() == [record]


def test_a_record_is_whole_although_linux_limits_each_write(tmp_path, monkeypatch):
    write = os.pwrite
    monkeypatch.setattr(os, "pwrite", lambda file, content, at: write(file, content[: SIZE // 3], at))
    monkeypatch.setattr(os, "pwritev", lambda file, parts, at: os.pwrite(file, b"".join(parts), at))
    files, record = RecordFiles(str(tmp_path)), record_of(bytes(range(251)) * (SIZE // 251))
    files.write(record)
    assert len(files.read()) == 1
    assert files.read() == [record]


@pytest.mark.parametrize("is_short", [False, True])
def test_a_record_is_copied_once_for_a_snapshot_and_not_in_memory_if_that_is_short(tmp_path, monkeypatch, is_short):
    large, content, found = large_values.in_folder(str(tmp_path), str(tmp_path / "disk")), noise_bytes(SIZE), {}
    record = record_of(large.store(content))
    monkeypatch.setattr(chunk_files, "available_bytes", lambda: 0 if is_short else None)
    assert kept_and_peak_bytes(lambda: found.update(records.as_tensors([record], large)))[1] < SIZE / 2
    assert (str(tmp_path / "disk") in Path("/proc/self/maps").read_text()) == is_short
    assert (large.keep_free_bytes() > SIZE) == is_short
    assert records.take_from({name: part.tensor for name, part in found.items()}, large) == [record]
    assert records.take_from({name: part.tensor for name, part in found.items()}, None) == [record_of(content)]


def test_a_record_of_an_earlier_release_is_read_without_a_copy(tmp_path):
    large, content, found = large_values.in_folder(str(tmp_path)), noise_bytes(SIZE), []
    record = record_of(content)
    record.values.update(same=content, medium=bytes(CHUNK_BYTES), other=bytes(LARGE_BYTES))
    saved = {f"{records.TENSOR}0": torch.frombuffer(bytearray(pickle.dumps(tuple(record), protocol=4) + bytes(9)), dtype=torch.uint8)}
    assert kept_and_peak_bytes(lambda: found.extend(records.take_from(saved, large)))[1] < SIZE / 4
    assert [records.decode(records.encode(each)) for each in found] == [record]


def test_records_share_a_value_until_it_changes(tmp_path):
    state = bytearray(SIZE)
    rank = rank_with(state, tmp_path)
    assert kept_and_peak_bytes(lambda: step(rank, 1))[0] < CHUNK_BYTES
    state[-1] = 7
    step(rank, 2)
    assert [written(tmp_path, number)[-1] for number in (1, 2)] == [0, 7]


def as_array(tensor):
    pytest.importorskip("numpy")
    return tensor.numpy()


def in_a_cycle(tensor):
    state = [tensor]
    state.append(state)
    return state


FORMS = {
    "tensor": (lambda tensor: tensor, lambda state: state),
    "array": (as_array, torch.tensor),
    "transposed array": (lambda tensor: as_array(tensor).reshape(64, -1).T, lambda state: torch.tensor(state.T).flatten()),
    "small tensors": (lambda tensor: tensor.split(1 << 15), torch.cat),
    "transposed tensors": (lambda tensor: [each.T for each in tensor.view(40, 2, -1)], lambda state: torch.stack(state).mT.flatten()),
    "cycle": (in_a_cycle, lambda state: state[1][0]),
}


@pytest.mark.parametrize("form", FORMS)
def test_a_replay_buffer_takes_one_copy(tmp_path, form):
    tensor, (to_state, to_tensor) = noise(), FORMS[form]
    state = to_state(tensor)

    def train():
        rank = rank_with(state, tmp_path)
        for number in range(1, 4):
            tensor[number] += 1
            step(rank, number)

    assert kept_and_peak_bytes(train)[1] < SIZE / 4
    assert SIZE < bytes_in(tmp_path) < 1.15 * SIZE
    assert torch.equal(to_tensor(written(tmp_path, 3)), tensor)


def test_a_small_array_can_be_resized_after_a_recovery(tmp_path):
    step(rank_with(as_array(torch.ones(2)), tmp_path), 1)
    array = written(tmp_path, 1)
    array.resize(3, refcheck=False)
    assert array.tolist() == [1, 1, 0]


def test_versions_that_no_record_has_are_freed(tmp_path):
    state = []
    rank = rank_with(state, tmp_path)
    for number in range(1, 7):
        state[:] = [noise(LARGE_BYTES, seed=number)]
        step(rank, number)
    assert bytes_in(tmp_path) < 2.1 * LARGE_BYTES
    state.clear()
    for number in (7, 8):
        step(rank, number)
    assert bytes_in(tmp_path) < CHUNK_BYTES


def test_any_pieces_give_the_same_value(tmp_path):
    large, draw = large_values.in_folder(str(tmp_path)), random.Random(1)
    for size in (LARGE_BYTES - 1, LARGE_BYTES, LARGE_BYTES + 1, 2 * LARGE_BYTES + CHUNK_BYTES - 1, LARGE_BYTES + 5):
        content = noise_bytes(size)
        for _ in range(4):
            writer = large_values.Writer(large, "buffer")
            cuts = sorted([0, size, *(draw.choice([draw.randrange(size), CHUNK_BYTES]) for _ in range(draw.randrange(9)))])
            for at in range(1, len(cuts)):
                writer.write(draw.choice([bytes, bytearray, pickle.PickleBuffer])(content[cuts[at - 1] : cuts[at]]))
            value = writer.finish()
            assert value == large.store(content) != large.store(content[::-1])
            assert large_values.digest(value) == large_values.digest(content) != large_values.digest(content[:-1])
            assert pickle.loads(records.encode(record_of(value))) == tuple(record_of(content))


def test_a_value_that_only_loses_its_end_is_another_value(tmp_path):
    large = large_values.in_folder(str(tmp_path))
    for size in (LARGE_BYTES + 2, LARGE_BYTES + 1, LARGE_BYTES + 3):
        writer = large_values.Writer(large, "buffer")
        writer.write(bytes(size))
        assert len(bytes(writer.finish())) == size


def test_a_killed_rank_leaves_its_records_and_nothing_else(tmp_path):
    survivor = rank_with([], tmp_path)
    kept = survivor.large_values.store(bytes(LARGE_BYTES))

    def train(_):
        large_values._by_folder.clear()
        state = [noise(seed=1)]
        rank = rank_with(state, tmp_path)
        state[0] = noise(seed=2)
        step(rank, 1)
        os.kill(os.getpid(), signal.SIGKILL)

    assert ranks(1, train) == [-signal.SIGKILL]
    assert bytes_in(tmp_path) > 2 * SIZE
    rank_with([], tmp_path)
    assert bytes_in(tmp_path) < 1.1 * SIZE
    assert torch.equal(written(tmp_path, 1)[0], noise(seed=2))
    assert kept.is_complete()


def test_a_record_that_was_read_outlives_its_file(tmp_path):
    state = [noise(LARGE_BYTES)]
    rank = rank_with([], tmp_path)
    files = RecordFiles(str(tmp_path))
    files.write(record_of(rank.large_values.store(records.dumps(state))))
    (record,) = RecordFiles(f"{tmp_path}/.").read()
    step(rank, 1)
    assert written(tmp_path, 1) == []
    assert torch.equal(loads(record.values["buffer"])[0], state[0])


def test_a_record_without_its_chunks_is_missing_until_the_next_step(tmp_path):
    state = noise(LARGE_BYTES)
    rank = rank_with(state, tmp_path)
    step(rank, 1)
    shutil.rmtree(tmp_path / chunk_files.FOLDER)
    assert written(tmp_path, 1) is None
    rank._run.step, rank._run.local_rank = 1, 0
    assert rank._visible(rank) == []
    step(rank, 2)
    assert torch.equal(written(tmp_path, 2), state)


def no_hard_links(*_):
    raise OSError(errno.EPERM, "Operation not permitted")


@pytest.mark.parametrize("has_links", [True, False])
@pytest.mark.parametrize("cause", ["the node is short of memory", "/dev/shm is nearly full"])
def test_chunks_move_to_disk_with_one_line(tmp_path, monkeypatch, capsys, cause, has_links):
    state, shared, disk = noise(), tmp_path / "shared", tmp_path / "disk"
    rank = rank_with(state, shared, disk=disk)
    step(rank, 1)
    if "memory" in cause:
        monkeypatch.setattr(chunk_files, "available_bytes", lambda: chunk_files.SPARED_BYTES)
    else:
        monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=64 << 20, free=31 << 20))
    if not has_links:
        monkeypatch.setattr(os, "link", no_hard_links)
    for number in (2, 3):
        state[number] += 1
        step(rank, number)
    assert bytes_in(shared) < CHUNK_BYTES
    assert torch.equal(written(shared, 3), state)
    assert [line.partition(":")[0] for line in capsys.readouterr().err.splitlines()] == [cause]


@pytest.mark.parametrize("disk", [None, "/dev/null/disk"])
def test_without_any_room_a_rank_keeps_its_state_and_says_so(tmp_path, monkeypatch, capsys, disk):
    monkeypatch.setattr(shutil, "disk_usage", lambda _: SimpleNamespace(total=64 << 20, free=0))
    state = noise(LARGE_BYTES)
    rank = rank_with(state, tmp_path, disk=disk)
    step(rank, 1)
    assert written(tmp_path, 1) is None
    assert torch.equal(loads(rank._committed.values["buffer"]), state)
    assert capsys.readouterr().err.count("is lost if") == 1


def test_a_record_travels_in_pieces_to_the_ranks_that_want_it(tmp_path, monkeypatch):
    monkeypatch.setattr(record_transfer, "CHUNKS_PER_MESSAGE", 2)
    contents = [noise_bytes(SIZE + 3), noise_bytes(LARGE_BYTES, seed=1)]

    def exchange(rank):
        folder, wanted, got = tmp_path / str(rank), [[0, 1], [1], []][rank], []
        folder.mkdir()
        large = large_values.in_folder(str(folder))
        sent = [record_of(large.store(content), at) for at, content in enumerate(contents)] if rank == 1 else []
        assert kept_and_peak_bytes(lambda: got.extend(record_transfer.broadcast(sent, 1, wanted, large)))[1] < SIZE / 2
        assert [records.decode(records.encode(each)) for each in got] == [record_of(contents[at], at) for at in wanted]
        assert bool(bytes_in(folder)) == bool(wanted)

    assert ranks(3, exchange) == [0, 0, 0]


def test_a_growing_value_is_reported_once(tmp_path, monkeypatch):
    monkeypatch.setattr(rankstate, "REPORTED_BYTES", SIZE)
    state, lines = bytearray(SIZE // 2), []
    rank = rank_with(state, tmp_path, lines)
    assert not lines
    for number in (1, 2):
        state += bytes(SIZE // 2)
        step(rank, number)
    assert [line.partition(".")[0] for line in lines] == ["`buffer` has 42 MB of per-rank state"]
