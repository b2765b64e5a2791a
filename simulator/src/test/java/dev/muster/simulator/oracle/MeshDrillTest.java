package dev.muster.simulator.oracle;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.simulator.cluster.ClusterListener;
import dev.muster.simulator.drill.DrillReader;
import dev.muster.simulator.drill.DrillRun;
import dev.muster.simulator.drill.HostKind;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** Ranks that hold the same part of a state give it to one that takes the place of another. */
@Tag("slow")
@Tag("gate")
class MeshDrillTest {
  private static final String DRILL =
      """
      horizon = 60s, fleet { nodes = 8, slots = 2, nodes-per-rack = 1, racks-per-power = 1 }
      job {
        workers = 8, min-workers = 8, spares = 0, step = 200ms
        checkpoint { memory-every = 100, sharded = true, mesh = "%s", bytes-per-rank = 16MiB }
      }
      policy.a { lease = 5s, beat = 500ms }
      faults = [{ do = crash, at = 33s }]
      """;

  /** Steps from which groups went on. */
  private static List<Long> starts(String mesh, long seed, HostKind kind) {
    return starts(DRILL.formatted(mesh), seed, kind, new ArrayList<>());
  }

  /**
   * Returns the steps from which the groups of a drill went on.
   *
   * @param sizes receives the world size of each group
   */
  private static List<Long> starts(String drill, long seed, HostKind kind, List<Integer> sizes) {
    var starts = new ArrayList<Long>();
    var outcome =
        DrillRun.play(
            DrillReader.parse(drill),
            seed,
            kind,
            new ClusterListener() {
              @Override
              public void opened(long nowNs, long generation, int worldSize) {
                sizes.add(worldSize);
              }

              @Override
              public void trains(long nowNs, long generation, long startStep) {
                starts.add(startStep);
              }
            });
    assertThat(outcome.violations()).isEmpty();
    return starts;
  }

  @ParameterizedTest
  @EnumSource
  void givenReplicas_whenARankIsLost_thenItsSuccessorGoesOnFromTheCommittedStep(HostKind kind) {
    for (long seed = 1; seed <= 5; seed++) {
      assertThat(starts("replicate,shard=4", seed, kind))
          .as("seed=%d", seed)
          .hasSize(2)
          .last()
          .satisfies(step -> assertThat((Long) step % 100).isNotZero());
    }
  }

  @Test
  void givenNobodyWithTheSamePart_whenARankIsLost_thenAllGoBackToTheNewestSnapshot() {
    assertThat(starts("shard", 1, HostKind.CORE)).hasSize(2).last().isEqualTo(100L);
  }

  private static final String SMALLER = "job.min-workers = 2, policy.a.replace = false\n";

  @Test
  void givenNobodyToTakeThePlace_whenARankIsLost_thenTheGroupShrinksByAWholeReplica() {
    var sizes = new ArrayList<Integer>();
    var drill = DRILL.formatted("replicate,shard=4") + SMALLER;
    var starts = starts(drill, 1, HostKind.CORE, sizes);
    assertThat(sizes).containsExactly(8, 4);
    assertThat(starts).last().satisfies(step -> assertThat((Long) step % 100).isNotZero());
  }

  @Test
  void givenABatchThatIsSharedEvenly_whenTheGroupShrinks_thenToANumberThatCanShareIt() {
    var sizes = new ArrayList<Integer>();
    var drill = DRILL.formatted("replicate,shard=1") + SMALLER;
    starts(drill, 1, HostKind.CORE, sizes);
    assertThat(sizes).containsExactly(8, 7);
    sizes.clear();
    starts(drill + "policy.a.elastic-batch = \"24:1\"", 1, HostKind.CORE, sizes);
    assertThat(sizes).as("7 ranks cannot share 24").containsExactly(8, 6);
  }
}
