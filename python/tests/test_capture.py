"""A captured save gives the files that the framework would have written, without a copy of their tensors."""

import io
import mmap
import os
import random

import pytest
import torch
from muster._snapshots import capture
from muster._snapshots.folder import Folder, _one_of_each_rank


def loaded(content):
    return torch.load(io.BytesIO(bytes(torch.cat(content).tolist())))


@pytest.mark.parametrize("seed", range(5))
def test_tensors_of_equal_sizes_views_and_empty_ones_keep_their_places(seed):
    draws = random.Random(seed)
    types = (torch.float32, torch.bfloat16, torch.int64)
    tensors = [torch.full((draws.choice((0, 1, 16, 16, 999)),), number, dtype=draws.choice(types)) for number in range(40)]
    tensors += [draws.choice(tensors)[::2] for _ in range(9)]
    draws.shuffle(tensors)
    content = capture.torch_saved({"tensors": tensors, "text": "/data/7"})
    assert [(each.dtype, each.tolist()) for each in loaded(content)["tensors"]] == [(each.dtype, each.tolist()) for each in tensors]
    is_aliased = {each.data_ptr() for each in tensors if len(each)} <= {piece.data_ptr() for piece in content}
    assert is_aliased == capture.CAN_SKIP_DATA


def test_it_has_renamed_and_ordinary_files_and_leaves_other_folders_alone(tmp_path):
    folder = tmp_path / "save"
    with capture.Capture(folder) as captured:
        torch.save(torch.ones(2), folder / "tag" / "draft")
        os.replace(folder / "tag" / "draft", folder / "tag" / "model.pt")
        (folder / "latest").write_text("tag")
        torch.save(torch.ones(3), tmp_path / "saved.pt")
    files = captured.files()
    assert list(files) == ["latest", "tag/model.pt"] and not folder.exists()
    assert bytes(files["latest"][0].tolist()) == b"tag"
    assert loaded(files["tag/model.pt"]).tolist() == [1, 1]
    assert torch.load(tmp_path / "saved.pt").tolist() == [1, 1, 1]


def test_an_error_waits_for_the_end_of_the_save(tmp_path):
    with capture.Capture(tmp_path) as captured:
        torch.save((number for number in ()), tmp_path / "model.pt")
    with pytest.raises(TypeError, match="generator"):
        captured.files()


def test_a_folder_gets_files_that_share_pages_and_frees_their_memory(tmp_path, monkeypatch):
    monkeypatch.setattr("muster._snapshots.folder.CHUNK_BYTES", 3 * mmap.PAGESIZE)
    shared = torch.frombuffer(mmap.mmap(-1, 40 * mmap.PAGESIZE), dtype=torch.uint8)
    shared.copy_(torch.arange(len(shared)) % 251 + 1)
    files = {f"tag/{number}": part for number, part in enumerate(shared.tensor_split([7, 7, 9000, 9001, 90_000]))}
    expected = {name: bytes(part.tolist()) for name, part in files.items()}
    folder = Folder(tmp_path, files)
    assert {name: (tmp_path / name).read_bytes() for name in expected} == expected
    folder.remove()
    assert shared.count_nonzero() < len(shared) / 2


def recalled(value):
    return torch.cat([torch.zeros(64, dtype=torch.uint8), *capture.torch_saved(value)])[64:]


def is_within(tensor, content):
    return content.data_ptr() <= tensor.data_ptr() < content.data_ptr() + len(content)


@pytest.mark.parametrize("seed", range(5))
@pytest.mark.parametrize("maps", [False, *([True] if capture.CAN_SKIP_DATA else [])])
def test_a_ranks_own_file_is_loaded_from_memory_and_a_mapping_copies_no_large_tensor(tmp_path, seed, maps):
    draws = random.Random(seed)
    tensors = [torch.rand(draws.choice((0, 1, 4096, 4096, 9000, 1_200_000))).to(draws.choice((torch.float32, torch.bfloat16))) for _ in range(20)]
    tensors += [draws.choice(tensors)[1::2] for _ in range(5)]
    content = recalled({"tensors": tensors, "text": "x" * 20_000})
    folder = Folder(tmp_path / "resume", {"tag/rank-0.pt": content})
    assert (folder.path / "tag/rank-0.pt").stat().st_blocks == 0
    for path in (folder.path / "tag/rank-0.pt", f"{folder.path}/tag/./rank-0.pt"):
        found = torch.load(path, map_location="cpu", **({"mmap": True} if maps else {}))["tensors"]
        assert all(torch.equal(*pair) for pair in zip(found, tensors)) and len(found) == len(tensors)
        assert {is_within(each, content) for each in found if each.numel() > 8192} == {maps}
    folder.remove()
    del content
    assert all(torch.equal(*pair) for pair in zip(found, tensors))


def test_a_file_that_a_rank_asks_for_is_written_out(tmp_path):
    folder = Folder(tmp_path, {"muster/shards-0.pt": recalled(torch.arange(9000))})
    folder.fetch(["muster/shards-0.pt"])
    assert torch.equal(torch.load(io.BytesIO((tmp_path / "muster/shards-0.pt").read_bytes())), torch.arange(9000))
    folder.remove()


@pytest.mark.parametrize(
    ("names", "kept"),
    [
        ([["rank-0.pt", "model.pt"], ["rank-1.pt"]], {"rank-0.pt", "rank-1.pt"}),
        ([["rank-0.pt", "rank-1.pt"], []], set()),
        ([["rank-0.pt"], ["rank-0.pt"]], set()),
        ([["muster/rank-0.pt", "zero_pp_rank_0_optim_states.pt"], ["muster/rank-1.pt"]], {"muster/rank-0.pt", "muster/rank-1.pt"}),
    ],
)
def test_files_that_other_ranks_may_read_do_not_stay_in_memory(names, kept):
    assert _one_of_each_rank(names) == kept
