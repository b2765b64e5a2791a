"""A parent of ranks, and whether a forked rank can be told from a rank in a newly started Python."""

from __future__ import annotations

import ctypes
import json
import os
import socket
import subprocess
import sys
import tempfile
import textwrap
import unittest
from pathlib import Path

FOLDER = Path(__file__).parents[1] / "muster" / "preload"
SUBREAPER = 36
MARK = "{:019d}"
PATIENCE = 400  # seconds; a parent imports concurrently with other tests

# `sys.audit` checks its arguments only if there is a hook, up to Python 3.13.
AUDITED = """
import sys
try:
    sys.audit(0)
    print(False)
except TypeError:
    print(sys.version_info < (3, 14))
"""

LOOK = """
import json, os, sys, traceback
import colorsys
told = {
    "argv": sys.argv, "path": sys.path, "name": __name__, "file": __file__, "flags": str(sys.flags),
    "spec": __spec__ and __spec__.name, "package": __package__, "stack": len(traceback.extract_stack()),
    "hooks": [str(type(hook)) for hook in sys.meta_path], "environ": str(type(os.environ._data)),
    "ours": [name for name in sys.modules if name.startswith("muster")], "files": sorted(os.listdir("/proc/self/fd")),
    "threads": len(os.listdir("/proc/self/task")), "variables": {**os.environ}, "leads": os.getsid(0) == os.getpid(),
    "custom": getattr(sys.modules.get("sitecustomize"), "__file__", None), "tty": sys.stdout.isatty(),
    "modules": sorted(set(sys.modules) - ({"atexit"} if sys.version_info < (3, 10) else set())),
}
for name in ("MUSTER_LAUNCH", "SHLVL", "_"):
    told["variables"].pop(name, None)
print(json.dumps(told, sort_keys=True))
"""


class Agent:
    """Stands in for the agent that owns the ranks."""

    def __init__(self, folder: Path, own: Path) -> None:
        ctypes.CDLL(None).prctl(SUBREAPER, 1, 0, 0, 0)
        self.folder, self.own = folder, own
        self.socket = socket.socket(socket.AF_UNIX)
        self.socket.bind(str(folder / "socket"))
        self.socket.listen()
        self.socket.settimeout(PATIENCE)
        self.ranks = 0
        self.changes: list[str] = []

    def environment(self, role: str, **variables: str) -> dict[str, str]:
        path = os.pathsep.join([str(FOLDER), *filter(None, [os.environ.get("PYTHONPATH")])])
        return {**os.environ, "PYTHONPATH": path, "MUSTER_PRELOAD": role, "MUSTER_LAUNCH": MARK.format(0), **variables}

    def parent(self, command: list[str], names: str, excluded: str = "", **variables: str) -> list[str]:
        environment = self.environment(f"parent:{self.folder / 'socket'}", MUSTER_ROOM=" " * 999, **variables)
        with open(self.folder / "printed", "wb") as out, open(self.folder / "warned", "wb") as err:
            self.process = subprocess.Popen(command, env=environment, stdin=subprocess.DEVNULL, stdout=out, stderr=err)
        self.link = self.accept()
        self.hear(self.link)
        program = f"-m {command[3]}" if command[2] == "-m" else command[2]
        self.say(self.link, str(self.own), "", "RANK LOCAL_RANK", excluded, names, program, "\n".join(self.changes))
        return self.hear(self.link)

    def accept(self) -> socket.socket:
        link = self.socket.accept()[0]
        link.settimeout(PATIENCE)
        return link

    @staticmethod
    def say(link: socket.socket, *texts: str) -> None:
        body = "\0".join(texts).encode()
        link.sendall(len(body).to_bytes(4, "big") + body)

    @staticmethod
    def hear(link: socket.socket) -> list[str]:
        head = link.recv(4, socket.MSG_WAITALL)
        return link.recv(int.from_bytes(head, "big"), socket.MSG_WAITALL).decode().split("\0") if head else []

    def rank(self, arguments: tuple[str, ...] = (), **variables: str) -> tuple[int, str, str]:
        """Exit status and output of a forked rank."""
        self.ranks += 1
        files = [str(self.folder / f"{name}-{self.ranks}") for name in ("out", "err")]
        words = [f"{name}={value}" for name, value in variables.items()]
        self.say(self.link, MARK.format(self.ranks), "look", str(os.getpid()), "", *files, str(len(arguments)), *arguments, *words)
        born = self.accept()
        _, mark, pid = self.hear(born)
        environ = Path("/proc", pid, "environ").read_bytes().split(b"\0")
        assert f"MUSTER_LAUNCH={mark}".encode() in environ, environ
        assert all(word.encode() in environ for word in words), environ
        self.say(born, "go")
        born.close()
        ended = os.waitpid(int(pid), 0)[1]
        status = -os.WTERMSIG(ended) if os.WIFSIGNALED(ended) else os.WEXITSTATUS(ended)
        return status, Path(files[0]).read_text(), Path(files[1]).read_text()

    def end(self) -> None:
        self.link.close()
        self.process.wait(60)


