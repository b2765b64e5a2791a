"""Whether a job is the one that a run began: the rule, the digests, and which files count."""

from __future__ import annotations

import json
import os
import subprocess
import sys
import textwrap
from pathlib import Path
from typing import Any

import pytest
from muster._before_script import muster_inputs
from muster._before_script.muster_inputs import digest_of_path, seal, unseal
from muster._identity.rule import OF_ENDED, Record, Start, agreed, is_setting, judge

BEFORE_SCRIPT = Path(muster_inputs.__file__).parent
RECORD = Record({"a.yaml": "1"}, {"weights": ["seeded", ["w"]], "files": ["2", ["x", "y"]]}, "code")
SAME = Start([{"a.yaml": "1"}], (), RECORD.built, "code")
EDITED = SAME._replace(found=[{"a.yaml": "2"}])
OTHER_WEIGHTS = {"weights": ["seeded", ["v"]]}


@pytest.mark.parametrize(
    ("start", "changes"),
    [
        (SAME, []),
        (EDITED, ["a.yaml"]),
        (SAME._replace(found=[{"a.yaml": None}, {"a.yaml": "2"}]), ["a.yaml"]),
        (SAME._replace(found=[{"a.yaml": None}]), []),  # this node lacks the file
        (SAME._replace(found=[{"a.yaml": "2"}, {"a.yaml": "3"}]), []),  # each node has its own
        (EDITED._replace(own={"a.yaml"}), []),
        (SAME._replace(program="edited"), []),
        (SAME._replace(built=OTHER_WEIGHTS), []),  # nothing but chance explains it
        (SAME._replace(built=OTHER_WEIGHTS, program="edited"), ["weights"]),
        (SAME._replace(built=OTHER_WEIGHTS, program="edited", restored={"weights"}), []),
        (SAME._replace(built={"weights": ["other libraries", ["v"]]}, program="edited"), []),
        (SAME._replace(built={}, program="edited"), []),
        (SAME._replace(built={"files": ["2", ["x", "y", "z"]]}, program="edited"), []),
        (SAME._replace(built={"files": ["2", ["x", "z"]]}, program="edited"), ["files"]),
    ],
)
def test_what_is_a_change(start: Start, changes: list[str]) -> None:
    verdict = judge(RECORD, start)
    assert (list(verdict.changes), verdict.is_accepted) == (changes, False)


def test_only_the_users_own_start_accepts_settings_and_never_data() -> None:
    start = EDITED._replace(settings={"a.yaml"}, is_users=True)
    assert judge(RECORD, start).is_accepted
    assert not judge(RECORD, start._replace(is_users=False)).is_accepted
    assert not judge(RECORD, start._replace(settings=())).is_accepted
    assert not judge(RECORD, start._replace(built=OTHER_WEIGHTS)).is_accepted


@pytest.mark.parametrize(("name", "size", "expected"), [("a.yaml", 9999, True), ("lr.txt", 5, True), ("train.txt", 5, False), ("a.json", 9999, False)])
def test_what_is_a_setting(name: str, size: int, expected: bool) -> None:
    assert is_setting(name, size) == expected


def test_an_edit_of_a_training_that_has_ended_needs_consent_if_the_training_may_be_the_next() -> None:
    record, unedited = RECORD._replace(arguments="1"), SAME._replace(arguments="1", may_be_next=True, is_users=True)
    edited = unedited._replace(arguments="2")
    for start in (edited, unedited._replace(found=EDITED.found, settings={"a.yaml"})):
        verdict = judge(record, start)
        assert (verdict.changes[-1], verdict.is_accepted) == (OF_ENDED, False)
    for start in (unedited, edited._replace(may_be_next=False), edited._replace(revision=1), edited._replace(has_flag=True)):
        assert not judge(record._replace(had_flag=True), start).changes


def test_a_reload_accepts_a_change() -> None:
    assert judge(RECORD, EDITED._replace(revision=1)).is_accepted


def test_a_flag_that_was_left_in_the_line_accepts_only_what_has_been_refused() -> None:
    start, left = EDITED._replace(has_flag=True), RECORD._replace(had_flag=True)
    assert judge(RECORD, start).is_accepted
    first = judge(left, start)
    assert not first.is_accepted
    refused = left._replace(refused=first.mark)
    assert judge(refused, start).is_accepted
    assert not judge(refused, EDITED).is_accepted
    assert not judge(refused, start._replace(found=[{"a.yaml": "3"}])).is_accepted


