"""Which environment variables the native code of this process may read. Its calls of `getenv` cannot be observed."""

from __future__ import annotations

import os

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Iterable, Iterator
    from typing import BinaryIO

# Threading runtimes compose the names of these, so a binary may contain only the prefix.
COMPOSED = ("OMP_", "GOMP_", "KMP_", "MKL_", "OPENBLAS_", "DNNL_", "ONEDNN_")
# Native code reads these when it first uses a GPU or forms a group, which a parent never does.
READ_LATER = ("CUDA_VISIBLE_DEVICES", "HIP_VISIBLE_DEVICES", "NCCL_SOCKET_IFNAME", "GLOO_SOCKET_IFNAME")
DISTINCT_LENGTH = 10
CHUNK_BYTES = 1 << 22
NAME_BYTES_MAX = 256

ELF_64_LITTLE_ENDIAN = b"\x7fELF\2\1"
HEADER_BYTES = 64  # of the file, and of a section
# Ranks may be waiting, and PyTorch with CUDA has 3 GB of binaries. These sections are a twentieth of that.
STRING_SECTIONS = (b".rodata", b".lrodata", b".data")


def mapped() -> set[str]:
    """The files that this process has mapped as code."""
    with open("/proc/self/maps", encoding="utf-8", errors="surrogateescape") as maps:
        return {line[line.index("/") : -1] for line in maps if " r-xp " in line and "/" in line}


def named_in(files: Iterable[str], variables: list[str]) -> str:
    """One of the variables whose name is in one of the binaries; empty if there is none."""
    patterns = [(name, os.fsencode(text)) for name in variables if name not in READ_LATER for text in _spellings(name)]
    for path in files if patterns else ():
        try:
            with open(path, "rb") as file:
                for text in _strings(file):
                    for name, pattern in patterns:
                        if pattern in text:
                            return name
        except OSError:
            pass  # generated code, whose file has been deleted
    return ""


def _spellings(name: str) -> list[str]:
    """A linker may store a name as the end of a longer string, but a short name is the end of too many."""
    whole = name + "\0" if len(name) >= DISTINCT_LENGTH else f"\0{name}\0"
    return [whole, *("\0" + prefix for prefix in COMPOSED if name.startswith(prefix))]


def _strings(file: BinaryIO) -> Iterator[bytes]:
    """Chunks that overlap by the length of a name."""
    for begin, size in _string_sections(file) or [(0, os.fstat(file.fileno()).st_size)]:
        tail = b"\0"
        for at in range(begin, begin + size, CHUNK_BYTES):
            chunk = os.pread(file.fileno(), min(CHUNK_BYTES, begin + size - at), at)
            yield tail + chunk
            tail = chunk[-NAME_BYTES_MAX:]


def _string_sections(file: BinaryIO) -> list[tuple[int, int]]:
    """Their offsets and sizes; empty if the file has no sound table of sections."""
    header, end = file.read(HEADER_BYTES), os.fstat(file.fileno()).st_size
    table_at, count, names_index = _number(header, 40, 8), _number(header, 60, 2), _number(header, 62, 2)
    if not header.startswith(ELF_64_LITTLE_ENDIAN) or names_index >= count or table_at + count * HEADER_BYTES > end:
        return []
    table = os.pread(file.fileno(), count * HEADER_BYTES, table_at)
    rows = [(_number(table, at, 4), _number(table, at + 24, 8), _number(table, at + 32, 8)) for at in range(0, len(table), HEADER_BYTES)]
    sections = [(name, min(begin, end), max(0, min(size, end - begin))) for name, begin, size in rows]
    names = os.pread(file.fileno(), sections[names_index][2], sections[names_index][1])
    return [(begin, size) for name, begin, size in sections if names.startswith(STRING_SECTIONS, name)]


def _number(content: bytes, at: int, size: int) -> int:
    return int.from_bytes(content[at : at + size], "little")
