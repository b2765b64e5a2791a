"""Whether a module has kept what belongs to one process.

Libraries that frameworks import draw random numbers for probes and examples, and forget them. Only what they keep counts.
"""

from __future__ import annotations

RANDOM_TYPES = ("numpy.random", "uuid")  # modules whose objects hold random numbers
PREFIX_BYTES = 4  # a UUID changes later ones


def temporary_folder(module: object) -> bool:
    """The first rank to end would delete it for all."""
    return any(type(value).__name__ == "TemporaryDirectory" for value in _attributes(module))


def random_numbers(module: object, draws: list[bytes]) -> bool:
    """Looks at the module's attributes, and at those of its own classes and objects.

    draws: what `os.urandom` has returned during its import
    """
    values = _attributes(module)
    name = getattr(module, "__name__", "")
    for value in list(values):
        if not issubclass(type(value), type(module)) and (not issubclass(type(value), type) or value.__module__ == name):
            values += _attributes(value)
    return any(_holds(value, draws) for value in values)


def _attributes(owner: object) -> list[object]:
    try:
        return list(object.__getattribute__(owner, "__dict__").values())  # no lazy proxy is woken
    except AttributeError:
        return []


def _holds(value: object, draws: list[bytes]) -> bool:
    kind = type(value)
    prefixes = [draw[:PREFIX_BYTES] for draw in draws if len(draw) >= PREFIX_BYTES]
    if issubclass(kind, bytes):
        return any(prefix in value for prefix in prefixes)  # type: ignore[operator]
    if kind is str:
        return any(prefix.hex() in value for prefix in prefixes)  # type: ignore[operator]
    if kind is int:
        return any(value in (int.from_bytes(draw, "big"), int.from_bytes(draw, "little")) for draw in draws)
    return str(kind.__module__).startswith(RANDOM_TYPES)
