package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A real master seats the ranks of a command by its mesh. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class MeshPlacementTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  /** Without a mesh each node gets three ranks, and ranks 2 and 3 are on different nodes. */
  @Test
  void givenThreeTensorGroupsForTwoNodes_whenTheyStart_thenEachIsInsideOneNode() {
    var run =
        muster.run(
            "--workers=6",
            "--agents=2",
            "--mesh=TP2",
            "-Dmuster.job.last-call=1m",
            "--",
            "sh",
            "-c",
            "echo seat $RANK $GROUP_RANK $LOCAL_RANK $MUSTER_MESH $MUSTER_MODEL_AXES.");

    assertThat(run.awaitResult().exitCode()).as(run.output()).isZero();
    assertThat(run.output())
        .contains("each tensor-parallel group of 2 ranks is inside a node: groups=3 nodes=2")
        .contains("seat 0 0 0 dp,TP=2 TP.", "seat 1 0 1", "seat 2 0 2", "seat 3 0 3")
        .contains("seat 4 1 0", "seat 5 1 1");
  }
}
