"""A client of the agent's store that speaks the protocol itself, and so works before a script has imported PyTorch.

PyTorch's client also has no time limit on a reply, prints a C++ stack when the store has closed, and blocks other
threads while the script waits in it.
"""

from __future__ import annotations

import os
import socket
import time

PATIENCE_SECONDS = 5.0
POLL_SECONDS_MIN, POLL_SECONDS_MAX = 0.001, 0.1
VALIDATE, SET, GET, ADD = b"\0", b"\1", b"\3", b"\4"  # as in the Java class Dialect
MAGIC = (0x3C85F7CE).to_bytes(4, "little")


class StoreConnection:
    """Not thread-safe. Every method can raise `OSError`.

    prefix: the prefix of this generation's keys
    """

    def __init__(self, host: str, port: int, prefix: str) -> None:
        self._prefix = f"/{prefix}/muster/"
        self._socket = socket.create_connection((host, port), PATIENCE_SECONDS)
        self._socket.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)
        self._socket.sendall(VALIDATE + MAGIC)

    def add(self, counter: str, amount: int) -> int:
        """Returns the sum."""
        self._socket.sendall(ADD + self._key(counter) + _int64(amount))
        return self._number()

    def set(self, key: str, value: bytes) -> None:
        self._socket.sendall(SET + self._key(key) + _int64(len(value)) + value)

    def get(self, key: str, seconds: float = 0) -> bytes:
        """Empty if the key has no value after `seconds`."""
        end, pause = time.monotonic() + seconds, POLL_SECONDS_MIN
        while True:
            self._socket.sendall(GET + self._key(key))
            value = self._read(self._number())
            if value or time.monotonic() >= end:
                return value
            time.sleep(pause)
            pause = min(pause * 1.2, POLL_SECONDS_MAX)

    def close(self) -> None:
        """The store keeps the values."""
        self._socket.close()

    def _key(self, name: str) -> bytes:
        key = (self._prefix + name).encode()
        return _int64(len(key)) + key

    def _number(self) -> int:
        return int.from_bytes(self._read(8), "little", signed=True)

    def _read(self, count: int) -> bytes:
        data = b""
        while len(data) < count:
            part = self._socket.recv(count - len(data))
            if not part:
                raise ConnectionError("the store has closed")
            data += part
        return data


def _int64(number: int) -> bytes:
    return number.to_bytes(8, "little", signed=True)


def of_unmanaged_rank() -> StoreConnection | None:
    """None if the script serves the store."""
    environment = os.environ
    if environment.get("TORCHELASTIC_USE_AGENT_STORE") != "True":
        return None
    return StoreConnection(environment["MASTER_ADDR"], int(environment["MASTER_PORT"]), environment["MUSTER_GENERATION"])
