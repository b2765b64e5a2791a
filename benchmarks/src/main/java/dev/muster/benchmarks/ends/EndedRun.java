package dev.muster.benchmarks.ends;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Logs;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.ScratchFolder;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.cli.process.JavaCommand;
import dev.muster.master.report.SampleCount;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.OptionalLong;

/**
 * A run that is ended and resumed again and again, in a session of its own. One thread.
 *
 * <p>Which steps it has committed, its own workers say: in their sample logs, and in a file where a
 * script notes each step that it has made.
 */
final class EndedRun {
  private static final int LAST_WORDS = 20;
  private static final Wait WAIT = Wait.every(Duration.ofMillis(5), Duration.ofMinutes(4));

  private final RunFolder folder;
  private final Path log;
  private final Path notes;
  private final List<String> flags;
  private final String python;
  private EventTail events;
  private Process process;

  /**
   * A run that is not there yet.
   *
   * @param scratch for its folder and what it prints
   * @param flags the flags of the first {@code muster run}
   * @param python program for scripts
   */
  EndedRun(Path scratch, String name, List<String> flags, String python) {
    this.folder = new RunFolder(scratch.resolve(name));
    this.log = scratch.resolve(name + ".log");
    this.notes = scratch.resolve(name + ".steps");
    this.flags = flags;
    this.python = python;
  }

  RunFolder folder() {
    return folder;
  }

  long pid() {
    return process.pid();
  }

  /** It, and all that it has started. */
  List<Long> processes() {
    var all = new ArrayList<Long>();
    all.add(process.pid());
    process.descendants().forEach(other -> all.add(other.pid()));
    return all;
  }

  Path filler() {
    return folder.root().resolveSibling("filler");
  }

  /** Starts it, or goes on with it. */
  void start() throws IOException {
    var root = folder.root().toString();
    var words = new ArrayList<>(List.of("run"));
    boolean resumes = Files.exists(folder.job());
    events = new EventTail(folder.events());
    if (resumes) {
      events.poll(); // what it says from now on is looked at
      words.addAll(List.of("--resume", root));
    } else {
      words.addAll(List.of("--run-dir", root));
      words.addAll(flags);
    }
    process = command(words.toArray(String[]::new));
  }

  Process command(String... words) throws IOException {
    return Launch.of(JavaCommand.service(words))
        .under(List.of("setsid", "env", "--default-signal=INT")) // also in the background
        .python(python)
        .env("STEP_NOTES", notes)
        .start(log);
  }

  /**
   * Waits until it has made so many steps since it began this time.
   *
   * @return the step that it went on from; empty when it did not get so far
   */
  OptionalLong awaitSteps(long steps) throws IOException {
    var wait = WAIT.asLongAs(process::isAlive);
    var from = wait.first(this::nextStartStep);
    boolean reached =
        from.isPresent() && wait.until(() -> Runs.progress(folder).step() >= from.get() + steps);
    return reached ? OptionalLong.of(from.get()) : OptionalLong.empty();
  }

  private Optional<Long> nextStartStep() throws IOException {
    return events.poll().stream()
        .filter(event -> event.topic().equals("generation.formed"))
        .map(event -> ((Number) event.fields().get("startStep")).longValue())
        .findFirst();
  }

  /** Newest step that its workers have told of. */
  long committed() throws IOException {
    long noted =
        Logs.text(notes)
            .lines()
            .filter(line -> line.endsWith("."))
            .mapToLong(line -> Long.parseLong(line.substring(0, line.length() - 1)))
            .max()
            .orElse(0);
    return Math.max(noted, new SampleCount(folder).lastCommittedStep());
  }

  /**
   * Waits for its end.
   *
   * @return false: it does not come, and the run was killed
   */
  boolean ends(long seconds) throws IOException {
    return Processes.awaitOrKill(process, Duration.ofSeconds(seconds));
  }

  int exitCode() {
    return process.exitValue();
  }

  String told() throws IOException {
    return Runs.result(folder)
        .map(result -> "%s, saved step %d".formatted(result.state(), result.checkpointStep()))
        .orElse("no result");
  }

  /** Returns the last lines that the run printed. */
  List<String> lastWords() throws IOException {
    return Logs.tail(log, LAST_WORDS);
  }

  /** Kills all its processes, and frees the shared memory that they leave. */
  void kill() throws IOException {
    var below = process.descendants().toList();
    Processes.killTree(process);
    // A zombie counts as alive, but has no command.
    WAIT.until(() -> below.stream().allMatch(other -> other.info().command().isEmpty()));
    for (var shared : folder.sharedOfAllHosts()) {
      ScratchFolder.delete(shared);
    }
  }
}
