"""Makes the wheel: the Python package, and inside it an installation of Muster with its own Java runtime,
as `./muster package` builds it. For pip (PEP 517 and 660), which finds it through pyproject.toml, and by
itself: muster_build.py INSTALLATION FOLDER."""

from __future__ import annotations

import base64
import hashlib
import os
import platform
import re
import subprocess
import sys
import tempfile
import time
import zipfile
from pathlib import Path
from typing import Any

from muster_manylinux import NotPortable, manylinux_tags

SOURCES = Path(__file__).resolve().parents[2]
HOME = "muster/_home"  # of the installation within the wheel
EXECUTABLE = 0o100755
PLAIN = 0o100644
INDEX_LIMIT_BYTES = 100 * 2**20
# Left out to stay below that limit. Muster's JVMs have their own class archive; only that of a user's Java trainer starts slower.
JDK_CLASS_ARCHIVE = f"{HOME}/runtime/lib/server/classes.jsa"

METADATA = """Metadata-Version: 2.1
Name: muster
Version: {version}
Summary: Elastic, fault-tolerant launcher and runtime for distributed PyTorch training
Keywords: pytorch,torchrun,distributed training,elastic,fault tolerance,checkpointing
License: Apache-2.0
Classifier: Development Status :: 3 - Alpha
Classifier: Environment :: Console
Classifier: Intended Audience :: Developers
Classifier: Intended Audience :: Science/Research
Classifier: License :: OSI Approved :: Apache Software License
Classifier: Operating System :: POSIX :: Linux
Classifier: Programming Language :: Java
Classifier: Programming Language :: Python :: 3 :: Only
Classifier: Topic :: Scientific/Engineering :: Artificial Intelligence
Classifier: Topic :: System :: Distributed Computing
Classifier: Typing :: Typed
Requires-Python: >=3.8
Provides-Extra: torch
Requires-Dist: torch >=1.13 ; extra == 'torch'
Description-Content-Type: text/markdown

{readme}
## In this wheel

The wheel includes an OpenJDK runtime (GPL 2.0 with the Classpath Exception; see `muster/_home/runtime/legal`) and Java
libraries under their own licenses. The manual is in `muster/_home/docs`.
"""

# pip writes the environment's own Python into the first line.
COMMAND = '''#!python
"""The muster command that this environment has; scripts run on its Python."""
import os
import sys
from importlib.util import find_spec

home = {home}
os.environ["MUSTER_INTERPRETER"] = sys.executable
os.execv(home, [home] + sys.argv[1:])
'''
INSTALLED = 'os.path.join(find_spec("muster").submodule_search_locations[0], "_home", "bin", "muster")'


class Wheel:
    """One that is being written. Its list of files comes last, with their hashes."""

    def __init__(self, folder: Path, version: str, platforms: list[str]) -> None:
        self.name = f"muster-{version}-py3-none-{'.'.join(sorted(platforms))}.whl"
        self._info = f"muster-{version}.dist-info"
        self._data = f"muster-{version}.data"
        self._version = version
        self._platforms = platforms
        self._records = ""
        self._zip = zipfile.ZipFile(folder / self.name, "w", zipfile.ZIP_DEFLATED, compresslevel=6)

    def add(self, name: str, content: bytes, mode: int = PLAIN) -> None:
        entry = zipfile.ZipInfo(name)  # of 1980: the same files make the same wheel
        entry.external_attr = mode << 16
        entry.compress_type = zipfile.ZIP_DEFLATED
        self._zip.writestr(entry, content)
        digest = base64.urlsafe_b64encode(hashlib.sha256(content).digest()).rstrip(b"=").decode()
        self._records += f"{name},sha256={digest},{len(content)}\n"

    def add_folder(self, name: str, folder: Path) -> None:
        for file in sorted(folder.rglob("*")):
            entry = f"{name}{file.relative_to(folder).as_posix()}"
            if file.is_file() and entry != JDK_CLASS_ARCHIVE:
                self.add(entry, file.read_bytes(), EXECUTABLE if os.access(file, os.X_OK) else PLAIN)

    def add_command(self, home: str) -> None:
        self.add(f"{self._data}/scripts/muster", COMMAND.format(home=home).encode(), EXECUTABLE)

    def finish(self) -> str:
        for name, content in metadata(self._version, self._platforms).items():
            self.add(f"{self._info}/{name}", content)
        self._zip.writestr(f"{self._info}/RECORD", f"{self._records}{self._info}/RECORD,,\n")
        self._zip.close()
        return self.name


def metadata(version: str, platforms: list[str]) -> dict[str, bytes]:
    readme = (SOURCES / "README.md").read_text(encoding="utf-8")
    wheel = "Wheel-Version: 1.0\nGenerator: muster\nRoot-Is-Purelib: false\n"
    wheel += "".join(f"Tag: py3-none-{name}\n" for name in platforms)
    return {
        "METADATA": METADATA.format(version=version, readme=readme).encode(),
        "WHEEL": wheel.encode(),
        "LICENSE": (SOURCES / "LICENSE").read_bytes(),
    }


