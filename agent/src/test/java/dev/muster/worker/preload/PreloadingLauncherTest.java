package dev.muster.worker.preload;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.ProcessStat;
import dev.muster.protocol.Exit;
import dev.muster.protocol.run.ParentFile;
import dev.muster.protocol.run.RunFiles;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.Priorities;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.CopyOnWriteArrayList;
import java.util.concurrent.locks.LockSupport;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Assumptions;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Real parents and ranks, by whatever Python 3 this machine has. */
@Timeout(120)
@Tag("slow")
class PreloadingLauncherTest {
  /**
   * The script prints whether it has loaded its library itself; {@code getpid} would prevent the
   * preload.
   */
  private static final String SCRIPT =
      "import os, sys, library\n"
          + "print(library.loaded_by == os.readlink('/proc/self'),"
          + " sys.argv[1:], os.environ['RANK'])\n";

  @TempDir Path folder;
  private final List<String> notes = new CopyOnWriteArrayList<>();
  private final List<WorkerLauncher> launchers = new ArrayList<>();
  private Path script;
  private List<String> program;
  private Path libraries;
  private int ranks;

  private static final class Heard implements WorkerLauncher.Listener {
    final CompletableFuture<Long> pid = new CompletableFuture<>();
    final CompletableFuture<Exit> exit = new CompletableFuture<>();
    final CompletableFuture<String> failure = new CompletableFuture<>();
    Path logs;

    @Override
    public void started(long started) {
      pid.complete(started);
    }

    @Override
    public void startFailed(String reason) {
      failure.complete(reason);
    }

    @Override
    public void ended(Exit ended, long noticedNs) {
      exit.complete(ended);
    }

    String printed() throws Exception {
      exit.get();
      return Files.readString(logs.resolve("stdout.log")).strip();
    }
  }

  @BeforeEach
  void write() throws IOException {
    Assumptions.assumeTrue(ProcessLauncher.findOnPath("python3") != null, "no Python");
    libraries = Files.createDirectory(folder.resolve("libraries"));
    Files.writeString(
        libraries.resolve("library.py"), "import os\nloaded_by = os.readlink('/proc/self')\n");
    script =
        Files.writeString(Files.createDirectory(folder.resolve("own")).resolve("t.py"), SCRIPT);
    program = List.of(script.toString());
  }

  @AfterEach
  void close() {
    launchers.forEach(WorkerLauncher::close);
  }

  private PreloadingLauncher launcher() {
    return launcher(PreloadingLauncher.LOADING_SECONDS_MIN);
  }

  private PreloadingLauncher launcher(double loadingSecondsMin) {
    return launcher(loadingSecondsMin, "cache");
  }

  private PreloadingLauncher launcher(double loadingSecondsMin, String cacheFolder) {
    var hook = Path.of("../python/muster/preload").toAbsolutePath().normalize();
    var places = new PreloadingLauncher.Places(hook, folder.resolve("s"), folder.resolve("n0"));
    var cache = Map.of("XDG_CACHE_HOME", folder.resolve(cacheFolder).toString());
    var processes = new ProcessLauncher(null);
    var launcher = new PreloadingLauncher(processes, places, cache, notes::add, loadingSecondsMin);
    launchers.add(launcher);
    return launcher;
  }

  private Heard start(WorkerLauncher by, String... arguments) {
    var command = new ArrayList<>(List.of("python3", "-u"));
    command.addAll(program);
    command.addAll(List.of(arguments));
    var variables = new HashMap<String, String>();
    variables.put("PYTHONPATH", libraries.toString());
    variables.put("RANK", "" + ranks);
    var heard = new Heard();
    heard.logs = folder.resolve("logs-" + ranks++);
    by.start(new LaunchSpec("w", command, variables, heard.logs, false, 0, true), heard);
    return heard;
  }

  @Test
  void givenAScript_whenItStartsAgain_thenItIsForked_alsoInTheNextRun() throws Exception {
    var first = launcher();
    assertThat(start(first, "0").printed()).isEqualTo("True ['0'] 0");
    var again = List.of(start(first, "1"), start(first, "23"));
    assertThat(again.get(0).printed()).isEqualTo("False ['1'] 1");
    assertThat(again.get(1).printed()).isEqualTo("False ['23'] 2");
    var parent = RunFiles.read(folder.resolve("n0.parent"), ParentFile.class).orElseThrow();
    ProcessHandle.of(parent.pid()).orElseThrow().destroyForcibly();
    assertThat(start(first, "3").printed()).endsWith("['3'] 3"); // perhaps before that is noticed
    first.close();
    assertThat(start(launcher(), "4").printed()).isEqualTo("False ['4'] 4");
    assertThat(notes).isEmpty();
  }

