package dev.muster.cli.check;

import dev.muster.cli.console.Figures;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.Comparator;
import java.util.Optional;

/**
 * A real run on this node's devices, in which a rank is killed. Its script compares the final
 * weights with those of an undisturbed training.
 *
 * @param output what {@code muster run} printed
 */
record RecoveryTrial(Finding finding, String output) {
  static final String SUBJECT = "trial";
  private static final int KILLED_AT = 13;
  private static final Duration LIMIT = Duration.ofMinutes(5);
  private static final String REMEDY =
      "; please send us the report, and run without --elastic meanwhile";

  static RecoveryTrial run(JobPython python, int ranks) throws IOException, InterruptedException {
    var scratch = Files.createTempDirectory("muster-check-");
    try {
      var folder = new RunFolder(scratch.resolve(scratch.getFileName()));
      var ran = Invocation.of(command(python, ranks, scratch, folder), LIMIT);
      var result = RunFiles.read(folder.result(), Result.class);
      return new RecoveryTrial(judge(ran, result, ranks), ran.output());
    } finally {
      try (var files = Files.walk(scratch)) {
        files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
      }
    }
  }

  /** Returns what the trial leaves open for a job on several nodes, and how to try that. */
  static Finding acrossNodes() throws IOException {
    return Finding.warn(
        "network",
        ("the trial has aborted no connection between nodes; to try that, start on two of them:"
                + " muster run --name trial --checkpoints SHARED --nnodes 2 --elastic"
                + " --fail rank=1@step=%d %s")
            .formatted(KILLED_AT, source()));
  }

  private static Path source() throws IOException {
    return JobPython.client().resolve("muster/_preflight/trial.py");
  }

  /** Nothing may tie the run to the job's rendezvous, its storage or the user's list of runs. */
  private static ProcessBuilder command(JobPython python, int ranks, Path scratch, RunFolder folder)
      throws IOException {
    var script = scratch.resolve("trial.py");
    Files.copy(source(), script);
    var builder =
        new ProcessBuilder(
            JavaCommand.service(
                "run",
                "--standalone",
                "--elastic",
                "--nproc-per-node=" + ranks,
                "--run-dir=" + folder.root(),
                "--max-restarts=0",
                "--preemption-notices=none",
                "--fail=rank=%d@step=%d".formatted(ranks - 1, KILLED_AT),
                "-Dmuster.checkpoint.memory-every=2",
                script.toString()));
    var environment = builder.environment();
    environment.putAll(python.environment());
    environment.keySet().removeIf(name -> name.matches("PET_.*|MUSTER_(TOKEN|LAUNCH)"));
    environment.put("PYTHON_EXEC", python.interpreter());
    environment.put("XDG_CONFIG_HOME", scratch.toString());
    environment.put("XDG_STATE_HOME", scratch.toString());
    return builder;
  }

  private static Finding judge(Invocation ran, Optional<Result> ended, int ranks) {
    if (ran.failure().isPresent() || ended.isEmpty()) {
      var reason = ended.map(Result::reason).orElse(ran.lastLine());
      return Finding.fail(
          SUBJECT,
          "the run %s (%s)%s".formatted(ran.failure().orElse("left no result"), reason, REMEDY));
    }
    var result = ended.get();
    if (result.recoveries().size() != 1 || !result.anomalies().isEmpty()) {
      return Finding.fail(
          SUBJECT,
          "one kill led to %d recoveries and %d anomalies%s"
              .formatted(result.recoveries().size(), result.anomalies().size(), REMEDY));
    }
    var recovery = result.recoveries().getFirst();
    var text =
        "killed rank %d of %d; recovered in %s, with the weights of an undisturbed training"
            .formatted(ranks - 1, ranks, Figures.format("%.1f s", recovery.totalMs() / 1e3));
    if (recovery.stepsRedone() >= KILLED_AT) {
      return Finding.warn(SUBJECT, text + ", but from step 0; the report says why");
    }
    return ranks > 1 && recovery.kind() == Recovery.Kind.RESTART
        ? Finding.warn(SUBJECT, text + ", but all ranks restarted; the report says why")
        : Finding.ok(SUBJECT, text);
  }
}