def git(*arguments: str) -> str:
    """Its output for the sources; empty without git or without a repository."""
    try:
        words = ["git", "-C", str(SOURCES), *arguments]
        return subprocess.run(words, capture_output=True, text=True, check=True).stdout.strip()
    except (OSError, subprocess.CalledProcessError):
        return ""


def python_version(maven: str, commit: str) -> str:
    """A snapshot is a development version, numbered by the time of its commit (UTC) so that pip orders them.

    Only sources that are no commit get a local label, which an index refuses.
    """
    if not maven.endswith("-SNAPSHOT"):
        return maven
    revision, _, changes = commit.partition("+")
    seconds = git("log", "-1", "--no-show-signature", "--format=%ct", revision, "--")
    number = time.strftime("%Y%m%d%H%M%S", time.gmtime(int(seconds))) if seconds else "0"
    local = "" if seconds and not changes else "+" + re.sub("[^a-z0-9]+", ".", commit.lower())
    return f"{maven[: -len('-SNAPSHOT')]}.dev{number}{local}"


def version_of_sources() -> str:
    found = re.search("^  <version>(.*)</version>", (SOURCES / "pom.xml").read_text(), re.MULTILINE)
    if found is None:
        raise SystemExit(f"muster: no version in {SOURCES / 'pom.xml'}")
    commit = git("describe", "--always", "--abbrev=12", "--exclude=*", "--dirty=+changes") or "unknown"
    return python_version(found.group(1), commit)


def this_machine() -> list[str]:
    return [f"linux_{platform.machine()}"]


def platforms_of(home: Path) -> list[str]:
    try:
        return manylinux_tags(home)
    except NotPortable as why:
        advice = "for a manylinux wheel, set MUSTER_JAVA_HOME to a JDK that brings its libraries, such as Temurin"
        print(f"muster: the wheel is for systems like this one, and an index refuses it: {why}; {advice}", file=sys.stderr)
        return this_machine()


def pack(home: Path, folder: Path) -> str:
    """The wheel of an installation, by its name in the folder."""
    maven, commit = (home / "build").read_text().split()
    wheel = Wheel(folder, python_version(maven, commit), platforms_of(home))
    wheel.add_folder("", home / "python")
    wheel.add_folder(HOME + "/", home)
    wheel.add_command(INSTALLED)
    name = wheel.finish()
    size = (folder / name).stat().st_size
    if size > INDEX_LIMIT_BYTES:
        print(f"muster: the wheel has {size / 2**20:.0f} MiB; PyPI's default limit is 100 MiB", file=sys.stderr)
    return name


def build_wheel(
    wheel_directory: str,
    config_settings: dict[str, Any] | None = None,
    metadata_directory: str | None = None,
) -> str:
    """Builds Muster first: that takes a JDK 25 and Maven, and says which of them is missing."""
    command = SOURCES / "muster"
    if not command.is_file():
        raise SystemExit(f"muster: the wheel is built from a whole clone, and there is no {command}")
    with tempfile.TemporaryDirectory() as work:
        home = Path(work) / "home"
        if subprocess.run([str(command), "package", "--folder", str(home)], check=False).returncode != 0:
            raise SystemExit(1)  # it has said why
        return pack(home, Path(wheel_directory))


def build_editable(
    wheel_directory: str,
    config_settings: dict[str, Any] | None = None,
    metadata_directory: str | None = None,
) -> str:
    """The checkout itself, package and command."""
    wheel = Wheel(Path(wheel_directory), version_of_sources(), this_machine())
    wheel.add("muster.pth", f"{SOURCES / 'python'}\n".encode())
    wheel.add_command(repr(str(SOURCES / "muster")))
    return wheel.finish()


def prepare_metadata_for_build_wheel(
    metadata_directory: str, config_settings: dict[str, Any] | None = None
) -> str:
    """What pip asks before it decides to build."""
    version = version_of_sources()
    folder = Path(metadata_directory) / f"muster-{version}.dist-info"
    folder.mkdir()
    for name, content in metadata(version, this_machine()).items():
        (folder / name).write_bytes(content)
    return folder.name


prepare_metadata_for_build_editable = prepare_metadata_for_build_wheel


def build_sdist(sdist_directory: str, config_settings: dict[str, Any] | None = None) -> str:
    raise SystemExit("muster: there is no archive of the Python sources alone; build a wheel")


def arguments() -> tuple[Path, Path]:
    if len(sys.argv) != 3:
        raise SystemExit(__doc__)
    return Path(sys.argv[1]), Path(sys.argv[2])


if __name__ == "__main__":
    print(pack(*arguments()))
