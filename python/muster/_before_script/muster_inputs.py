"""The files that make a job: their names on any node, and digests that cost the same for any size.

It needs no PyTorch. `muster run` runs it as a program, to learn whether a job that has succeeded is still the same.
"""

from __future__ import annotations

import atexit
import os
import sys

if __package__:
    from .muster_attempts import CACHES
else:  # `sitecustomize` has imported this module, or it is the program
    from muster_attempts import CACHES  # type: ignore[no-redef]

TYPE_CHECKING = False  # a script is to find no module loaded for our sake
if TYPE_CHECKING:
    from collections.abc import Iterator
    from typing import Any

WHOLE_BYTES_MAX = 1 << 20
BLOCKS, BLOCK_BYTES = 32, 8 << 10
ENTRIES_MAX, SAMPLED_ENTRIES = 50_000, 8  # of a folder
MODULES_MAX = 2000
TAG_BYTES = 32
SUCCEEDED = "restart/job-succeeded"  # as in the Java class JobInputs

SYSTEM = ("/bin", "/boot", "/dev", "/etc", "/lib", "/lib64", "/proc", "/run", "/sbin", "/sys", "/usr", "/var/run")
# Hidden files, credentials, lists of hosts, logs, locks and the files of installed packages change while the job stays the same.
INCIDENTAL = (
    r"(?i)(^|/)\.[^./]|__pycache__|\.(egg|dist)-info|credential|secret|passw|api[-_]?key|service[-_]?account|kubeconfig|(host|node)(file|list)"
    r"|(^|/)(\w+[-_])?(token|hosts)(\.txt|\.json)?$|\.(env|pem|key|crt|lock|pid|log|out|err|pyc|so)$"
)
OUTPUT_FOLDER = r"(?i)(?<![a-z])(ckpt|checkpoint|out|output|log|run|save|saved|result|snapshot|cache|tmp|wandb|mlrun)s?(?![a-z])"


