package dev.muster.worker.preload;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.WorkerId;
import dev.muster.worker.process.LaunchSpec;
import dev.muster.worker.process.ProcessLauncher;
import dev.muster.worker.process.WorkerLauncher;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.locks.LockSupport;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Real spares, of a script whose library is slow and cannot be shared. */
@Timeout(120)
@Tag("slow")
class RankSparesTest {
  /**
   * The library reads the rank, and records whether it was imported before the file {@code restart}
   * existed.
   */
  private static final String LIBRARY =
      """
      import os, time
      rank, early = os.environ['RANK'], not os.path.exists(os.environ['FOLDER'] + '/restart')
      began = time.process_time()
      while time.process_time() < began + 0.6: pass
      print('imported')
      """;

  private static final String END =
      """
      print(library.early, library.rank, os.environ['MASTER_PORT'], value)
      if os.environ['MASTER_PORT'] == '1': time.sleep(1000)
      """;

  @TempDir Path folder;
  private final SparesNode node = new SparesNode();
  private final Map<String, String> variables = new HashMap<>();
  private PreloadingLauncher launcher;
  private Spares spares;
  private Path library;
  private List<String> program;
  private Set<Long> yielding; // while the first ranks ran
  private int starts;

  private final class Rank implements WorkerLauncher.Listener {
    final WorkerId id = WorkerId.parse("n0/" + starts++);
    final CompletableFuture<Long> pid = new CompletableFuture<>();
    final CompletableFuture<Exit> exit = new CompletableFuture<>();
    Path logs;

    @Override
    public void started(long started) {
      pid.complete(started);
    }

    @Override
    public void startFailed(String reason) {
      exit.completeExceptionally(new AssertionError(reason));
    }

    @Override
    public void ended(Exit ended, long noticedNs) {
      spares.ended(id);
      exit.complete(ended);
    }

    List<String> printed() throws Exception {
      assertThat(exit.get().success()).as(Files.readString(logs.resolve("stderr.log"))).isTrue();
      return Files.readAllLines(logs.resolve("stdout.log"));
    }
  }

  @BeforeEach
  void begin() throws IOException {
    var libraries = Files.createDirectory(folder.resolve("site-packages"));
    library = Files.writeString(libraries.resolve("library.py"), LIBRARY);
    Files.createDirectory(folder.resolve("own"));
    program = List.of(folder.resolve("own/t.py").toString());
    variables.putAll(Map.of("PYTHONPATH", "" + libraries, "FOLDER", "" + folder));
    variables.putAll(Map.of("WORLD_SIZE", "2", "MUSTER_PLAIN", "token"));
    var hook = Path.of("../python/muster/preload").toAbsolutePath().normalize();
    launcher =
        new PreloadingLauncher(
            new ProcessLauncher(null),
            new PreloadingLauncher.Places(hook, folder.resolve("s"), folder.resolve("n0")),
            Map.of("XDG_CACHE_HOME", folder.resolve("cache").toString()),
            node::note);
    node.launcher = launcher;
    spares = new Spares(node, folder.resolve("n0.preload"), 100);
  }

  @AfterEach
  void close() {
    spares.close();
    launcher.close();
  }

  private Rank start(int number, int port) {
    var own = new HashMap<>(variables);
    own.putAll(Map.of("RANK", "" + number, "LOCAL_RANK", "" + number, "MASTER_PORT", "" + port));
    var rank = new Rank();
    rank.logs = folder.resolve("logs-" + rank.id.number());
    var command = Stream.concat(Stream.of("python3", "-u"), program.stream()).toList();
    spares.start(rank.id, new LaunchSpec("w", command, own, rank.logs, false, 0, true), rank);
    return rank;
  }

  /** Returns the first line about spares, after which the ranks have been killed. */
  private String firstStart(String middle, int ranks) throws Exception {
    var script = "import os, pathlib, sys, time\nimport library\n" + middle + "\n" + END;
    Files.writeString(folder.resolve("own/t.py"), script);
    var first = IntStream.range(0, ranks).mapToObj(n -> start(n, 1)).toList();
    final String line = note();
    yielding = Set.copyOf(node.low);
    for (var rank : first) {
      launcher.kill(rank.pid.get());
      rank.exit.get();
    }
    Files.writeString(folder.resolve("restart"), "new");
    return line;
  }

  private String note() throws InterruptedException {
    String line = node.notes.take();
    return line.contains("spares") ? line : note();
  }

  @Test
  void givenSlowImports_whenRanksRestart_thenEachHasImportedInAdvance() throws Exception {
    assertThat(firstStart("value = 0", 2)).matches("spares have done .* \\(library \\d\\.\\d s.*");
    var again = List.of(start(0, 2), start(1, 2));
    assertThat(again.get(0).printed()).containsExactly("imported", "True 0 2 0");
    assertThat(again.get(1).printed()).containsExactly("imported", "True 1 2 0");
    assertThat(yielding).containsOnly(again.get(0).pid.get(), again.get(1).pid.get());
    assertThat(node.low).isEmpty();
    assertThat(Files.readAllLines(folder.resolve("n0.preload/costs.txt")))
        .anyMatch(line -> line.matches("library: \\d\\.\\d+ s"))
        .endsWith("later imports are not counted, because it uses MASTER_PORT");
  }

