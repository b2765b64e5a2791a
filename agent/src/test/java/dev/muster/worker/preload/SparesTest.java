package dev.muster.worker.preload;

import static dev.muster.worker.agent.AgentFixtures.replicaReady;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.worker.process.LaunchSpec;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** The workers that wait for a rank, beside a worker that recovers in place. */
class SparesTest {
  private static final WorkerId RANK = WorkerId.parse("n0/0");
  private static final WorkerId SPARE = WorkerId.parse("n0/1");

  private final SparesNode node = new SparesNode();
  private final Spares spares = new Spares(node, Path.of("unused"), 0);

  private void start(WorkerId id, long pid) {
    spares.start(
        id, new LaunchSpec("", List.of(), Map.of(), Path.of("unused"), false, 0, false), null);
    spares.started(id, pid);
  }

  @BeforeEach
  void train() {
    spares.runsScript();
    start(RANK, 10);
    spares.sent(RANK, new ToWorker.Form(1, 0, 1, 0, 0, -1, List.of()));
    spares.received(RANK, new FromWorker.Stepped(1, 1));
    start(SPARE, 11);
  }

  @Test
  void givenTraining_whenSpareHasLoaded_thenOnlyItYields_untilTheGroupEnds() {
    spares.received(SPARE, replicaReady(""));
    assertThat(node.low).containsExactly(11L);
    spares.received(SPARE, replicaReady("samples"));
    assertThat(node.low).containsExactly(11L);
    spares.sent(RANK, new ToWorker.Revoke(1, "test"));
    assertThat(node.low).isEmpty();
  }

  @Test
  void givenRevocation_whenAnOldStepIsReported_thenNoProcessYields() {
    spares.sent(RANK, new ToWorker.Revoke(1, "test"));
    spares.received(RANK, new FromWorker.Stepped(1, 1));
    start(WorkerId.parse("n0/2"), 12);
    assertThat(node.low).isEmpty();
    assertThat(node.training).containsExactly(false, true, false);
  }

  @Test
  void givenTheOnlyRankOfTheNode_whenItDies_thenTheSpareStopsYielding() {
    spares.ended(RANK);
    assertThat(node.low).isEmpty();
  }

  @Test
  void givenLoadingSpare_whenItGetsRank_thenItStopsYielding() {
    assertThat(spares.pids()).containsExactly(11L);
    spares.sent(SPARE, new ToWorker.Form(2, 0, 1, 0, 0, -1, List.of()));
    assertThat(node.low).isEmpty();
    assertThat(spares.pids()).isEmpty();
  }
}