  @Test
  void givenAnEarlierRun_whenRanksAreExpected_thenTheirParentIsReadyBeforeThem() throws Exception {
    var first = launcher();
    start(first).printed();
    first.close();
    var next = launcher();
    var command = List.of("python3", "-u", script.toString());
    var variables = Map.of("PYTHONPATH", libraries.toString(), "RANK", "0");
    next.expect(
        new LaunchSpec("w", command, variables, folder.resolve("none"), false, 0, true), "");
    var shown = folder.resolve("n0.parent");
    while (!Files.exists(shown)) {
      LockSupport.parkNanos(10_000_000); // until the time limit of the test
      assertThat(Thread.interrupted()).isFalse();
    }
    var parent = RunFiles.read(shown, ParentFile.class).orElseThrow();
    assertThat(start(next).printed()).isEqualTo("False [] 1");
    assertThat(RunFiles.read(shown, ParentFile.class)).contains(parent);
  }

  @Test
  void givenTheImportsOfAnotherNode_whenItsFirstRankStartsHere_thenItIsForked() throws Exception {
    var other = launcher();
    start(other).printed();
    start(other).printed();
    other.close();
    var own = launcher(PreloadingLauncher.LOADING_SECONDS_MIN, "another-cache");
    var command = List.of("python3", "-u", script.toString());
    var variables = Map.of("PYTHONPATH", libraries.toString(), "RANK", "0");
    var like = new LaunchSpec("w", command, variables, folder.resolve("none"), false, 0, true);
    own.expect(like, other.imports());
    assertThat(start(own).printed()).isEqualTo("False [] 2");
  }

  @Test
  void givenAForkedRank_whenItEnds_thenItsCodeOrSignalIsKnown_andItLedAGroup() throws Exception {
    Files.writeString(
        script,
        SCRIPT + "import time\ncode = int(sys.argv[1])\nif code: sys.exit(code)\ntime.sleep(99)\n");
    var launcher = launcher();
    assertThat(start(launcher, "3").exit.get()).isEqualTo(Exit.code(3));
    var forked = start(launcher, "4");
    assertThat(forked.printed()).startsWith("False");
    assertThat(forked.exit.get()).isEqualTo(Exit.code(4));
    var killed = start(launcher, "0");
    launcher.kill(killed.pid.get());
    assertThat(killed.exit.get()).hasToString("SIGKILL");
    var asked = start(launcher, "0");
    long pid = asked.pid.get();
    assertThat(ProcessStat.of(pid).orElseThrow().group()).isEqualTo(pid);
    assertThat(ProcessStat.of(pid).orElseThrow().parent()).isEqualTo(ProcessHandle.current().pid());
    launcher.ask(pid, WorkerLauncher.SIGTERM);
    assertThat(asked.exit.get()).hasToString("SIGTERM");
  }

  @Test
  void givenModulesThatCannotBeShared_whenStartedAgain_thenEachRankImportsThemItself()
      throws Exception {
    Files.writeString(
        libraries.resolve("library.py"),
        "import os\nloaded_by = os.readlink('/proc/self')\nrank = os.environ['RANK']\n");
    Files.writeString(script, SCRIPT + "import colorsys\nprint(library.rank)\n");
    var launcher = launcher();
    for (int i = 0; i < 3; i++) {
      assertThat(start(launcher).printed()).isEqualTo("True [] %d\n%d".formatted(i, i));
    }
    assertThat(notes).containsExactly("each rank imports library by itself: it reads RANK");
  }

  @Test
  void givenSetupBeforeImports_whenForked_thenLibrariesSeeIt_andTheReasonIsNotedInEachRun()
      throws Exception {
    Files.writeString(libraries.resolve("hub.py"), "import os\nhome = os.getenv('HUB')\n");
    Files.writeString(libraries.resolve("late.py"), "import os\nfolder = os.getcwd()\n");
    Files.writeString(
        script,
        """
        import os
        os.environ['HUB'] = 'disk'
        import hub, library
        os.chdir('/')
        import late
        print(library.loaded_by == os.readlink('/proc/self'), hub.home, late.folder)
        """);
    var first = launcher();
    assertThat(start(first).printed()).isEqualTo("True disk /");
    assertThat(start(first).printed()).isEqualTo("False disk /");
    assertThat(start(first).printed()).isEqualTo("False disk /");
    first.close();
    assertThat(start(launcher()).printed()).isEqualTo("False disk /");
    var note = "each rank imports late by itself: t.py:4 runs before the import";
    assertThat(notes).containsExactly(note, note);
  }