class Inputs:
    """The files of one process, by name. A name is relative to the working folder if it would move with the checkout.

    reads: the `Reads` of the process"""

    def __init__(self, reads: Any) -> None:
        self._reads, self._start = reads, reads.start_folder
        script = sys.argv[0] if sys.argv and os.path.isfile(os.path.join(self._start, sys.argv[0])) else ""
        self._script = os.path.normpath(os.path.join(self._start, script))
        self._checkout = self._start if os.path.isabs(script) else os.path.commonpath([self._start, self._script])

    def name(self, path: str) -> str:
        moves = path in self._reads.relative or (self._checkout != os.sep and is_within(path, self._checkout))
        return os.path.relpath(path, self._start) if moves else path

    def path(self, name: str) -> str:
        return os.path.normpath(os.path.join(self._start, name))

    def digest(self, path: str) -> str | None:
        """The digest of the content that the script has read, or would read."""
        content = self._reads.contents.get(path)
        return digest_of_path(path) if content is None else digest_of(content)

    def is_own(self, path: str) -> bool:
        """Whether the run has written the file since this rank began. A user may edit a configuration file that has been read."""
        reads = self._reads
        try:
            return path in reads.written or reads.is_fresh(reads.files[path][0] if path in reads.contents else os.stat(path).st_mtime_ns)
        except OSError:
            return False

    def read(self) -> list[str]:
        """The paths of all files that the script has read, except for its modules, its own output and empty files."""
        code = set(self.code())
        return [path for path, (_, size) in list(self._reads.files.items()) if size and path not in code and not self.is_own(path)]

    def given(self, output: str = "") -> dict[str, str]:
        """The digests of the files and folders that the job takes as given.

        output: the training's folder, in which native code may write"""
        has_output = bool(output) and not is_within(self._start, output)
        paths = [path for path in self.read() if path in self._reads.contents or not (has_output and is_within(path, output))]
        paths += [path for path in list(self._reads.folders) if self._is_dataset(path) and not (has_output and is_within(path, output))]
        return self.digests([path for path in paths if not self.is_incidental(path)])

    def digests(self, paths: list[str]) -> dict[str, str]:
        return {self.name(path): digest for path in paths for digest in [self.digest(path)] if digest}

    def code(self) -> list[str]:
        """The paths of the script and of the user's modules."""
        modules = [each for each in list(sys.modules.values()) if issubclass(type(each), type(sys))]
        files = [object.__getattribute__(each, "__dict__").get("__file__") for each in modules]  # a lazy module would load
        paths = {os.path.normpath(each) for each in files if isinstance(each, str) and each.endswith(".py") and os.path.isabs(each)}
        paths.update(filter(os.path.isfile, [self._script, *map(self.path, _words_of_shell())]))
        return [path for path in sorted(paths) if not (self._reads.is_installed(path) or self.is_incidental(path))][:MODULES_MAX]

    def _is_dataset(self, folder: str) -> bool:
        """Scripts also list the folders of their code and of their checkpoints."""
        import re

        has_code = is_within(self._start, folder) or is_within(self._script, folder) or os.path.exists(f"{folder}/__init__.py")
        return not (has_code or self.is_own(folder) or re.search(OUTPUT_FOLDER, self._below_checkout(folder)))

    def _below_checkout(self, path: str) -> str:
        """The path without the folders that also hold the script or the working folder, whose names mean nothing."""
        return os.path.relpath(path, max((os.path.commonpath([path, each]) for each in (self._start, self._script)), key=len))

    def is_incidental(self, path: str) -> bool:
        """Whether the file belongs to the machine, to a cache or to Muster."""
        import re

        caches = [os.path.abspath(os.environ[name]) for name in CACHES if os.environ.get(name)]
        others = [*caches, *SYSTEM, sys.prefix, sys.base_prefix, "/tmp", "/var/tmp", os.environ.get("TMPDIR") or "/tmp"]
        below_checkout = self._below_checkout(path)
        shared = path[: -len(below_checkout)].rstrip(os.sep)
        is_foreign = any(is_within(path, each) and not (shared == self._start or shared.startswith(os.path.join(each, ""))) for each in others)
        is_cached = any(is_within(path, each) and not is_within(self._start, each) for each in (*caches, self._reads.run_folder))
        return is_foreign or is_cached or bool(re.search(INCIDENTAL, below_checkout))


def is_within(path: str, folder: str) -> bool:
    return os.path.join(path, "").startswith(os.path.join(folder, ""))


def _words_of_shell() -> list[str]:
    """The shell scripts in the command line of the rank that has started this process."""
    try:
        with open(f"/proc/{os.getsid(0)}/cmdline", "rb") as file:
            return [os.fsdecode(word) for word in file.read().split(b"\0")[:3] if word.endswith(b".sh")]
    except OSError:
        return []


# ---- digests


def digest_of(*parts: bytes) -> str:
    import hashlib

    return hashlib.blake2b(b"\0".join(parts), digest_size=12).hexdigest()


def digest_of_path(path: str) -> str | None:
    """None if nothing can be read there."""
    try:
        if os.path.isdir(path):
            return digest_of(*_parts_of_folder(path))
        return digest_of(*_parts_of_file(path)) if os.path.isfile(path) else None
    except OSError:
        return None


