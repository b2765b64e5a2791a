package dev.muster.worker.host;

import static dev.muster.worker.agent.AgentFixtures.replicaReady;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import java.util.ArrayList;
import java.util.HashSet;
import java.util.List;
import java.util.Set;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

class SparePriorityTest {
  private static final WorkerId RANK = WorkerId.parse("n0/0");
  private static final WorkerId SPARE = WorkerId.parse("n0/1");

  private final Set<Long> low = new HashSet<>();
  private final List<Boolean> training = new ArrayList<>();
  private final SparePriority priority = new SparePriority(this::lower, training::add);

  private Runnable lower(long pid) {
    low.add(pid);
    return () -> low.remove(pid);
  }

  @BeforeEach
  void train() {
    priority.runsScript();
    priority.started(RANK, 10);
    priority.sent(RANK, new ToWorker.Form(1, 0, 1, 0, 0, -1, List.of()));
    priority.received(new FromWorker.Stepped(1, 1));
    priority.started(SPARE, 11);
  }

  @Test
  void givenTraining_whenSpareHasLoaded_thenOnlyItYields_untilTheGroupEnds() {
    priority.received(replicaReady(""));
    assertThat(low).containsExactly(11L);
    priority.received(replicaReady("samples"));
    assertThat(low).containsExactly(11L);
    priority.sent(RANK, new ToWorker.Revoke(1, "test"));
    assertThat(low).isEmpty();
  }

  @Test
  void givenRevocation_whenAnOldStepIsReported_thenNoProcessYields() {
    priority.sent(RANK, new ToWorker.Revoke(1, "test"));
    priority.received(new FromWorker.Stepped(1, 1));
    priority.started(WorkerId.parse("n0/2"), 12);
    assertThat(low).isEmpty();
    assertThat(training).containsExactly(false, true, false);
  }

  @Test
  void givenTheOnlyRankOfTheNode_whenItDies_thenTheSpareStopsYielding() {
    priority.ended(RANK);
    assertThat(low).isEmpty();
  }

  @Test
  void givenLoadingSpare_whenItGetsRank_thenItStopsYielding() {
    priority.sent(SPARE, new ToWorker.Form(2, 0, 1, 0, 0, -1, List.of()));
    assertThat(low).isEmpty();
  }
}
