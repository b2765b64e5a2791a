package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.MS;
import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.launchWorker;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A start waits for a while if shared memory is full or absent. */
class HinderedStartTest {
  private final AgentFixture node = new AgentFixture().welcomed();

  @BeforeEach
  void launchWithoutRoom() {
    node.order(launchWorker(worker(0)));
    hinder();
  }

  private void hinder() {
    node.on(new AgentEvent.StartHindered(launches().getLast(), "no room"));
  }

  private List<AgentAction.LaunchProcess> launches() {
    return node.fx.performed(AgentAction.LaunchProcess.class);
  }

  @Test
  void givenNoRoom_whenItLasts_thenTheStartIsRepeatedAndFailsOnlyAfterTheLimit() {
    for (int second = 1; second * 1_000 * MS <= Crew.HINDERED_NS_MAX; second++) {
      assertThat(node.sent(ToMaster.WorkerExited.class)).isEmpty();
      var beat = node.advanceMs(1_000).sent(ToMaster.Beat.class).getLast().nodes().getFirst();
      node.order(new ToAgent.Lease(beat.sequence(), Generation.NONE, false));
      assertThat(launches()).hasSize(second + 1);
      hinder();
    }
    assertThat(node.sent(ToMaster.WorkerExited.class))
        .extracting(ToMaster.WorkerExited::exit)
        .containsExactly(Exit.code(127));
  }

  @Test
  void givenPostponedStart_whenTheWorkerIsKilled_thenItEndsWithoutAnotherStart() {
    node.order(new ToAgent.Kill(worker(0), 0, "not needed")).advanceMs(1_000);

    assertThat(launches()).hasSize(1);
    assertThat(node.sent(ToMaster.WorkerExited.class)).hasSize(1);
  }
}