def _parts_of_file(path: str) -> list[bytes]:
    descriptor = os.open(path, os.O_RDONLY)
    try:
        size = os.fstat(descriptor).st_size
        if size <= WHOLE_BYTES_MAX:
            return [os.pread(descriptor, size, 0)]
        return [b"%d" % size, *(os.pread(descriptor, BLOCK_BYTES, at * (size - BLOCK_BYTES) // (BLOCKS - 1)) for at in range(BLOCKS))]
    finally:
        os.close(descriptor)


def _parts_of_folder(path: str) -> Iterator[bytes]:
    """Only the entries with the commonest suffix count, since loaders put indexes and caches beside the data. The order of a
    listing differs between copies, so a folder that is too large to list gets a constant."""
    import collections
    import itertools

    with os.scandir(path) as entries:
        names = sorted(each.name for each in itertools.islice(entries, ENTRIES_MAX + 1))
    if len(names) > ENTRIES_MAX:
        names = []
    suffixes = collections.Counter(os.path.splitext(name)[1] for name in names if not name.startswith("."))
    commonest = max(suffixes, key=suffixes.__getitem__, default="")
    names = [name for name in names if os.path.splitext(name)[1] == commonest and not name.startswith(".")]
    yield from map(os.fsencode, names)
    for name in names[:: len(names) // SAMPLED_ENTRIES + 1]:
        if os.path.isfile(os.path.join(path, name)):
            yield from _parts_of_file(os.path.join(path, name))


def changed(recorded: dict[str, str], found: list[dict[str, str | None]]) -> list[str]:
    """Pure. The names whose content has changed. A file that no process finds, or that differs between processes, is no evidence.

    found: the digests by name, from each process that has looked"""
    now = {name: {each.get(name) for each in found} - {None} for name in recorded}
    return sorted(name for name, digests in now.items() if len(digests) == 1 and recorded[name] not in digests)


# ---- storing


def seal(key: bytes, value: Any) -> bytes:
    """Encrypts and signs, so that the storage shows no path, and no digest from which a secret could be guessed."""
    import hmac
    import json
    import zlib

    plain = zlib.compress(json.dumps(value).encode())
    tag = hmac.digest(key, b"job\0" + plain, "sha256")
    return tag + _masked(key, tag, plain)


def unseal(key: bytes, sealed: bytes) -> Any:
    """Returns the value, or None unless it was sealed with this key."""
    import hmac
    import json
    import zlib

    tag = sealed[:TAG_BYTES]
    plain = _masked(key, tag, sealed[TAG_BYTES:])
    return json.loads(zlib.decompress(plain)) if hmac.compare_digest(tag, hmac.digest(key, b"job\0" + plain, "sha256")) else None


def _masked(key: bytes, tag: bytes, content: bytes) -> bytes:
    """The tag is a synthetic nonce. Python's standard library has no cipher."""
    import hashlib

    return bytes(one ^ other for one, other in zip(content, hashlib.shake_256(b"job\0" + key + tag).digest(len(content))))


# ---- a job that has succeeded


def leave_at_exit(reads: Any) -> None:
    """Has rank 0 write its code and its files into the run folder when it ends. A shell may run several scripts."""

    def leave() -> None:
        if os.environ.get("RANK") != "0" or os.getpid() != reads.process or not os.path.isdir(reads.run_folder):
            return
        try:
            inputs = Inputs(reads)
            edited = [path for path in list(reads.contents) if inputs.digest(path) != digest_of_path(path)]
            reads.written.update(filter(reads.is_written_elsewhere, edited))
            code = inputs.digests([path for path in inputs.code() if path not in reads.written])
            with open(os.environ["MUSTER_KEY_FILE"], encoding="ascii") as file:
                sealed = seal(bytes.fromhex(file.read()), {**inputs.given(), **code})
            folder = os.path.join(reads.run_folder, SUCCEEDED)
            os.makedirs(folder, exist_ok=True)
            with open(os.path.join(folder, digest_of(*map(os.fsencode, sys.argv[:1]))), "w", encoding="ascii") as file:
                file.write(sealed.hex())
        except Exception as error:  # noqa: BLE001  # the script's result does not depend on it
            print(f"muster: cannot note the files of this job, so a later start will not compare them: {error!r}", file=sys.stderr)

    atexit.register(leave)


def main() -> None:
    """Reads the key and the records of `leave_at_exit`, as lines of hex digits. Prints the names of the files that have changed."""
    import json

    key, *records = map(bytes.fromhex, sys.stdin.read().split())
    recorded = {name: digest for each in records for name, digest in (unseal(key, each) or {}).items()}
    print(json.dumps(changed(recorded, [{name: digest_of_path(name) for name in recorded}])))


if __name__ == "__main__":
    main()
