package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.withinPercentage;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.state.snapshot.HostMemory;
import dev.muster.worker.process.ProcessMemory;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The host memory that a large state takes, as docs/reference/saved-state.md calculates it. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
class HostMemoryTest {
  private static final long STATE_BYTES = 320 << 20;
  static final String EVERY_FOURTH = "-Dmuster.checkpoint.memory-every=4";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  static FrameworkRuns large(MusterRuns muster) {
    return new FrameworkRuns(muster, "large_state.py", "" + (STATE_BYTES >> 20))
        .environment("PYTHON_EXEC", Torch.quickest());
  }

  private static void assertCopies(FrameworkRuns runs, int copies) {
    assertThat(Long.parseLong(runs.lines("shared.log").getLast()))
        .isCloseTo(copies * STATE_BYTES, withinPercentage(2));
  }

  @Test
  void givenReplicasOnCpus_whenNothingIsSet_thenOneCopyAndAnIntervalFromItsSize() {
    var runs = large(muster).withoutSpares();
    var run = runs.elastic();
    runs.assertSucceeded(run, 0);
    assertCopies(runs, 1);
    assertThat(run.events("snapshots.interval").getFirst().text()).contains("blockedSeconds=0.671");
  }

  @Test
  void givenFrequentSnapshots_whenAllRanksAreLost_thenTwoCopiesAndTorchrunsResult() {
    var runs = large(muster).withoutSpares().flags(EVERY_FOURTH);
    assertResumesFromStripes(runs.environment("PYTHON_EXEC", Torch.current()));
  }

  /** Both ranks write the snapshot of step 4, from which training resumes. */
  static void assertResumesFromStripes(FrameworkRuns runs) {
    runs.environment("PYTHONPATH", Path.of("../python").toAbsolutePath().normalize().toString());
    runs.environment("COPIES", "2");
    var result = runs.assertSameAsTorchrun(runs.elastic("*@step=7"));
    assertThat(result.recoveries().getFirst().stepsRedone()).isBetween(0L, 5L);
    assertCopies(runs, 2);
    assertThat(runs.lines("stripes.log")).containsExactly("4");
  }

  @Test
  void givenTightCgroup_whenSaving_thenTheSpareAndTheSecondCopyAreGivenUp() throws IOException {
    var cgroup = newCgroup();
    muster.startThrough("sh", "-c", "echo $$ >\"$0\" && exec \"$@\"", cgroup + "/cgroup.procs");
    var runs = large(muster).flags(EVERY_FOURTH).environment("HOLD", "1");
    var run = runs.elastic();
    try {
      run.awaitStep(2);
      var ranks = MusterProcess.pids(run.awaitProgress("a spare", p -> p.spares() > 0));
      long peak =
          field(cgroup.resolve("memory.stat"), "rss")
              + ranks.stream().mapToLong(ProcessMemory::belowPeak).sum();
      long limit = peak + HostMemory.RESERVE_BYTES + STATE_BYTES * 6 / 5;
      Files.writeString(cgroup.resolve("memory.limit_in_bytes"), "" + limit);
      Files.createFile(muster.directory().resolve("go"));

      assertThat(runs.assertSucceeded(run, 0).recoveries()).isEmpty();
      assertThat(run.output())
          .containsOnlyOnce("gives up its warm spares")
          .containsOnlyOnce("gives up the second copy");
      assertCopies(runs, 1);
      assertThat(field(cgroup.resolve("memory.oom_control"), "oom_kill")).isZero();
    } finally {
      run.close();
      Await.that(Await.LONG, cgroup.toFile()::delete);
    }
  }

  private FrameworkRuns replayBuffers(long bytes) {
    return new FrameworkRuns(muster, "replay_buffer.py", "" + bytes)
        .environment("PYTHON_EXEC", Torch.current())
        .environment("PYTHONPATH", Path.of("../python").toAbsolutePath().normalize().toString())
        .withoutSpares()
        .flags(EVERY_FOURTH);
  }

  @ParameterizedTest
  @ValueSource(ints = {1, 2})
  void givenReplayBuffers_whenOneRankAndThenAllAreLost_thenTorchrunsResult(int hosts) {
    var runs = replayBuffers(20 << 20).hosts(hosts);
    var result = runs.assertSameAsTorchrun(runs.elastic("1@begin=3", "*@begin=7"));
    assertThat(result.recoveries().getFirst().stepsRedone()).isZero();
    assertThat(result.recoveries().getLast().stepsRedone()).isEqualTo(3);
  }

  @Test
  void givenRoomOnlyToLoadTheReplayBuffers_whenRanksAreLost_thenNoOomKill() throws IOException {
    var cgroup = newCgroup();
    muster.startThrough("sh", "-c", "echo $$ >\"$0\" && exec \"$@\"", cgroup + "/cgroup.procs");
    var runs = replayBuffers(STATE_BYTES).environment("HOLD", "1");
    var run = runs.elastic("1@begin=5", "*@begin=7");
    try {
      Await.that(Await.LONG, () -> runs.lines("built.log").size() == Torch.RANKS);
      long built = field(cgroup.resolve("memory.stat"), "rss");
      long limit = built + Torch.RANKS * STATE_BYTES + 2 * HostMemory.RESERVE_BYTES;
      Files.writeString(cgroup.resolve("memory.limit_in_bytes"), "" + limit);
      Files.createFile(muster.directory().resolve("go"));

      runs.environment("HOLD", "").assertSameAsTorchrun(run);
      assertThat(run.output()).contains("keeps the copy of its per-rank state on disk");
      assertThat(field(cgroup.resolve("memory.oom_control"), "oom_kill")).isZero();
    } finally {
      run.close();
      Await.that(Await.LONG, cgroup.toFile()::delete);
    }
  }

  /** Creates a cgroup below this process's own. */
  private static Path newCgroup() throws IOException {
    var own =
        Files.readAllLines(Path.of("/proc/self/cgroup")).stream()
            .filter(line -> line.contains(":memory:"))
            .map(line -> Path.of("/sys/fs/cgroup/memory", line.split(":", 3)[2]))
            .filter(Files::isWritable)
            .findFirst();
    assumeTrue(own.isPresent(), "needs root and cgroup v1");
    return Files.createDirectory(own.get().resolve(ProcessTable.unique("muster-test")));
  }

  private static long field(Path file, String name) throws IOException {
    return Files.readAllLines(file).stream()
        .filter(line -> line.startsWith(name + " "))
        .mapToLong(line -> Long.parseLong(line.split(" ")[1]))
        .findFirst()
        .orElseThrow();
  }
}
