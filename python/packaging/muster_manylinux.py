"""The platform tag of a wheel, from what its executables and shared libraries need of the system (PEP 600)."""

from __future__ import annotations

import platform
import re
import struct
from collections.abc import Iterator
from pathlib import Path

GLIBC = re.compile(r"(libc|libm|libdl|librt|libpthread|libutil|ld-linux[\w-]*|ld64)\.so\.\d+")
OLDEST = 17  # of glibc 2.x; manylinux2014, which also the pip that came with Python 3.8 knows
ELF64_LITTLE_ENDIAN = b"\x7fELF\x02\x01"
SHT_DYNAMIC, SHT_GNU_VERNEED = 6, 0x6FFFFFFE
DT_NEEDED = 1


def needs(elf: bytes) -> Iterator[tuple[str, str]]:
    """Each library that the file is linked with, and each symbol version that it requires of one (or "")."""
    (table,) = struct.unpack_from("<Q", elf, 0x28)
    entry, count = struct.unpack_from("<HH", elf, 0x3A)
    sections = [struct.unpack_from("<4xI16xQQII", elf, table + i * entry) for i in range(count)]

    def string(section: int, at: int) -> str:
        start = sections[section][1] + at
        return elf[start : elf.index(0, start)].decode()

    for kind, offset, size, strings, entries in sections:
        if kind == SHT_DYNAMIC:
            for tag, value in struct.iter_unpack("<qQ", elf[offset : offset + size]):
                if tag == DT_NEEDED:
                    yield string(strings, value), ""
        elif kind == SHT_GNU_VERNEED:
            for _ in range(entries):
                versions, library, first, following = struct.unpack_from("<2xHIII", elf, offset)
                at = offset + first
                for _ in range(versions):
                    name, step = struct.unpack_from("<8xII", elf, at)
                    yield string(strings, library), string(strings, name)
                    at += step
                offset += following


class NotPortable(Exception):
    """A binary needs more of the system than glibc."""


def manylinux_tags(folder: Path) -> list[str]:
    """The tags that hold for all binaries below the folder. Those inside jars are loaded only by Java trainers on GPUs."""
    files = [file for file in sorted(folder.rglob("*")) if file.is_file()]
    own = {file.name for file in files}
    minor = OLDEST
    for file in files:
        with file.open("rb") as stream:
            start = stream.read(len(ELF64_LITTLE_ENDIAN))
        if not start.startswith(b"\x7fELF"):
            continue
        if start != ELF64_LITTLE_ENDIAN:
            raise NotPortable(f"{file.name} is not a 64-bit little-endian binary")
        for library, version in needs(file.read_bytes()):
            if GLIBC.fullmatch(library):
                minor = max(minor, glibc_minor(file, version))
            elif library not in own:
                raise NotPortable(f"{file.name} needs the system's {library}")
    machine = platform.machine()
    return [f"manylinux_2_{minor}_{machine}"] + ([f"manylinux2014_{machine}"] if minor == OLDEST else [])


def glibc_minor(file: Path, version: str) -> int:
    if version == "GLIBC_ABI_DT_RELR":
        return 36
    found = re.match(r"GLIBC_2\.(\d+)", version)
    if version and not found:
        raise NotPortable(f"{file.name} needs {version} of glibc")
    return int(found.group(1)) if found else 0
