"""The connection to the node agent: length-prefixed JSON over a Unix socket, see
docs/internals/worker-protocol.md."""

import json
import os
import socket
import struct
import threading

VERSION = 1
LENGTH = struct.Struct(">I")


class Link:
    """Any thread may send; one thread receives."""

    newest = None  # of this process; the agent takes one link from each

    def __init__(self, path, worker, token):
        self._socket = socket.socket(socket.AF_UNIX, socket.SOCK_STREAM)
        self._socket.connect(path)
        os.register_at_fork(after_in_child=self._socket.close)  # or loaders would outlive its end
        self._sending = threading.Lock()
        self.send(
            "hello",
            version=VERSION,
            worker=worker,
            token=token,
            pid=os.getpid(),
            stepThreadId=threading.get_native_id(),
        )
        Link.newest = self

    def send(self, kind, /, **fields):
        body = json.dumps({"type": kind, **fields}, allow_nan=False).encode()
        with self._sending:
            self._socket.sendall(LENGTH.pack(len(body)) + body)

    def receive(self):
        """The next message as a dict with its `type`; None when the agent has closed."""
        head = self._exactly(LENGTH.size)
        body = head and self._exactly(LENGTH.unpack(head)[0])
        return json.loads(body) if body else None

    def _exactly(self, count):
        parts = bytearray()
        while len(parts) < count:
            part = self._socket.recv(count - len(parts))
            if not part:
                return None
            parts += part
        return bytes(parts)
