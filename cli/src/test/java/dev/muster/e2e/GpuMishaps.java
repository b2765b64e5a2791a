package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * Runs of {@code gpu_mishaps.py} on emulated GPUs. After every run each rank must have the
 * parameters that the CPU computes without any failure.
 */
final class GpuMishaps {
  /** What PyTorch, Muster or the emulator print when a communicator is not ended cleanly. */
  private static final String[] COMPLAINTS = {
    "not finalized",
    "finalize() raised",
    "is deprecated",
    "raised an exception while",
    "not emulated"
  };

  private final MusterRuns muster;

  /** The folder is the working directory and cache, in which preload records the imports. */
  GpuMishaps(MusterRuns muster, Map<String, String> emulator, Path folder) {
    this.muster = muster;
    emulator.forEach(muster::environment);
    muster.environment("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    muster.environment("MISHAPS", muster.directory().toString());
    muster.environment("XDG_CACHE_HOME", folder.resolve("cache").toString());
    muster.workIn(folder);
  }

  /** The options are those of the script, the flags those of {@code muster run}. */
  MusterProcess train(int ranks, String options, String... flags) {
    muster.environment("OPTIONS", options);
    var words = new ArrayList<>(List.of("--elastic", "--preload"));
    words.addAll(
        List.of("--nproc-per-node", List.of(flags).contains("--apart") ? "1" : "" + ranks));
    words.addAll(List.of(flags));
    words.add(Torch.script("gpu_mishaps.py").toString());
    var run = muster.run(words.toArray(String[]::new));
    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(lines(run, "RESULT "))
        .as(run.output())
        .hasSize(ranks)
        .allMatch(line -> line.contains("RESULT equal"));
    assertThat(run.output()).doesNotContain("after NCCL would have freed it");
    return run;
  }

  static List<String> lines(MusterProcess run, String part) {
    return run.output().lines().filter(line -> line.contains(part)).toList();
  }

  /** Only so many processes have ended on the way, and those mishaps have happened. */
  void assertDeaths(MusterProcess run, int deaths, String... mishaps) {
    assertThat(run.events("worker.exited")).as(run.output()).hasSize(deaths);
    for (var mishap : mishaps) {
      assertThat(muster.directory().resolve(mishap + ".happened")).exists();
    }
  }

  /**
   * One run through all that Muster assumes of an NCCL backend: that its set-up can be left, that
   * an abort ends its waits, and that its flight recorder tells who waits and for what.
   */
  void assertRecoveryFromEachKind() {
    var run =
        train(
            2,
            "--steps 26 --death-in-set-up --deaths-in-groups"
                + " --mismatch 2 --hang-at-item 13 --survivor-hangs 24",
            "-Dmuster.job.hang.floor=4s",
            "-Dmuster.job.max-kills-without-progress=0");
    assertDeaths(run, 6, "death-in-set-up", "death-before-send", "mismatch", "survivor-hangs");
    assertThat(run.output())
        .contains("rank 0 called all_reduce(", "rank 1 called broadcast(float32[7])")
        .doesNotContain(COMPLAINTS);
    assertThat(run.events("worker.hung"))
        .extracting(hung -> hung.fields().get("rank"))
        .containsExactly(1, 0);
  }
}
