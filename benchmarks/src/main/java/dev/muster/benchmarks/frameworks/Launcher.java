package dev.muster.benchmarks.frameworks;

import dev.muster.benchmarks.harness.Launch;
import dev.muster.benchmarks.harness.Processes;
import dev.muster.benchmarks.harness.Resources;
import dev.muster.benchmarks.harness.Runs;
import dev.muster.benchmarks.harness.Wait;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.StandardOpenOption;
import java.time.Duration;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** A way to start a framework's script. */
public enum Launcher {
  TORCHRUN("torchrun"),
  RESTARTING("muster run"),
  ELASTIC("muster run --elastic");

  private static final List<String> MODULES =
      List.of("probe.py", "task.py", "hugging_face.py", "setups.py");

  /** Longer than any start, or any stretch between two kills. */
  private static final Duration PATIENCE = Duration.ofMinutes(6); // preload yields to other work

  private static final Duration LOOK = Duration.ofMillis(50); // ranks need the cores

  private final String label;

  Launcher(String label) {
    this.label = label;
  }

  /** Runs the script to its end in a new folder. A run that stalls is ended. */
  public TrainingRecord run(
      String python, Framework framework, Path folder, int steps, List<Kill> kills)
      throws IOException {
    var plan = Stream.concat(Stream.of(Kill.PAUSE), kills.stream()).toList();
    var flags = List.of(Script.RANKS_ON_ONE_NODE);
    return run(
        new Script(python, List.of(), flags, List.of(framework.script())),
        folder,
        steps,
        steps,
        plan);
  }

  /**
   * The same for any script of this package.
   *
   * @param compared the step after which the ranks record their parameters
   */
  TrainingRecord run(Script script, Path folder, int steps, int compared, List<Kill> plan)
      throws IOException {
    Files.createDirectories(folder);
    Files.write(folder.resolve("kills.txt"), plan.stream().map(Kill::line).toList());
    final var record = Files.createFile(folder.resolve("record.log"));
    for (var name : Stream.concat(MODULES.stream(), script.words().stream().limit(1)).toList()) {
      Resources.copy(Launcher.class, name, folder);
    }
    var process = start(script, folder, steps, compared, plan.size());
    try {
      boolean going = true;
      for (var kill : plan) {
        going = going && permit(kill, process, folder);
      }
      if (going) {
        await(process, () -> false);
      }
      boolean succeeded = !process.isAlive() && process.exitValue() == 0;
      return new TrainingRecord(Files.readAllLines(record), succeeded);
    } finally {
      Processes.terminate(process);
    }
  }

  /** Lets a kill happen once the launcher is prepared. Returns false if it never is. */
  private boolean permit(Kill kill, Process process, Path folder) throws IOException {
    var waits = folder.resolve("waits." + kill.step());
    if (!await(process, () -> Files.exists(waits) && isReady(folder))) {
      return false;
    }
    if (kill.moment() == Kill.Moment.HOST) {
      var loss = new HostLoss(new RunFolder(folder.resolve("run")));
      if (!await(process, () -> loss.isCopied(kill.step()))) {
        return false;
      }
      var line = "kill " + System.nanoTime() + " " + kill.rank() + " 0 0 host\n";
      Files.writeString(folder.resolve("record.log"), line, StandardOpenOption.APPEND);
      loss.strike();
    }
    Files.createFile(folder.resolve("go." + kill.step()));
    return true;
  }

  private Process start(Script script, Path folder, int steps, int compared, int kills)
      throws IOException {
    return launch(script.python(), folder, kills)
        .with(this == TORCHRUN ? List.of(Script.RANKS_ON_ONE_NODE) : script.flags())
        .with(script.words())
        .under(script.prefix())
        .in(folder)
        .python(script.python())
        .env(Map.of("STEPS", "" + steps, "COMPARED_STEP", "" + compared))
        .env("XDG_CACHE_HOME", folder.resolve("cache")) // an import profile serves only its folder
        .env(Map.of("HF_HUB_OFFLINE", "1", "HF_HUB_DISABLE_TELEMETRY", "1"))
        .start(folder.resolve("launcher.log"));
  }

  private Launch launch(String python, Path folder, int kills) {
    var run = "--run-dir=" + folder.resolve("run");
    var unlimited = "-Dmuster.job.max-kills-without-progress=0";
    return switch (this) {
      case TORCHRUN ->
          Launch.torchrun(python)
              .with("--rdzv-backend=c10d", "--rdzv-endpoint=127.0.0.1:0")
              .with("--local-addr=127.0.0.1", "--max-restarts=" + kills)
              .env(Launch.UNSHARED_STORE)
              .env(Launch.UNTRIMMED_HEAP);
      case RESTARTING -> Launch.muster("run", run, unlimited);
      case ELASTIC -> Launch.muster("run", run, "--elastic");
    };
  }

  private boolean isReady(Path folder) throws IOException {
    var run = new RunFolder(folder.resolve("run"));
    return switch (this) {
      case TORCHRUN -> true;
      case RESTARTING -> Runs.isWarm(run, 0);
      case ELASTIC -> Runs.isWarm(run, 1);
    };
  }

  private static boolean await(Process process, Wait.Poll<Boolean> condition) throws IOException {
    return Wait.every(LOOK, PATIENCE).asLongAs(process::isAlive).until(condition);
  }

  @Override
  public String toString() {
    return label;
  }
}
