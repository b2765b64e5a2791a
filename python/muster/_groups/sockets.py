"""The sockets at which PyTorch's process groups wait, whether Muster or the script made the groups. The script's other
sockets (loggers, databases, servers) stay as they are when a group ends."""

from __future__ import annotations

import contextlib
import fcntl
import os
import resource
import socket
import stat
import struct
from typing import TYPE_CHECKING, NamedTuple

if TYPE_CHECKING:
    from collections.abc import Iterator

TIME = struct.Struct("ll")
NEVER = TIME.pack(0, 0)
SEQUENCE_NUMBER = struct.Struct("=q")
CONNECT_SECONDS = 1.0
MAPPED = "::ffff:"  # IPv4 within IPv6


class Endpoint(NamedTuple):
    """A TCP address."""

    host: str
    port: int


class Sockets:
    """The sockets of one generation.

    store: the address of its ranks' store; each group has connections of its own to it
    """

    def __init__(self) -> None:
        self.store: Endpoint | None = None
        self._answered: set[int] = set()  # listening sockets, by inode

    def cut(self) -> None:
        """Makes every wait for a peer at one of these sockets fail now; any thread."""
        for number, own in _sockets():
            with contextlib.suppress(OSError):  # closed meanwhile
                # Only a shutdown: the socket's owner closes it. And only for reading: gloo forgets a sender whose send fails
                # at this moment, so sends continue until gloo has read the end of the stream.
                if _is_gloos(number, own):
                    own.shutdown(socket.SHUT_RD)
                elif self.store is not None and peer(own) == self.store:
                    own.shutdown(socket.SHUT_RDWR)

    def answer(self, peers: int) -> None:
        """In the place of peers that are gone. A group that is being made waits until they connect, and
        nothing of gloo's ends that; from PyTorch 2 on it ends the process if its listening socket is
        shut. So their connections are made here, and closed at once.

        peers: as many as a group may have
        """
        awaited: dict[int, Endpoint] = {}
        for number, own in _sockets():
            with contextlib.suppress(OSError):  # closed meanwhile
                if _listens_for_gloo(number, own):
                    awaited[os.fstat(number).st_ino] = Endpoint(*own.getsockname()[:2])
        # From PyTorch 2 on a connection says which one it is: they are counted over all groups.
        numbers = peers + 1
        for number, own in _sockets():
            with contextlib.suppress(OSError):
                numbers += _is_gloos(number, own)
        for inode in sorted(awaited.keys() - self._answered, reverse=True):  # the newest is waited at
            self._answered.add(inode)
            if len(os.listdir("/proc/self/fd")) + numbers < resource.getrlimit(resource.RLIMIT_NOFILE)[0]:
                _connect(awaited[inode], numbers)


def peer(own: socket.socket) -> Endpoint | None:
    """What it is connected to."""
    try:
        host, port = own.getpeername()[:2]
    except OSError:
        return None
    return Endpoint(host.replace(MAPPED, ""), port)


def _sockets() -> Iterator[tuple[int, socket.socket]]:
    """Yields this process's TCP sockets: the file descriptor, and a duplicate that is closed when the next
    socket is requested."""
    for name in os.listdir("/proc/self/fd"):
        try:
            if not stat.S_ISSOCK(os.stat(int(name)).st_mode):
                continue
            handle = os.dup(int(name))
        except OSError:
            continue  # closed meanwhile
        if not stat.S_ISSOCK(os.fstat(handle).st_mode):
            os.close(handle)  # closed meanwhile, and a file opened under its number
            continue
        with _as(socket.AF_INET, handle) as some:
            if some.getsockopt(socket.SOL_SOCKET, socket.SO_PROTOCOL) == socket.IPPROTO_TCP:
                with _as(some.getsockopt(socket.SOL_SOCKET, socket.SO_DOMAIN), some.detach()) as own:
                    yield int(name), own


def _as(family: int, handle: int) -> socket.socket:
    """Called non-blocking, for Python would make it so if the script has set a default time limit."""
    return socket.socket(family, socket.SOCK_STREAM | socket.SOCK_NONBLOCK, 0, fileno=handle)


def _is_gloos(number: int, own: socket.socket) -> bool:
    """A connection of gloo's: it alone gives time limits to sockets that never block. They get them when
    they are connected; before, they are like no client's of a script, which would not reuse addresses.
    OSError: closed since it was listed."""
    if not fcntl.fcntl(number, fcntl.F_GETFL) & os.O_NONBLOCK:
        return False
    receive, send = (
        own.getsockopt(socket.SOL_SOCKET, way, TIME.size) for way in (socket.SO_RCVTIMEO, socket.SO_SNDTIMEO)
    )
    return receive == send != NEVER or (_reuses(number, own) and not _listens(own) and peer(own) is None)


def _listens_for_gloo(number: int, own: socket.socket) -> bool:
    return _reuses(number, own) and _listens(own)


def _reuses(number: int, own: socket.socket) -> bool:
    """An address; and programs that this process starts would inherit the socket, unlike those of Python and
    of most libraries."""
    inherited = not fcntl.fcntl(number, fcntl.F_GETFD) & fcntl.FD_CLOEXEC
    return inherited and bool(own.getsockopt(socket.SOL_SOCKET, socket.SO_REUSEADDR))


def _listens(own: socket.socket) -> bool:
    return bool(own.getsockopt(socket.SOL_SOCKET, socket.SO_ACCEPTCONN))


def _connect(address: Endpoint, numbers: int) -> None:
    for number in range(numbers):
        try:
            with socket.create_connection(address, CONNECT_SECONDS) as connection:
                connection.sendall(SEQUENCE_NUMBER.pack(number))
        except OSError:
            return  # no thread waits on that socket any more