  @ParameterizedTest
  @CsvSource(
      delimiter = '|',
      quoteCharacter = '"',
      textBlock =
          """
          value = os.path.exists(os.environ['FOLDER'] + '/restart') | True
          value = pathlib.Path(os.environ['FOLDER'], 'restart').is_file();import json | True
          import glob;value = len(glob.glob(os.environ['FOLDER'] + '/rest*')) | 1
          value = os.system('test -e $FOLDER/restart') | 0
          import subprocess;value = subprocess.call('test -e $FOLDER/restart', shell=True) | 0
          value = dict(os.environ)['MASTER_PORT'] | 2
          os.environ.setdefault('MASTER_PORT', '7');value = os.getenv('MASTER_PORT') | 2
          import settings;value = settings.found | True
          t = time.time();value = os.path.exists(f := os.environ['FOLDER'] + '/restart') and t >= os.path.getmtime(f) | True
          """)
  void givenScriptThatLooksOutside_whenItRestarts_thenItSeesWhatIsThereThen(
      String middle, String value) throws Exception {
    var settings = "import os\nfound = os.path.exists(os.environ['FOLDER'] + '/restart')\n";
    Files.writeString(folder.resolve("own/settings.py"), settings);
    firstStart(middle, 1);
    assertThat(start(0, 2).printed()).containsExactly("imported", "True 0 2 " + value);
  }

  @Test
  void givenScriptThatWrites_whenItHasASpare_thenOnlyRanksWrite() throws Exception {
    firstStart("value = open(os.environ['FOLDER'] + '/starts', 'a').write('x')", 1);
    assertThat(folder.resolve("starts")).hasContent("x");
    start(0, 2).printed();
    assertThat(folder.resolve("starts")).hasContent("xx");
  }

  @Test
  void givenAnEditedLibrary_whenTheRankRestarts_thenItImportsTheNewOne() throws Exception {
    firstStart("value = 0", 1);
    Files.writeString(library, LIBRARY.replace("'imported'", "'edited again'"));
    assertThat(start(0, 2).printed()).containsExactly("edited again", "False 0 2 0");
  }

  @Test
  void givenAnotherWorldSize_whenTheRankRestarts_thenItsSpareIsNotUsed() throws Exception {
    firstStart("value = os.environ['WORLD_SIZE']", 1);
    variables.put("WORLD_SIZE", "1");
    assertThat(start(0, 2).printed()).containsExactly("imported", "False 0 2 1");
  }

  @Test
  void givenLibraryThatKeepsTheEnvironment_whenItIsImported_thenItGetsNoSpare() throws Exception {
    Files.writeString(library, LIBRARY + "kept = dict(os.environ)\n");
    assertThat(firstStart("value = library.kept['MASTER_PORT']", 1))
        .endsWith("a library keeps a copy of the environment from its import");
    assertThat(start(0, 2).printed()).containsExactly("imported", "False 0 2 2");
  }

  @Test
  void givenSpares_whenMemoryRunsShort_thenTheyEnd_andRanksStillRestart() throws Exception {
    firstStart("value = 0", 1);
    var pids = spares.pids();
    spares.giveUp("9 MB are available");
    assertThat(note()).endsWith("the node is short of memory: 9 MB are available");
    while (ProcessHandle.of(pids.getFirst()).isPresent()) {
      LockSupport.parkNanos(10_000_000); // until the time limit of the test
      assertThat(Thread.interrupted()).isFalse();
    }
    assertThat(start(0, 2).printed()).containsExactly("imported", "False 0 2 0");
  }

  @Test
  void givenRoomForOneSpare_whenTwoRanksRun_thenNoneIsKept() throws Exception {
    node.freeBytes = 2_000_000_000L;
    node.onLowered = () -> node.freeBytes = 0;
    assertThat(firstStart("value = 0", 2))
        .matches("restarts have no spares: they need .* and 0 MB are available");
    assertThat(spares.pids()).isEmpty();
  }

  @Test
  void givenAnEditedMainModule_whenTheRankRestarts_thenItRunsTheNewOne() throws Exception {
    program = List.of("-m", "t");
    variables.merge("PYTHONPATH", ":" + folder.resolve("own"), String::concat);
    firstStart("value = 0", 1);
    var main = folder.resolve("own/t.py");
    Files.writeString(main, Files.readString(main).replace("value = 0", "value = 'edited'"));
    assertThat(start(0, 2).printed()).containsExactly("imported", "False 0 2 edited");
  }
}
