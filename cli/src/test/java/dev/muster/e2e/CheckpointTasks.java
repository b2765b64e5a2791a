package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;
import java.util.stream.Collectors;

/**
 * A user's tasks with the checkpoints of a stopped run, and the same tasks by hand under torchrun.
 * The program prints its weights after each step, and waits in step N while {@code hold-N} exists.
 */
final class CheckpointTasks {
  private static final Pattern WEIGHTS =
      Pattern.compile("weights of rank \\d after step \\d+: \\w{16}");
  private static final int HELD = 5;

  private final MusterRuns muster;
  private final String flags;
  private final Map<String, String> environment = new HashMap<>();
  private final String name = ProcessTable.unique("tasks");
  private long step;

  /** The flags are those of each {@code muster run}. */
  CheckpointTasks(MusterRuns muster, String libraries, String flags) {
    this.muster = muster;
    this.flags = flags;
    variable("PYTHON_EXEC", Libraries.python(libraries));
  }

  void variable(String key, String value) {
    environment.put(key, value);
    muster.environment(key, value);
  }

  /** Returns the step of the stopped run's checkpoint. */
  long step() {
    return step;
  }

  private Path file(String path) {
    return muster.directory().resolve(path);
  }

  private MusterProcess run(String run, int ranks, String rest) {
    var folder = new RunPointer(run, "").nodeFolder(file("runs").resolve(run), new NodeId("n0"));
    var line = "run --name %s --node-rank 0 --nnodes 1 --nproc-per-node %d %s %s";
    return muster.command(folder, line.formatted(run, ranks, flags, rest).split(" +"));
  }

  /** Runs {@code muster checkpoints} on the stopped run, and returns its output. */
  String checkpoints(int exitCode, String command, String rest) {
    var line = "checkpoints %s %s %s".formatted(command, name, rest).split(" +");
    return outputOf(
        exitCode, muster.command(new RunFolder(file(ProcessTable.unique("none"))), line));
  }

  private static String outputOf(int exitCode, MusterProcess process) {
    assertThat(process.awaitExit()).as(process.output()).isEqualTo(exitCode);
    return process.output();
  }

  /** Trains a few steps on two ranks. No clean-up touches the run while it trains. */
  void trainAndStop(String program) throws IOException {
    Files.createFile(file("hold-" + HELD));
    var run = run(name, 2, program);
    run.await(
        "the step",
        () ->
            Optional.of(run.output())
                .filter(out -> out.contains("after step " + (HELD - 1) + ":")));
    assertThat(checkpoints(2, "prune", "--all --yes")).contains("is running");
    ProcessHandle.of(run.pid()).orElseThrow().destroy();
    run.await(
        "the stop",
        () ->
            run.events().stream()
                .filter(it -> it.topic().matches("job\\.(drain|end)ing"))
                .findAny());
    Files.delete(file("hold-" + HELD));
    outputOf(143, run);
    step = new Catalog(Storages.open("" + file("runs/" + name + "/checkpoints"))).newestStep();
    assertThat(step).isPositive();
  }

  /** Exports a model to the folder of the runs under torchrun. */
  void export(String choice, String file) throws IOException {
    checkpoints(
        0, "export", choice + " --to " + Files.createDirectories(file("by-hand")).resolve(file));
  }

  /** Returns the output of a new run from the checkpoint, whose files must stay as they are. */
  String branch(int exitCode, int ranks, String program) throws IOException {
    var before = contents();
    var from = "--from %s@%d ".formatted(name, step);
    var output = outputOf(exitCode, run(ProcessTable.unique("branch"), ranks, from + program));
    assertThat(contents()).isEqualTo(before);
    return output;
  }

  private Map<Path, Long> contents() throws IOException {
    try (var files = Files.walk(file("runs").resolve(name))) {
      return files.collect(Collectors.toMap(path -> path, path -> path.toFile().lastModified()));
    }
  }

  /** Returns the output of the stopped run, with another line. */
  String resume(int exitCode, int ranks, String program) {
    return outputOf(exitCode, run(name, ranks, program));
  }

  /** The history names the change, the checkpoint before it is kept, and prune removes the run. */
  void assertListsAndRemoves(String change) {
    assertThat(checkpoints(0, "list", ""))
        .containsPattern(" " + step + " .* complete: the (last before a change|newest)")
        .contains(change);
    assertThat(checkpoints(0, "prune", "--all")).contains("nothing was deleted");
    checkpoints(0, "prune", "--all --yes");
    assertThat(file("runs").resolve(name)).doesNotExist();
  }

  /** Runs a program on two ranks in the folder {@code by-hand}, and returns its output. */
  String torchrun(String program) throws IOException, InterruptedException {
    var command = "%s -m torch.distributed.run --standalone --nproc-per-node 2 %s";
    var log = Files.createDirectories(file("by-hand")).resolve("output.log");
    var builder =
        new ProcessBuilder(command.formatted(environment.get("PYTHON_EXEC"), program).split(" +"));
    builder
        .directory(log.getParent().toFile())
        .redirectErrorStream(true)
        .redirectOutput(log.toFile());
    builder.environment().putAll(environment);
    builder
        .environment()
        .merge(
            "PYTHONPATH",
            "" + Path.of("../python").toAbsolutePath(),
            (one, other) -> one + ":" + other);
    int exitCode = builder.start().waitFor();
    assertThat(exitCode).as(Files.readString(log)).isZero();
    return Files.readString(log);
  }

  /** Returns the lines with weights, of which there must be some. */
  static Set<String> weights(String output) {
    var lines =
        WEIGHTS.matcher(output).results().map(MatchResult::group).collect(Collectors.toSet());
    assertThat(lines).as(output).isNotEmpty();
    return lines;
  }
}