def test_what_the_ranks_build_differently_is_left_out() -> None:
    assert agreed([RECORD.built, {**RECORD.built, **OTHER_WEIGHTS}]) == {"files": RECORD.built["files"]}


def test_a_record_opens_only_with_its_key_and_unedited() -> None:
    sealed = seal(b"key", RECORD)
    assert Record(*unseal(b"key", sealed)) == RECORD
    assert unseal(b"other", sealed) is unseal(b"key", sealed[:-1] + bytes([sealed[-1] ^ 1])) is unseal(b"key", b"") is None


def test_a_file_of_200_gb_is_sampled(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    path, sizes, plain = tmp_path / "tokens.bin", [], os.pread
    with open(path, "wb") as file:
        file.truncate(200 << 30)
    monkeypatch.setattr(os, "pread", lambda descriptor, size, at: sizes.append(size) or plain(descriptor, size, at))
    before = digest_of_path(str(path))
    assert sum(sizes) <= 1 << 20
    with open(path, "r+b") as file:
        file.seek(-1, os.SEEK_END)
        file.write(b"x")
    assert digest_of_path(str(path)) != before


def test_a_folder_changes_with_its_data_and_not_with_an_index(tmp_path: Path) -> None:
    for name in ("0.npy", "1.npy", "2.npy"):
        (tmp_path / name).write_text(name)
    before = digest_of_path(str(tmp_path))
    (tmp_path / "index.json").write_text("{}")
    assert digest_of_path(str(tmp_path)) == before
    (tmp_path / "3.npy").write_text("more")
    assert digest_of_path(str(tmp_path)) != before


def given(checkout: Path, script: str) -> Any:
    """Runs the script in a watched process, and returns the digests of the files that the script takes as given."""
    watch = f"""
        import json, os, sys
        os.environ["MUSTER_KEY_FILE"] = "/nowhere"
        sys.path.insert(0, {str(BEFORE_SCRIPT)!r})
        import muster_hooks, muster_inputs, muster_reads
        muster_hooks.follow_files("/nowhere")
    """
    report = "print(json.dumps(muster_inputs.Inputs(muster_reads.current()).given()))"
    (checkout / "train.py").write_text("\n".join([textwrap.dedent(watch), textwrap.dedent(script), report]))
    return json.loads(subprocess.check_output([sys.executable, "train.py"], cwd=checkout, text=True, start_new_session=True))


def test_only_what_the_job_is_given_counts_wherever_the_checkout_is(tmp_path: Path) -> None:
    script = """
        import glob, io, os, pathlib, pickle, shutil, subprocess, helper
        for name in ("config.yaml", "state.json", ".env", "hf_token", "hostfile", "helper.py", "unused.py", "/etc/hosts", "/proc/self/stat"):
            open(name).read()
        pathlib.Path(__file__).resolve().with_name("tokens.bin").read_bytes()
        glob.glob("shards/*.npy"), os.listdir("checkpoints"), os.listdir(".")
        open("state.json", "w").write("newer")
        subprocess.run("sleep 0.02; echo $$ > cache.bin", shell=True, check=True)  # past the granularity of file times
        open("cache.bin").read()
        assert isinstance(open, type(len)) and open is io.open
        assert pickle.loads(pickle.dumps(open)) is open and shutil.rmtree.avoids_symlink_attacks and os.mkdir in os.supports_dir_fd
    """
    found, in_folders = [], ("shards/0.npy", "checkpoints/1.pt")
    for checkout in (tmp_path / "here", tmp_path / "there"):
        for name in ("config.yaml", "state.json", ".env", "hf_token", "hostfile", "helper.py", "unused.py", "tokens.bin", *in_folders):
            (checkout / name).parent.mkdir(parents=True, exist_ok=True)
            (checkout / name).write_text("1")
        found.append(given(checkout, script))
    assert sorted(found[0]) == ["config.yaml", "shards", "tokens.bin"]
    assert found[0] == found[1]


def test_a_configuration_counts_as_the_script_got_it(tmp_path: Path) -> None:
    (tmp_path / "config.json").write_text("first")
    found = given(tmp_path, "import os; open('config.json').read(); os.system('echo second > config.json')")
    assert found == {"config.json": muster_inputs.digest_of(b"first")}


def test_a_file_that_numpy_maps_counts(tmp_path: Path) -> None:
    (tmp_path / "tokens.bin").write_bytes(bytes(64))
    assert list(given(tmp_path, "import numpy; numpy.memmap('tokens.bin', mode='r')")) == ["tokens.bin"]
