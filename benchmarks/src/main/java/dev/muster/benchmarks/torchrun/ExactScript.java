package dev.muster.benchmarks.torchrun;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import java.util.function.Predicate;

/**
 * A run of {@code exact.py}, a PyTorch script that calls {@code muster.elastic}: its last bits say
 * whether anything was lost or done twice. One thread.
 */
public final class ExactScript implements AutoCloseable {
  private static final Wait WAIT = Wait.every(Duration.ofMillis(5), Duration.ofMinutes(2));

  private final Process launcher;
  private final RunFolder folder;
  private final Path log;

  private ExactScript(Process launcher, RunFolder folder, Path log) {
    this.launcher = launcher;
    this.folder = folder;
    this.log = log;
  }

  /**
   * @param scratch new, for all that is written
   * @param pauseSeconds in each step
   */
  public static ExactScript start(
      String python, Path scratch, int ranks, long steps, double pauseSeconds) throws IOException {
    return start(python, scratch, ranks, "exact.py", List.of("" + steps, "" + pauseSeconds));
  }

  /** Any of the scripts beside this class that call {@code muster.elastic}. */
  static ExactScript start(
      String python, Path scratch, int ranks, String name, List<String> arguments)
      throws IOException {
    var script = Resources.copy(ExactScript.class, name, Files.createDirectories(scratch));
    var run = scratch.resolve("run").toAbsolutePath();
    var launch = Launch.muster("run", "--elastic", "--run-dir", run, "--nproc-per-node", ranks);
    // Several kills may fall between two snapshots of a shard.
    launch.with("-Dmuster.job.max-kills-without-progress=0");
    launch.with(script).with(arguments).python(python);
    var log = scratch.resolve("launcher.log");
    return new ExactScript(launch.start(log), new RunFolder(run), log);
  }

  /**
   * The same for other launchers.
   *
   * @return what a rank runs, with its arguments
   */
  public static List<String> command(String python, Path folder, long steps, double pauseSeconds)
      throws IOException {
    var script = Resources.copy(ExactScript.class, "exact.py", folder);
    return List.of(python, script.toString(), "" + steps, "" + pauseSeconds);
  }

  /**
   * SIGKILL to these ranks at once, a few steps after the last recovery.
   *
   * @return the step before
   * @throws IOException the run ended, or did not recover in two minutes; with what it printed
   */
  public long kill(List<Integer> ranks) throws IOException {
    long from = await(ExactScript::complete).step();
    var before = await(p -> complete(p) && p.step() > from + 2);
    ranks.forEach(rank -> Processes.kill(before.ranks().get(rank).pid()));
    await(p -> p.recoveries() > before.recoveries());
    return before.step();
  }

  private static boolean complete(Progress p) {
    return p.generation() > 0
        && p.ranks().size() == p.workersWanted()
        && p.ranks().stream().allMatch(rank -> rank.pid() > 0);
  }

  private Progress await(Predicate<Progress> wanted) throws IOException {
    var progress =
        WAIT.asLongAs(launcher::isAlive)
            .first(() -> Optional.of(Runs.progress(folder)).filter(wanted));
    if (progress.isPresent()) {
      return progress.get();
    }
    throw new IOException(
        "the run %s: %s"
            .formatted(launcher.isAlive() ? "does not go on" : "has ended", Files.readString(log)));
  }

  /** Waits for the end. */
  public Result result() throws IOException {
    Processes.awaitOrKill(launcher, Processes.FOREVER);
    return Runs.result(folder)
        .orElseThrow(() -> new IOException("no result: folder=" + folder.root()));
  }

  /** Ends it if it still runs. */
  @Override
  public void close() {
    Processes.killTree(launcher);
  }
}
