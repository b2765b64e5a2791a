package dev.muster.cli.check;

import dev.muster.cli.console.Figures;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.List;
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
    try (var scratch = ScratchRun.create()) {
      var ran = Invocation.of(command(python, ranks, scratch), LIMIT);
      var result = RunFiles.read(scratch.folder().result(), Result.class);
      return new RecoveryTrial(judge(ran, result, ranks), ran.output());
    }
  }

  /** Returns the warning that the trial does not cover connections between nodes. */
  static Finding acrossNodes() {
    return Finding.warn(
        "network",
        "the trial has aborted no connection between nodes; to try that, start on each of them:"
            + " muster check --self-test --checkpoints SHARED");
  }

  private static Path source() throws IOException {
    return JobPython.client().resolve("muster/_preflight/trial.py");
  }

  private static ProcessBuilder command(JobPython python, int ranks, ScratchRun scratch)
      throws IOException {
    var script = Files.copy(source(), scratch.root().resolve("trial.py"));
    var words =
        List.of(
            "--elastic",
            "--nproc-per-node=" + ranks,
            "--fail=rank=%d@step=%d".formatted(ranks - 1, KILLED_AT),
            "-Dmuster.checkpoint.memory-every=2",
            script.toString());
    return scratch.command(words, python);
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
