"""Writes that Muster cannot leave out in a later process: no spare repeats them, and a replacement's are undone."""

from __future__ import annotations

import contextlib
import ctypes
import http.server
import mmap
import os
import socket
import sqlite3
import subprocess
import threading
import urllib.request
from collections.abc import Iterator
from pathlib import Path
from typing import Any

import pytest
from muster._launch.native_writes import MAPPED, OTHER, SQLITE, NativeFile, NativeWrites, Writes, judge
from muster._launch.saved_files import SavedFiles

LIBC = ctypes.CDLL(None)


@pytest.fixture(autouse=True)
def working(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    monkeypatch.chdir(tmp_path)


@pytest.fixture
def server() -> Iterator[tuple[str, int]]:
    class Handler(http.server.BaseHTTPRequestHandler):
        def do_GET(self) -> None:
            self.send_response(204)
            self.end_headers()

        do_POST = do_GET

    with http.server.HTTPServer(("127.0.0.1", 0), Handler) as serving:
        threading.Thread(target=serving.serve_forever, daemon=True).start()
        yield "127.0.0.1", serving.server_port
        serving.shutdown()


def write_natively(name: str, text: bytes = b"x") -> None:
    descriptor = LIBC.creat(name.encode(), 0o644)
    os.write(descriptor, text)
    os.close(descriptor)


def sql(statements: str, name: str = "results.db") -> list[Any]:
    with contextlib.closing(sqlite3.connect(name, isolation_level=None)) as database:
        return [database.execute(each).fetchall() for each in statements.split(";")][-1]


def request(server: tuple[str, int], data: bytes | None) -> None:
    urllib.request.build_opener(urllib.request.ProxyHandler({})).open(f"http://{server[0]}:{server[1]}/", data).close()


def mapped(name: str) -> mmap.mmap:
    with open(name, "w+b") as file:
        file.truncate(4)
        return mmap.mmap(file.fileno(), 4)


@pytest.mark.parametrize(
    ("prelude", "reason", "kinds"),
    [
        (lambda _: sql("delete from losses where step < 0"), "results.db through native code", [SQLITE]),
        (lambda _: write_natively("results.bin"), "results.bin through native code", [OTHER]),
        (lambda _: LIBC.creat(str(os.getpid()).encode(), 0o644), "through native code", [OTHER]),
        (lambda _: mapped("results.bin"), "results.bin through native code", [MAPPED]),
        (lambda server: request(server, b""), "POST request to 127.0.0.1", []),
        (lambda server: socket.create_connection(server).close(), "connects to 127.0.0.1", []),
        (lambda server: request(server, None), "", []),
        (lambda _: sql("create table if not exists other(a); select * from losses"), "", []),
        (lambda _: sql("create table losses(a)", ":memory:"), "", []),
        (lambda _: (Path("draft").write_text("x"), os.replace("draft", "results.bin")), "", []),
        (lambda _: subprocess.run(["touch", "results.bin"], check=True), "", []),
        (lambda _: (os.mkdir(".cache"), write_natively(".cache/model.bin"), write_natively("library.log")), "", []),
    ],
)
def test_only_effects_that_a_spare_would_repeat_rule_it_out(server: tuple[str, int], prelude: Any, reason: str, kinds: list[str]) -> None:
    sql("create table losses(step)")
    os.utime("results.db", (1, 1))
    writes = NativeWrites()
    try:
        held = prelude(server)
    finally:
        found, files = judge([writes.seen([])])
    if isinstance(held, int):
        os.close(held)
    assert reason in found if reason else not found
    assert [file.kind for file in files] == kinds


def test_a_spare_gives_up_before_a_statement_that_the_ranks_have_not_run() -> None:
    sql("create table losses(step); insert into losses values (1)")
    spare = os.fork()
    if not spare:
        NativeWrites(give_up=lambda _: os._exit(7))
        sql("drop table losses")
        os._exit(0)
    assert os.WEXITSTATUS(os.waitpid(spare, 0)[1]) == 7
    assert sql("select * from losses") == [(1,)]


def test_what_only_the_first_rank_writes_is_saved_but_costs_no_spare() -> None:
    database, settings = NativeFile("/db", SQLITE, 1), NativeFile("/settings", OTHER, 1)
    first, second = Writes("it writes", own=[database], guarded=[settings.path]), Writes(changed=[database._replace(kind=OTHER), settings])
    assert judge([first, second]) == ("", [database])
    assert judge([first]) == ("it writes", [database])


@pytest.mark.parametrize("mode", ["delete", "wal"])
def test_a_table_is_put_back_under_an_open_connection_also_after_a_kill_in_the_prelude(mode: str) -> None:
    sql(f"pragma journal_mode={mode}; create table losses(step); insert into losses values (1)")
    lines: list[str] = []
    files = [NativeFile(os.path.abspath("results.db"), SQLITE, 0)]
    with contextlib.closing(sqlite3.connect("results.db", isolation_level=None)) as database:
        for _ in range(2):
            saved = SavedFiles(files, 1, lines.append)
            database.executescript("drop table losses; create table losses(step)")
        saved.put_back()
        database.execute("insert into losses values (2)")
    assert (sql("select * from losses"), lines, os.listdir()) == ([(1,), (2,)], [], ["results.db"])


def test_a_file_is_put_back_unless_a_library_has_it_open() -> None:
    Path("results.bin").write_bytes(b"results")
    lines: list[str] = []
    files = [NativeFile(os.path.abspath("results.bin"), OTHER, 0)]
    saved = SavedFiles(files, 1, lines.append)
    write_natively("results.bin")
    saved.put_back()
    assert (Path("results.bin").read_bytes(), lines, os.listdir()) == (b"results", [], ["results.bin"])

    saved = SavedFiles(files, 2, lines.append)
    with open("results.bin", "wb"):
        saved.put_back()
    (kept,) = Path().glob(".results.bin.*")
    assert kept.read_bytes() == b"results"
    assert f"kept in {kept.absolute()}" in lines[0]


def test_a_file_that_training_has_not_changed_is_not_copied() -> None:
    write_natively("tokens.bin")
    SavedFiles([NativeFile(os.path.abspath("tokens.bin"), OTHER, os.stat("tokens.bin").st_mtime_ns)], 1, print)
    assert os.listdir() == ["tokens.bin"]
