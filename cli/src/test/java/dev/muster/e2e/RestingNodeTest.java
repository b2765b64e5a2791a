package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.attach.MasterConnection;
import java.io.IOException;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A node is cordoned and uncordoned as the autopilot asks, and its worker keeps its process. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class RestingNodeTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenSharedMoments_whenANodeRests_thenNoStepIsLost() throws IOException {
    var more = "--agents 3 --min-workers 1 --spares 0 -Dmuster.worker.settings.zero=1";
    var run = muster.run(SmallModel.flags(2, 1_000_000, more.split(" ")));
    final var slow = run.awaitStep(20).ranks().getFirst();
    try (var master = MasterConnection.attach(run.masterPid())) {
      assertThat(master.rest(slow.node(), true, "a test").message()).endsWith(" is cordoned");
      var without =
          run.awaitProgress(
              "a group without " + slow.node(),
              now ->
                  now.ranks().size() == 2
                      && now.ranks().stream().noneMatch(rank -> rank.node().equals(slow.node())));
      run.awaitStep(without.step() + 20);
      assertThat(master.rest(slow.node(), false, "a test").accepted()).isTrue();
      var other = without.ranks().getFirst().node();
      assertThat(master.rest(other, true, "a test").message()).endsWith(" is cordoned");
      var again =
          run.awaitProgress(
              "the former worker of " + slow.node(),
              now -> MusterProcess.pids(now).contains(slow.pid()));
      run.awaitStep(again.step() + 20);
      muster.command(run.folder(), "stop", run.folder().root().toString());
    }
    var result = run.awaitResult();
    assertThat(result.recoveries()).isEmpty();
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(run.events("generation.formed"))
        .hasSize(3)
        .allMatch(formed -> ((Number) formed.fields().get("lostSteps")).longValue() == 0);
  }
}
