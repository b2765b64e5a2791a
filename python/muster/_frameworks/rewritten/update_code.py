"""Whether code of the script runs within an update. Such code may change the loop's state in any step, even if earlier steps did not."""

from __future__ import annotations

import re
from typing import Any

from ..._objects.ownership import declared_stateless, is_installed
from ..._state.sharded_optimizer import step_hooks
from .inventory import Inventory
from .nest import is_optimizer_name


def has_own_step(inventory: Inventory) -> bool:
    """Whether the script has subclassed, patched or wrapped an optimizer."""
    named = (each for key, each in inventory.objects.items() if is_optimizer_name(_last_name(key)))
    return any(_is_scripts(_step_of(each)) for each in (*inventory.optimizers, *named))


def has_own_hook(optimizer: Any) -> bool:
    return any(map(_is_scripts, step_hooks(optimizer)))


def _last_name(key: str) -> str:
    return "".join(re.findall(r"\w+", key.rpartition(":")[0])[-1:])


def _step_of(value: Any) -> Any:
    """Avoids the object's `__getattr__`, which may raise anything."""
    own = vars(value).get("step") if type(value).__dictoffset__ else None
    step = own or getattr(type(value), "step", None)
    return step if callable(step) else None


def _is_scripts(function: Any) -> bool:
    """Checks wrapped functions too. A callable without code, such as a `functools.partial`, counts as the script's."""
    while function is not None and not any(function is each for each in declared_stateless):
        code = getattr(function, "__code__", None)
        if code is None or not is_installed(code.co_filename):
            return True
        function = getattr(function, "__wrapped__", None)
    return False