class ParentTest(unittest.TestCase):
    def setUp(self) -> None:
        folder = tempfile.TemporaryDirectory()
        self.addCleanup(folder.cleanup)
        self.folder = Path(folder.name)
        self.own = self.folder / "own"
        self.libraries = self.folder / "libraries"
        self.own.mkdir()
        self.libraries.mkdir()
        self.agent = Agent(self.folder, self.own)
        self.addCleanup(self.agent.socket.close)

    def write(self, file: Path, text: str) -> Path:
        file.parent.mkdir(exist_ok=True)
        file.write_text(textwrap.dedent(text))
        return file

    def parent(self, script: str, names: str, excluded: str = "") -> list[str]:
        command = [sys.executable, "-u", str(self.write(self.own / "train.py", script))]
        answer = self.agent.parent(command, names, excluded, PYTHONPATH=f"{FOLDER}:{self.libraries}")
        self.addCleanup(self.agent.end)
        return answer

    def test_a_rank_sees_what_a_started_one_sees(self) -> None:
        self.write(self.own / "pkg" / "__init__.py", "")
        self.write(self.own / "pkg" / "look.py", LOOK)
        script = self.write(self.own / "look.py", LOOK)
        for how in ([str(script)], ["-m", "pkg.look"]):
            command = [sys.executable, "-u", *how, "a b"]
            started = subprocess.run(
                command, env={**os.environ, "RANK": "1"}, cwd=self.own, capture_output=True, text=True, start_new_session=True, check=True
            )
            before = os.getcwd()
            os.chdir(self.own)
            self.assertEqual(self.agent.parent(command, "colorsys json")[0], "ready")
            os.chdir(before)
            status, out, err = self.agent.rank(RANK="1")
            self.assertEqual((status, err), (0, ""))
            forked, usual = json.loads(out), json.loads(started.stdout)
            self.assertEqual(forked.pop("modules"), usual.pop("modules"))
            self.assertEqual(forked, usual)
            status, out, _ = self.agent.rank(("c", "d"), RANK="1")
            self.assertEqual(json.loads(out)["argv"][1:], ["c", "d"])
            self.agent.end()

    def test_ends_are_those_of_python(self) -> None:
        script = """
            import atexit, faulthandler, os, random, sys
            import printing
            faulthandler.enable()
            atexit.register(print, "at exit")
            print(random.random(), os.environ["SET"], os.getpid())
            how = os.environ["RANK"]
            if how == "0": sys.exit("text")
            if how == "1": raise ValueError("x")
            if how == "2": faulthandler._sigsegv()
        """
        self.write(self.libraries / "printing.py", "import os, sys\nprint('printed')\nos.environ['SET'] = 'by import'")
        self.assertEqual(self.parent(script, "printing random")[0], "ready")
        ends = [self.agent.rank(RANK=str(rank), SET="by agent") for rank in range(4)]
        self.assertEqual([status for status, _, _ in ends], [1, 1, -11, 0])
        self.assertEqual(ends[0][2], "text\n")
        self.assertIn('train.py", line 9, in <module>', ends[1][2])
        self.assertNotIn("sitecustomize", ends[1][2])
        self.assertIn("Fatal Python error: Segmentation fault", ends[2][2])
        self.assertEqual([out.splitlines()[0] for _, out, _ in ends], ["printed"] * 4)
        self.assertIn("by import", ends[3][1])
        self.assertIn("at exit", ends[3][1])
        self.assertEqual(len({out.splitlines()[1].split()[0] for _, out, _ in ends}), 4)

    def test_what_cannot_be_shared_is_named_and_left_out(self) -> None:
        self.write(self.libraries / "reader.py", "import os\nRANK = os.environ.get('RANK')")
        self.write(self.libraries / "above.py", "import reader")
        self.write(self.libraries / "threaded.py", "import threading, time\nthreading.Thread(target=time.sleep, args=(99,), daemon=True).start()")
        self.write(self.libraries / "opened.py", "file = open(__file__)")
        self.write(self.libraries / "mine.py", "where = 'libraries'")
        self.write(self.libraries / "uses.py", "import mine")
        self.write(self.own / "mine.py", "where = 'own'")
        names = "colorsys above reader threaded opened uses mine"
        script = "import above, threaded, opened, uses, threading\nprint(above.reader.RANK, uses.mine.where, threading.active_count())"
        kind, *unsafe = self.parent(script, names)
        self.assertEqual(kind, "unsafe")
        reasons = dict(line.split(" ", 1) for line in unsafe)
        self.assertEqual(sorted(reasons), ["above", "opened", "reader", "threaded", "uses"])
        self.assertEqual(reasons["reader"], "reads RANK")
        self.assertEqual(reasons["threaded"], "starts a thread")
        self.assertEqual(reasons["uses"], "imports mine, which is no installed module")
        self.agent.end()
        self.assertEqual(self.parent(script, names, " ".join(reasons))[0], "ready")
        self.assertEqual(self.agent.rank(RANK="7")[1], "7 own 2\n")

    def test_a_module_that_starts_the_cuda_driver_is_not_preloaded(self) -> None:
        source = "int up; int cuInit() { up = 1; return 0; } int cuDeviceTotalMem_v2() { return up ? 0 : 3; }"
        driver = self.libraries / "driver.so"
        subprocess.run(["gcc", "-shared", "-fPIC", "-Wl,-soname,libcuda.so.1", "-o", driver, "-xc", "-"], input=source.encode(), check=True)
        self.write(self.libraries / "loads.py", f"import ctypes\ndriver = ctypes.CDLL({str(driver)!r})")
        self.write(self.libraries / "starts.py", "import loads\nloads.driver.cuInit(0)")
        told = self.parent("import loads, starts, colorsys", "loads starts colorsys")
        self.assertEqual(told, ["unsafe", "starts starts the CUDA driver"])

    def test_a_library_that_leaves_nvml_open_is_preloaded_unless_it_keeps_a_handle(self) -> None:
        device = self.write(self.folder / "nvidiactl", "")
        source = f"""int open(const char *, int), close(int), users, file;
            int nvmlInit_v2() {{ if (!users++) file = open("{device}", 0); return 0; }}
            int nvmlShutdown() {{ if (!users) return 1; if (!--users) close(file); return 0; }}
            int count() {{ return users; }}"""
        nvml = self.libraries / "nvml.so"
        flags = ["-shared", "-fPIC", "-Wl,-soname,libnvidia-ml.so.1"]
        subprocess.run(["gcc", *flags, "-o", nvml, "-xc", "-"], input=source.encode(), check=True)
        binding = f"import ctypes\nlibrary = ctypes.CDLL({str(nvml)!r})\nc_nvmlDevice_t = ctypes.POINTER(ctypes.c_int)"
        self.write(self.libraries / "pynvml.py", binding)
        self.write(self.libraries / "opens.py", "import pynvml\npynvml.library.nvmlInit_v2()")
        self.write(self.libraries / "asks.py", "import pynvml\nusers = pynvml.library.count()")
        self.write(self.libraries / "keeps.py", "import pynvml\nhandle = pynvml.c_nvmlDevice_t()\npynvml.library.nvmlInit_v2()")
        script = "import pynvml, opens, asks\nprint(asks.users, pynvml.library.count())"
        self.assertEqual(self.parent(script, "pynvml opens asks")[0], "ready")
        held = [os.readlink(file) for file in Path(f"/proc/{self.agent.process.pid}/fd").iterdir()]
        self.assertNotIn(str(device), held)
        self.assertEqual(self.agent.rank()[1], "1 1\n")
        self.agent.end()
        self.assertEqual(self.parent("import pynvml, keeps", "pynvml keeps"), ["unsafe", f"keeps opens {device}"])

    def test_a_native_library_sees_that_python_has_started(self) -> None:
        self.write(self.libraries / "native.py", "import ctypes\nstarted = ctypes.pythonapi.Py_IsInitialized()")
        self.assertEqual(self.parent("import native\nprint(native.started)", "native")[0], "ready")
        self.assertEqual(self.agent.rank()[1], "1\n")

    def test_a_parent_says_which_file_is_out_of_date(self) -> None:
        library = self.write(self.libraries / "library.py", "version = 1")
        self.assertEqual(self.parent("import library\nprint(library.version)", "library csv")[0], "ready")
        self.assertEqual(self.agent.rank()[1], "1\n")
        self.write(self.own / "new.py", "")
        self.assertEqual(self.agent.rank()[1], "1\n")
        self.write(library, "version = 2.0")
        self.agent.say(self.agent.link, MARK.format(9), "look", "1", "", "", "", "0")
        self.assertEqual(self.agent.hear(self.agent.link), ["outdated", str(library)])
        self.write(library, "version = 1")

    def test_a_parent_ends_with_its_agent(self) -> None:
        self.assertEqual(self.parent("print('runs')", "csv")[0], "ready")
        self.agent.link.shutdown(socket.SHUT_RDWR)
        self.assertEqual(self.agent.process.wait(60), 0)
        self.assertEqual((self.folder / "printed").read_text(), "")

    def test_learning_shows_in_nothing_but_its_file(self) -> None:
        learnt = self.write(self.folder / "learnt", "")
        script = self.write(self.own / "look.py", LOOK + "import helper")
        self.write(self.own / "helper.py", "import csv, missing")
        plain = {**os.environ, "RANK": "0"}
        ends = [
            subprocess.run([sys.executable, str(script)], env=environment, capture_output=True, text=True, check=False)
            for environment in (plain, self.agent.environment(f"learn:{learnt}", RANK="0"))
        ]
        self.assertEqual(json.loads(ends[0].stdout), json.loads(ends[1].stdout))
        self.assertEqual(ends[0].stderr, ends[1].stderr)
        lines = learnt.read_text().splitlines()
        self.assertLess(lines.index("import colorsys"), lines.index("import csv"))
        own = [line.split(" ", 2)[2] for line in lines if line.startswith("own ")]
        self.assertEqual(own, [str(script), str(self.own / "helper.py")])

    def test_a_launched_script_outside_the_working_folder_sets_its_own_variables(self) -> None:
        learnt = self.write(self.folder / "learnt", "")
        script = self.write(self.own / "train.py", "import os\nos.environ['FIRST'] = '1'\nimport helper")
        self.write(self.own / "helper.py", "import os\nos.environ['SECOND'] = '1'")
        launcher = self.folder / "elsewhere" / "launcher.py"
        launcher.parent.mkdir()
        self.write(launcher, "import sys\nfrom muster._launch.program import Program\nProgram(sys.argv[1:]).run()")
        environment = self.agent.environment(f"learn:{learnt}", RANK="0")
        environment["PYTHONPATH"] += os.pathsep + str(Path(FOLDER).parents[1])
        subprocess.run([sys.executable, "-m", "launcher", str(script)], env=environment, cwd=launcher.parent, check=True)
        writers = {words[2]: words[1] for words in map(str.split, learnt.read_text().splitlines()) if words[0] == "variable"}
        self.assertEqual(("own", "own"), (writers["FIRST"], writers["SECOND"]))

    def test_learning_runs_no_code_in_a_step(self) -> None:
        learnt = self.write(self.folder / "learnt", "")
        script = self.write(self.own / "step.py", AUDITED)
        environment = self.agent.environment(f"learn:{learnt}", RANK="0")
        self.assertEqual(subprocess.check_output([sys.executable, str(script)], env=environment, text=True), "False\n")
        self.assertIn(str(script), learnt.read_text())


if __name__ == "__main__":
    unittest.main()