  @Test
  void givenAnEdit_whenStartedAgain_thenTheNewTextRuns_andChangedLibrariesAreLoadedAnew()
      throws Exception {
    var launcher = launcher();
    start(launcher).printed();
    assertThat(start(launcher).printed()).startsWith("False");
    Files.writeString(script, SCRIPT + "print('more')\n");
    assertThat(start(launcher).printed()).startsWith("False").endsWith("more");
    Files.writeString(libraries.resolve("library.py"), "loaded_by = 'new'\n");
    Files.writeString(script, SCRIPT + "print(library.loaded_by)\n");
    assertThat(start(launcher).printed()).endsWith("new");
    Files.writeString(script, "import os, sys\nprint('library' in sys.modules)\n");
    assertThat(start(launcher).printed()).isEqualTo("False");
  }

  @Test
  void givenAParentThatFails_whenRanksWaitForIt_thenEachRunsOnce() throws Exception {
    Files.writeString(script, SCRIPT + "print('once')\n");
    var launcher = launcher();
    start(launcher).printed();
    // The library kills the process at its second import, which is in the parent.
    Files.writeString(
        libraries.resolve("library.py"),
        "import os\n"
            + "loaded_by = os.readlink('/proc/self')\n"
            + "if 'RANK' not in os.environ: os.kill(os.getpid(), 9)\n");
    for (int i = 1; i < 5; i++) {
      assertThat(start(launcher).printed()).isEqualTo("True [] %d\nonce".formatted(i));
    }
    assertThat(notes).singleElement().asString().contains("without a parent", "SIGKILL");
  }

  @Test
  void givenABusyHost_whenTheParentWaitsLongForACore_thenItIsKept() throws Exception {
    var onOneCore = "import os, time\nos.sched_setaffinity(0, [min(os.sched_getaffinity(0))])\n";
    var launcher = launcher(4);
    start(launcher).printed();
    var loop = onOneCore + "os.setsid(); print(flush=True)\nwhile time.process_time() < 9: pass\n";
    var loops = new ArrayList<Process>();
    try {
      for (int i = 0; i < 7; i++) {
        loops.add(new ProcessBuilder("python3", "-c", loop).start());
        loops.getLast().getInputStream().read();
      }
      Files.writeString(
          libraries.resolve("library.py"),
          onOneCore
              + "loaded_by = os.readlink('/proc/self')\n"
              + "while time.process_time() < 1: pass\n");
      assertThat(start(launcher).printed()).isEqualTo("False [] 1");
    } finally {
      loops.forEach(Process::destroyForcibly);
    }
  }

  @Test
  void givenAParentThatHangs_whenItsTimeIsOver_thenTheRankStartsWithoutIt() throws Exception {
    var library =
        """
        import os, time
        loaded_by = os.readlink('/proc/self')
        if os.path.exists('HANGS'): os.remove('HANGS'); time.sleep(999)
        """;
    var hangs = folder.resolve("hangs");
    Files.writeString(libraries.resolve("library.py"), library.replace("HANGS", "" + hangs));
    var launcher = launcher(2);
    start(launcher).printed();
    Files.createFile(hangs);
    assertThat(start(launcher).printed()).isEqualTo("True [] 1");
  }

  @Test
  void givenAParentThatCannotShareAModule_whenItGoesOnImporting_thenNoRankWaitsForIt()
      throws Exception {
    Files.writeString(
        libraries.resolve("library.py"),
        """
        import os, time
        loaded_by = os.readlink('/proc/self')
        if 'RANK' not in os.environ: time.sleep(999)
        """);
    var launcher = launcher();
    start(launcher).printed();
    assertThat(start(launcher).printed()).isEqualTo("True [] 1");
    assertThat(start(launcher).printed()).isEqualTo("True [] 2");
    // If the ranks had waited until their timeout, a third timeout would have turned preload off.
    assertThat(start(launcher).printed()).isEqualTo("True [] 3");
    launcher.close();
    assertThat(notes).isEmpty();
  }

