"""The tag and the version of the wheel."""

from __future__ import annotations

import platform
import re
import shutil
import subprocess
import sys
import tempfile
import unittest
from importlib import import_module
from pathlib import Path

sys.path.append(str(Path(__file__).resolve().parents[1] / "packaging"))
build = import_module("muster_build")
manylinux = import_module("muster_manylinux")


class TagTest(unittest.TestCase):
    def folder_with(self, *programs: str) -> Path:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        for program in programs:
            shutil.copy(program, folder.name)
        return Path(folder.name)

    def test_without_binaries_it_is_the_oldest_under_both_names(self) -> None:
        machine = platform.machine()
        self.assertEqual(manylinux.manylinux_tags(self.folder_with(__file__)), [f"manylinux_2_17_{machine}", f"manylinux2014_{machine}"])

    @unittest.skipUnless(shutil.which("readelf") and platform.libc_ver()[0] == "glibc", "no readelf, or no glibc")
    def test_it_names_the_newest_symbol_version_that_readelf_finds(self) -> None:
        versions = subprocess.check_output(["readelf", "-V", "/bin/true"], text=True)
        newest = max(17, 36 * ("GLIBC_ABI_DT_RELR" in versions), *map(int, re.findall(r"GLIBC_2\.(\d+)", versions)))
        self.assertEqual(manylinux.manylinux_tags(self.folder_with("/bin/true"))[0], f"manylinux_2_{newest}_{platform.machine()}")

    def test_a_library_of_the_system_rules_manylinux_out(self) -> None:
        ssl = getattr(import_module("_ssl"), "__file__", None)
        if ssl is None or b"libssl.so" not in Path(ssl).read_bytes():
            self.skipTest("this Python has OpenSSL built in")
        with self.assertRaisesRegex(manylinux.NotPortable, "needs the system's lib"):
            manylinux.manylinux_tags(self.folder_with(ssl))


class VersionTest(unittest.TestCase):
    def test_a_release_keeps_its_number(self) -> None:
        self.assertEqual(build.python_version("1.2.0", "unknown"), "1.2.0")

    @unittest.skipUnless(build.git("rev-parse", "HEAD"), "not a git repository")
    def test_only_a_snapshot_that_is_no_commit_has_a_local_label(self) -> None:
        head = build.git("rev-parse", "--short=12", "HEAD")
        self.assertRegex(build.python_version("1.2.0-SNAPSHOT", head), r"^1\.2\.0\.dev\d{14}$")
        self.assertRegex(build.python_version("1.2.0-SNAPSHOT", head + "+changes"), rf"^1\.2\.0\.dev\d{{14}}\+{head}\.changes$")
        self.assertEqual(build.python_version("1.2.0-SNAPSHOT", "unknown"), "1.2.0.dev0+unknown")


if __name__ == "__main__":
    unittest.main()
