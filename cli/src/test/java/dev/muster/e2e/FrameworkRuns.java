package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import java.io.File;
import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.TreeMap;
import java.util.concurrent.TimeUnit;

/**
 * Runs of a script in {@code src/test/resources/frameworks}, under Muster and under torchrun. The
 * script imports {@code probe.py}, which kills ranks at exact points and leaves the results.
 *
 * <p>The undisturbed run is that of {@link ForkedTorchrun}, unless a test asks for the real one.
 */
final class FrameworkRuns {
  static final Path SCRIPTS = Path.of("src/test/resources/frameworks").toAbsolutePath();

  private final MusterRuns muster;
  private final List<String> command = new ArrayList<>();
  private final Map<String, String> environment = new HashMap<>();
  private final List<String> flags = new ArrayList<>();
  private int ranks = Torch.RANKS;
  private int hosts = 1;
  private boolean realTorchrun;
  private boolean inPlace = true;
  private List<String> libraries = List.of();
  private Map<String, String> expected; // null until torchrun has run

  /** Uses the Python that has the frameworks. */
  FrameworkRuns(MusterRuns muster, String script, String... arguments) {
    this.muster = muster;
    command.add(SCRIPTS.resolve(script).toString());
    command.addAll(List.of(arguments));
    environment("PYTHON_EXEC", python());
    environment("PYTHONPATH", SCRIPTS + File.pathSeparator + SCRIPTS.resolve("toy"));
    environment("HF_HOME", muster.directory().resolve("hf").toString());
    environment("HF_HUB_OFFLINE", "1");
    environment("HF_HUB_DISABLE_TELEMETRY", "1");
    environment("PROBE_AWAITS_SPARE", "1");
  }

  static String python() {
    return Libraries.frameworks();
  }

  /** Uses another set of {@code scripts/libraries} than today's frameworks. */
  FrameworkRuns libraries(String set) {
    return environment("PYTHON_EXEC", Libraries.python(set));
  }

  /** Sets a variable for both launchers. */
  FrameworkRuns environment(String name, String value) {
    environment.put(name, value);
    return this;
  }

  /** Uses emulated GPUs and today's frameworks, since the emulator is built for their PyTorch. */
  FrameworkRuns onEmulatedGpus() {
    environment.putAll(EmulatedGpus.environment());
    return libraries("frameworks");
  }

  /** Starts torchrun itself, which takes three imports of PyTorch. */
  FrameworkRuns realTorchrun() {
    realTorchrun = true;
    return this;
  }

  /** Starts both launchers as a user does for the first time. Each framework has such a test. */
  FrameworkRuns cold() {
    muster.startsCold();
    environment.putAll(Libraries.STOCK_COLLECTIONS);
    return realTorchrun();
  }

  /** Names libraries that the script imports in a function. */
  FrameworkRuns importing(String... names) {
    libraries = List.of(names);
    muster.importing(libraries);
    return this;
  }

  FrameworkRuns ranks(int count) {
    ranks = count;
    return this;
  }

  /** Muster spreads the ranks over agents that share no memory. */
  FrameworkRuns hosts(int count) {
    hosts = count;
    return flags("--nnodes", "" + count, "--apart");
  }

  /** Further flags of {@code muster run}. */
  FrameworkRuns flags(String... more) {
    flags.addAll(List.of(more));
    return this;
  }

  /** Leaves out {@code --elastic}. */
  FrameworkRuns restartedAsWhole() {
    inPlace = false;
    return this;
  }

  /** Makes the kills happen without waiting for a spare. */
  FrameworkRuns withoutSpares() {
    return flags("--spares", "0").environment("PROBE_AWAITS_SPARE", "");
  }

  /**
   * Starts the script with {@code --elastic}.
   *
   * @param kills such as {@code 1@step=13}, or {@code 0@evaluating} for {@code probe.mark}
   */
  MusterProcess elastic(String... kills) {
    return muster.run(line(kills).toArray(String[]::new));
  }

  /** Starts one node of a named run, which has this folder. */
  MusterProcess node(RunFolder folder, String... flagsOfNode) {
    return node(folder, List.of(), flagsOfNode);
  }

