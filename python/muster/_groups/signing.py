"""Authentication of pickles that ranks exchange. Unpickling runs code, and neither gloo nor NCCL checks who
sent a message."""

from __future__ import annotations

import functools
import hmac
import os

KEY_FILE_VARIABLE = "MUSTER_KEY_FILE"
MAC_BYTES = 32


class AuthenticationError(RuntimeError):
    """A message was not signed with the key of this run."""


@functools.lru_cache(maxsize=None)
def key() -> bytes:
    """The key that the agents give to all ranks of a run. Empty under another launcher, such as torchrun."""
    path = os.environ.get(KEY_FILE_VARIABLE)
    if not path:
        return b""
    with open(path, encoding="ascii") as file:
        return bytes.fromhex(file.read())


def mac(purpose: bytes, message: bytes) -> bytes:
    """HMAC-SHA256; one made for one purpose is not valid for another."""
    hashed = hmac.new(key(), purpose + b"\0", "sha256")  # `hmac.digest` refuses 2 GiB and more
    hashed.update(message)
    return hashed.digest()


def sign(pickled: bytes) -> bytes:
    """Returns the pickle with its MAC in front."""
    return mac(b"pickle", pickled) + pickled


def verify(signed: bytes) -> bytes:
    """Returns the pickle that was given to `sign`, or raises AuthenticationError."""
    pickled = signed[MAC_BYTES:]
    if not hmac.compare_digest(signed[:MAC_BYTES], mac(b"pickle", pickled)):
        raise AuthenticationError(
            "a message from the process group is not signed with the key of this run, so it was not unpickled; "
            "check that all ranks call the same collectives in the same order, and that only the hosts of the run "
            "can reach the ranks"
        )
    return pickled
