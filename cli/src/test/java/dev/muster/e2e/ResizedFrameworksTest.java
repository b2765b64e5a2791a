package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.suite.RoutineCases;
import java.io.File;
import java.nio.file.Path;
import java.util.Map;
import java.util.SortedMap;
import java.util.TreeMap;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Unchanged scripts keep their global batch at another world size. */
@Timeout(Await.TEST_SECONDS)
@Tag("resumes")
class ResizedFrameworksTest {
  private static final int STEPS = 12;

  /** Trainer rounds a loss to four digits. Another batch changes it in the second. */
  private static final double ROUNDING = 2e-4;

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private final String name = ProcessTable.unique("resized");

  @ParameterizedTest
  @RoutineCases(2)
  @ValueSource(strings = {"trainer", "lightning"})
  void givenNoReplacement_whenRankIsLost_thenTheOtherHasTheLossesOfTwo(String framework) {
    var runs = new FrameworkRuns(muster, "resized.py", framework).withoutSpares();
    runs.environment("LAST_STEP", "" + STEPS).flags("--min-workers", "1", "--no-replace");

    runs.assertSucceeded(runs.elastic("1@step=5"), 1);

    assertThat(runs.processesOf(0)).hasSize(1);
    assertThat(losses(runs.results())).hasSize(STEPS);
    assertSameLosses(runs);
  }

  @ParameterizedTest
  @RoutineCases({1, 3})
  @ValueSource(strings = {"trainer", "trainer zero2", "trainer zero3", "trainer fsdp2"})
  void givenTwoRanks_whenNodeJoinsAndLeaves_thenTheLossesStayTheSame(String line) {
    var runs = new FrameworkRuns(muster, "resized.py", line.split(" ")).withoutSpares();
    if (line.contains("zero")) {
      var helpers = Path.of("../python/tests/frameworks").toAbsolutePath().normalize();
      runs.libraries("deepspeed").importing("deepspeed").environment("DS_ACCELERATOR", "cpu");
      runs.environment("PYTHONPATH", FrameworkRuns.SCRIPTS + File.pathSeparator + helpers);
    }
    if (line.contains("fsdp2")) {
      runs.onEmulatedGpus().environment("CUDA_VISIBLE_DEVICES", "0,1");
    }
    var first = node(runs, 0);
    first.awaitStep(3);
    var second =
        node(line.contains("fsdp2") ? runs.environment("CUDA_VISIBLE_DEVICES", "2,3") : runs, 1);
    awaitSteps(first, 4);
    ProcessTable.signal(second.pid(), "TERM");
    assertThat(second.awaitExit()).isEqualTo(143);
    awaitSteps(first, 2);
    ProcessTable.signal(first.pid(), "TERM");
    assertThat(first.awaitExit()).isEqualTo(143);

    if (line.contains("fsdp2")) {
      runs.environment("CUDA_VISIBLE_DEVICES", "0,1,2,3");
    }
    assertThat(runs.lines("result.0")).filteredOn(entry -> entry.startsWith("1 ")).hasSize(1);
    runs.ranks(line.contains("zero") ? 2 : 4); // in place, the global batch is that of all nodes
    assertSameLosses(runs.environment("LAST_STEP", "" + losses(runs.results()).lastKey()));
  }

  private static void awaitSteps(MusterProcess run, int ranks) {
    long step = run.awaitProgress(ranks + " ranks", now -> now.ranks().size() == ranks).step();
    run.awaitProgress(
        "their steps", now -> now.ranks().size() == ranks && now.step() > step + STEPS);
  }

  private MusterProcess node(FrameworkRuns runs, int rank) {
    var flags =
        "--name %s --checkpoints saved --nnodes 1:2 --node-rank %d --listen 127.0.0.1:0"
            + " --max-restarts 0 --no-node-trials -Dmuster.job.last-call=200ms";
    var home = muster.directory().resolve("runs").resolve(name);
    var folder = new RunPointer(name, "").nodeFolder(home, new NodeId("n" + rank));
    return runs.node(folder, flags.formatted(name, rank).split(" "));
  }

  private static void assertSameLosses(FrameworkRuns runs) {
    var expected = losses(runs.underTorchrun());
    assertThat(losses(runs.results()))
        .containsOnlyKeys(expected.keySet())
        .allSatisfy((step, loss) ->
            assertThat(loss).as("step %d", step).isCloseTo(expected.get(step), within(ROUNDING)));
  }

  private static SortedMap<Integer, Double> losses(Map<String, String> results) {
    var losses = new TreeMap<Integer, Double>();
    for (var line : results.get("result.0").lines().toList()) {
      losses.put(Integer.valueOf(line.split(" ")[0]), Double.valueOf(line.split(" ")[1]));
    }
    return losses;
  }
}