  /** Starts one node of a named run with these kills, as for {@link #elastic}. */
  MusterProcess node(RunFolder folder, List<String> kills, String... flagsOfNode) {
    var words = new ArrayList<>(List.of("run"));
    words.addAll(List.of(flagsOfNode));
    words.addAll(line(kills.toArray(String[]::new)));
    return muster.command(folder, words.toArray(String[]::new));
  }

  private List<String> line(String... kills) {
    environment.forEach(muster::environment);
    muster.environment("PROBE_KILLS", String.join(" ", kills));
    var words = new ArrayList<>(inPlace ? List.of("--elastic") : List.<String>of());
    words.addAll(List.of("--nproc-per-node", "" + ranks / hosts));
    words.addAll(flags);
    words.addAll(command);
    return words;
  }

  /** Returns each rank's result of an undisturbed run, which is made once, in its own folder. */
  Map<String, String> underTorchrun() {
    if (expected == null) {
      try {
        var folder = Files.createTempDirectory(muster.directory(), "torchrun");
        expected = results(realTorchrun ? torchrun(folder) : forked(folder));
      } catch (IOException | InterruptedException e) {
        throw new AssertionError(e);
      }
    }
    return expected;
  }

  private Path forked(Path folder) throws IOException {
    var log = Files.createFile(folder.resolve("torchrun.log"));
    var imports = Imports.of(Path.of(command.getFirst()), command).and(libraries);
    boolean succeeded = ForkedTorchrun.run(imports, environment, ranks, command, log);
    assertThat(succeeded).as(Files.readString(log)).isTrue();
    return folder;
  }

  private Path torchrun(Path folder) throws IOException, InterruptedException {
    var words = new ArrayList<>(List.of(environment.get("PYTHON_EXEC"), "-m"));
    words.addAll(List.of("torch.distributed.run", "--nnodes=1", "--nproc-per-node=" + ranks));
    words.addAll(List.of("--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0"));
    words.add("--local-addr=127.0.0.1");
    words.addAll(command);
    var log = folder.resolve("torchrun.log");
    var builder = new ProcessBuilder(words).directory(folder.toFile()).redirectErrorStream(true);
    builder.environment().putAll(environment);
    var process = builder.redirectOutput(log.toFile()).start();
    try {
      boolean ended = process.waitFor(Await.LONG.toSeconds(), TimeUnit.SECONDS);
      assertThat(ended && process.exitValue() == 0).as(Files.readString(log)).isTrue();
    } finally {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly();
    }
    return folder;
  }

  /** Waits for a successful end, in which each kill has happened. */
  Result assertSucceeded(MusterProcess run, int kills) {
    return assertEnded(run, 0, kills);
  }

  /** Waits for the end of a run that has trained all its steps, but whose result is in doubt. */
  Result assertInDoubt(MusterProcess run, int kills) {
    return assertEnded(run, 94, kills);
  }

  private Result assertEnded(MusterProcess run, int exitCode, int kills) {
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isEqualTo(exitCode);
    assertThat(lines("steps.log")).filteredOn(line -> line.endsWith(" killed")).hasSize(kills);
    return result;
  }

  /** Waits for a successful end, at which each rank has the result that it has under torchrun. */
  Result assertSameAsTorchrun(MusterProcess run) {
    var result = run.awaitResult();
    assertThat(result.exitCode()).as(run.output()).isZero();
    assertThat(results()).as(run.output()).hasSize(ranks).isEqualTo(underTorchrun());
    return result;
  }

  /** Returns the results that {@code probe.done} has written under Muster, by rank. */
  Map<String, String> results() {
    return results(muster.directory());
  }

  private static Map<String, String> results(Path folder) {
    var byRank = new TreeMap<String, String>();
    try (var files = Files.newDirectoryStream(folder, "result.*")) {
      for (var file : files) {
        byRank.put(file.getFileName().toString(), Files.readString(file));
      }
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
    return byRank;
  }

  /** The processes that have made steps as this rank, in their order. */
  List<String> processesOf(int rank) {
    return lines("steps.log").stream()
        .map(line -> line.split(" "))
        .filter(words -> words[1].equals("" + rank))
        .map(words -> words[2])
        .distinct()
        .toList();
  }

  /** {@code starts.log} has a process per start; {@code steps.log} time, rank, process and step. */
  List<String> lines(String file) {
    try {
      var path = muster.directory().resolve(file);
      return Files.exists(path) ? Files.readAllLines(path) : List.of();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }
}