  @Test
  void givenAnImportAfterTheParentIsReady_whenStartedAgain_thenThatParentHasItToo()
      throws Exception {
    // PEFT counts as a framework, whose late parts are preloaded.
    var loads = folder.resolve("loads");
    var peft = Files.createDirectory(libraries.resolve("peft"));
    Files.writeString(peft.resolve("__init__.py"), "");
    Files.writeString(
        peft.resolve("late.py"),
        "import os\nloaded_by = os.readlink('/proc/self')\n"
            + "with open('%s', 'a') as file: print(loaded_by, file=file)\n".formatted(loads));
    Files.writeString(
        script,
        """
        import json, os, time, peft
        while not os.path.exists('%s'): time.sleep(0.01)
        parent = str(json.load(open('%<s'))['pid'])
        if os.environ['RANK']: import peft.late
        while parent not in open('%s').read().split(): time.sleep(0.01)
        print(peft.late.loaded_by == parent)
        """
            .formatted(folder.resolve("n0.parent"), loads));
    var launcher = launcher();
    assertThat(start(launcher).printed()).isEqualTo("False");
    assertThat(start(launcher).printed()).isEqualTo("True");
  }

  @Test
  void givenALibraryThatOnlyPrints_whenAFrameworkImportsItToo_thenThatIsPreloaded()
      throws Exception {
    Files.writeString(libraries.resolve("noisy.py"), "print(end='')\n");
    Files.writeString(libraries.resolve("peft.py"), "import noisy\nfrom library import *\n");
    Files.writeString(
        script,
        "import os\nprint(end='')\nimport noisy, peft\n"
            + "print(peft.loaded_by == os.readlink('/proc/self'))\n");
    var launcher = launcher();
    start(launcher).printed();
    start(launcher).printed();
    while (!Files.exists(folder.resolve("n0.parent"))) {
      LockSupport.parkNanos(10_000_000); // until the time limit of the test
      assertThat(Thread.interrupted()).isFalse();
    }
    assertThat(start(launcher).printed()).isEqualTo("False");
    assertThat(notes)
        .containsExactly("each rank imports noisy by itself: it prints at import, after t.py:2");
  }

  @Test
  void givenMustersLauncher_whenItsFirstProcessIsASpare_thenTheImportsOfTheOthersArePreloaded()
      throws Exception {
    var done = folder.resolve("done");
    Files.writeString(
        Files.createDirectory(libraries.resolve("muster")).resolve("_launch.py"),
        """
        import os, runpy, sys, time
        if os.environ['RANK'] != '0': runpy.run_path(sys.argv[1])
        while os.environ['RANK'] == '0' and not os.path.exists('%s'): time.sleep(0.01)
        """
            .formatted(done));
    Files.createFile(libraries.resolve("muster").resolve("__init__.py"));
    program = List.of("-m", "muster._launch", script.toString());
    var launcher = launcher();
    var spare = start(launcher);
    assertThat(start(launcher).printed()).startsWith("True");
    Files.createFile(done);
    spare.exit.get();
    assertThat(start(launcher).printed()).startsWith("False");
  }

  @Test
  void givenAFirstStep_whenASpareStarts_thenItIsForked_andItsParentYieldsUntilARecovery()
      throws Exception {
    var parentPid = folder.resolve("parent-pid");
    var go = folder.resolve("go");
    Files.writeString(
        libraries.resolve("library.py"),
        """
        import os, time
        loaded_by = os.readlink('/proc/self')
        if os.path.exists('%s'):
            os.symlink(loaded_by, '%s')
            while not os.path.exists('%s'): time.sleep(0.01)
        """
            .formatted(folder.resolve("stepped"), parentPid, go));
    Files.writeString(
        script,
        SCRIPT
            + "open('%s', 'w').close()\n".formatted(folder.resolve("stepped"))
            + "if os.environ['RANK'] == '0': library.time.sleep(999)\n");
    var launcher = launcher();
    launcher.training(false);
    start(launcher);
    Priorities.await(() -> Files.exists(folder.resolve("stepped")));
    launcher.training(true);
    final var spare = start(launcher);
    Priorities.await(() -> Files.isSymbolicLink(parentPid));
    long parent = Long.parseLong(Files.readSymbolicLink(parentPid).toString());
    Priorities.await(() -> Priorities.isLow(parent));
    launcher.training(false);
    Priorities.await(() -> !Priorities.isLow(parent));
    Files.createFile(go);
    assertThat(spare.printed()).isEqualTo("False [] 1");
  }

  @Test
  void givenACommandThatIsNoScript_whenStarted_thenItIsStartedAsItStands() throws Exception {
    var heard = new Heard();
    heard.logs = folder.resolve("logs-shell");
    launcher()
        .start(
            new LaunchSpec(
                "w", List.of("sh", "-c", "echo hi"), Map.of(), heard.logs, false, 0, true),
            heard);
    assertThat(heard.printed()).isEqualTo("hi");
  }
}
