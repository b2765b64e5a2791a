"""Large values in a rank's records, such as a replay buffer. A rank holds several records, and writes some in each step."""

from __future__ import annotations

from collections.abc import Callable

from .perrank import Own
from .records import LARGE_BYTES
from .zero import ZeroShard

REPORTED_BYTES = 64 << 20


class LargeValues:
    """say: takes a line for the user when an object reaches `REPORTED_BYTES`"""

    def __init__(self, own: dict[str, Own], say: Callable[[str], None]) -> None:
        self._say = say
        self._newest: dict[str, bytes] = {}
        self._unreported = {name for name, each in own.items() if not isinstance(each.value, ZeroShard)}  # that has its own line

    def deduplicate(self, values: dict[str, bytes]) -> dict[str, bytes]:
        """Replaces each large value that has not changed with the earlier object, so that the records share its memory."""
        for name, value in values.items():
            if len(value) < LARGE_BYTES:
                self._newest.pop(name, None)
            elif value == self._newest.get(name):
                values[name] = self._newest[name]
            else:
                self._newest[name] = value
                if len(value) >= REPORTED_BYTES and name in self._unreported:
                    self._unreported.remove(name)
                    self._say(_warning(name, len(value)))
        return values


def _warning(name: str, size: int) -> str:
    return (
        f"`{name}` has {size / 1e6:,.0f} MB of per-rank state. Muster copies it several times in each step, which slows training and"
        " can take ten times its size or more in host memory. Leave data that the script can rebuild out of its state"
    )
