"""The memory that large per-rank state takes, and the line about it."""

import os
import pickle
import tracemalloc
from types import SimpleNamespace

import torch
from muster._state import large_values, records
from muster._state.perrank import Kind, Own
from muster._state.rankstate import RankState
from muster._state.record_files import RecordFiles

SIZE = 8 << 20


def record_of(value):
    return records.Record(0, 2, 1, 1, True, {"small": b"x", "buffer": value}, {})


def rank_with(state, folder, lines):
    run = SimpleNamespace(rank=0, world_size=2, step=0, generation=1, device=torch.device("cpu"), outer_generators={}, say=lines.append)
    buffer = SimpleNamespace(state_dict=lambda: state)
    return RankState(run, SimpleNamespace(folder=str(folder)), {"buffer": Own(buffer, Kind.BOUND)})


def step(rank, number):
    rank.note(backward=True)
    rank.commit(number)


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


def test_a_record_is_copied_once_for_a_snapshot():
    record, found = record_of(bytes(SIZE)), {}
    assert kept_and_peak_bytes(lambda: found.update(records.as_tensors([record])))[1] < 2 * SIZE
    assert records.take_from({name: part.tensor for name, part in found.items()}) == [record]


def test_records_share_a_value_until_it_changes(tmp_path):
    state = bytearray(SIZE)
    rank = rank_with(state, tmp_path, [])
    assert kept_and_peak_bytes(lambda: step(rank, 1))[0] < SIZE / 2
    state[-1] = 7
    step(rank, 2)
    written = [RecordFiles(str(tmp_path)).committed(0, number, False) for number in (1, 2)]
    assert [pickle.loads(record.values["buffer"])[-1] for record in written] == [0, 7]


def test_a_growing_value_is_reported_once(tmp_path, monkeypatch):
    monkeypatch.setattr(large_values, "REPORTED_BYTES", SIZE)
    state, lines = bytearray(SIZE // 2), []
    rank = rank_with(state, tmp_path, lines)
    assert not lines
    for number in (1, 2):
        state += bytes(SIZE // 2)
        step(rank, number)
    assert [line.partition(".")[0] for line in lines] == ["`buffer` has 8 MB of per-rank state"]
