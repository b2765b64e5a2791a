"""The one build that all parts use, and the command lines of the JVMs that run its tests."""

from __future__ import annotations

import os
import subprocess
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path
from xml.etree import ElementTree

from .parts import NEWEST, Job, Method

MAVEN_FLAGS = "-B -ntp -Dstyle.color=never"
WITHOUT_TESTS = f"./mvnw {MAVEN_FLAGS} -q -DskipTests package && scripts/archive.sh"


def _property(pom: Path, name: str) -> list[str]:
    return (ElementTree.parse(pom).findtext(f"{{*}}properties/{{*}}{name}") or "").split()


class Build:
    """jdk: the home of the JDK; cache: the folder of the installed libraries"""

    def __init__(self, home: Path, jdk: Path, cache: Path) -> None:
        self.home, self._jdk, self._cache = home, jdk, cache
        self._list = home / "target/tests.tsv"
        self._began = time.time()
        self._modules = [str(module.text) for module in ElementTree.parse(home / "pom.xml").findall("{*}modules/{*}module")]

    def _stamp(self, files: str) -> str:
        """`./muster` and Maven replace the jar when they build other sources in between."""
        jar = self.home / "cli/target/muster.jar"
        return f"{files} {jar.stat().st_mtime_ns if jar.exists() else None}"

    def is_of(self, files: str) -> bool:
        return self._list.exists() and self._list.read_text().partition("\n")[0] == self._stamp(files)

    def show_to_launcher(self) -> None:
        """Tests call `./muster`, which would otherwise build again, and delete the jars of the tests beside them."""
        (self.home / "cli/target/drill.aot").unlink(missing_ok=True)  # of the former jar
        for module in ("cli", "benchmarks"):
            mark = self.home / module / "target/muster.built"
            mark.touch()
            os.utime(mark, (self._began, self._began))  # so that the launcher sees an edit during the build

    def reports(self) -> list[Path]:
        """Where `ClassReports.java` writes under Maven."""
        return [self.home / module / "target/class-reports" for module in self._modules]

    def list_tests(self, files: str) -> None:
        """Asks JUnit for the tests of a finished build."""

        def of(module: str) -> list[str]:
            command = [
                *self._java(module, is_real_run=False),
                "-XX:TieredStopAtLevel=1",
                "dev.muster.suite.TestList",
                "target/test-classes",
            ]
            listed = subprocess.run(command, cwd=self.home / module, capture_output=True, text=True, check=False)
            if listed.returncode:
                raise RuntimeError(f"cannot list the tests of {module}: {listed.stderr}")
            return [f"{module}\t{line}" for line in listed.stdout.splitlines() if "\t[engine:" in line]

        with ThreadPoolExecutor(len(os.sched_getaffinity(0))) as pool:
            listed = pool.map(of, [module for module in self._modules if (self.home / module / "src/test/java").is_dir()])
            lines = [line for module in listed for line in module]
        self._list.parent.mkdir(exist_ok=True)
        self._list.write_text("\n".join([self._stamp(files), *lines]))

    def methods(self) -> list[Method]:
        return [Method.parse(*line.split("\t", 1)) for line in self._list.read_text().splitlines()[1:]]

    def server(self, job: Job) -> tuple[list[str], Path, dict[str, str]]:
        """The command, folder and environment of a `TestServer` for this job. They match Surefire's in the pom.xml files."""
        module = job.methods[0].module
        environment = {**os.environ, "JAVA_HOME": str(self._jdk), "AWS_EC2_METADATA_DISABLED": "true"}
        if (self.home / module / "target/fake-gpus").is_dir():
            environment["LD_LIBRARY_PATH"] = str(self.home / module / "target/fake-gpus")
        if job.is_real_run:
            environment["SUITE_RARE_COLLECTIONS"] = "1"  # see scripts/libraries/tests/rare_collections.pth
        if job.part == NEWEST:
            environment |= dict.fromkeys(("PYTHON_EXEC", "MUSTER_FRAMEWORKS_PYTHON"), str(self._cache / NEWEST / "bin/python"))
        return [*self._java(module, job.is_real_run), "dev.muster.suite.TestServer"], self.home / module, environment

    def _java(self, module: str, is_real_run: bool) -> list[str]:
        target, jar = self.home / module / "target", self.home / "cli/target/muster.jar"
        words = [str(self._jdk / "bin/java"), "-ea", "-Xmx1g", "-XX:+UseSerialGC", f"-Dmuster.home={self.home}"]
        words += _property(self.home / "pom.xml", "jvm.flags") + _property(self.home / module / "pom.xml", "test.jvm.flags")
        classes, tests = target / "classes", target / "test-classes"
        if is_real_run:  # its JVM only watches processes, which start from the jar and its class archive
            classes = jar if module == "cli" else classes
            words += ["-XX:TieredStopAtLevel=1", "-Dmuster.class.path=" + os.pathsep.join(map(str, dict.fromkeys((jar, classes, tests))))]
        listener = self.home / "scripts/suite/src/fixtures/resources"
        return [*words, "-cp", os.pathsep.join(map(str, (tests, classes, (target / "test.classpath").read_text(), listener)))]
