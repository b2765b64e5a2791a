package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.NODE;
import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.groupRevoked;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two workers of one node in a group, whose job is to end. */
class FinalStepHaltTest {
  private static final Generation ONE = new Generation(1);

  private final AgentFixture node = new AgentFixture();

  @BeforeEach
  void trainGroup() {
    node.checkpoint = new JobSpec.Checkpoint(10, 1, 0, 60_000_000_000L, 3, 0, "", BulkCarrier.AUTO);
    node.welcomed().ready(2);
    for (int i = 0; i < 2; i++) {
      says(i, new FromWorker.Ready("tokens", null, null, FromWorker.Ready.SAVES));
    }
    node.running(2).clear();
  }

  private void says(int worker, FromWorker message) {
    node.on(new AgentEvent.Said(worker(worker), message));
  }

  private List<ToWorker> told(int worker) {
    return node.fx.performed.stream()
        .filter(AgentAction.Tell.class::isInstance)
        .map(AgentAction.Tell.class::cast)
        .filter(tell -> tell.worker().equals(worker(worker)))
        .map(AgentAction.Tell::message)
        .toList();
  }

  private void ends(long step) {
    node.order(new ToAgent.SaveLast(ONE, "the job ends"));
    node.on(groupRevoked(1, step));
  }

  @Test
  void givenMembersThatHalt_whenTheyTellHowFar_thenTheMasterHearsTheLeast() {
    node.order(new ToAgent.Halt(ONE));
    assertThat(told(0)).containsExactly(new ToWorker.Halt(1));
    assertThat(told(1)).containsExactly(new ToWorker.Halt(1));
    says(0, new FromWorker.Halted(1, 8, 7, null));
    assertThat(node.sent(ToMaster.Halted.class)).as("not before all have told").isEmpty();
    says(1, new FromWorker.Halted(1, 8, 8, null));
    says(0, new FromWorker.Halted(1, 8, 8, null));
    assertThat(node.sent(ToMaster.Halted.class))
        .containsExactly(
            new ToMaster.Halted(NODE, ONE, 8, 7, 8, false),
            new ToMaster.Halted(NODE, ONE, 8, 8, 8, false));
  }

  @Test
  void givenAStateThatAllHold_whenTheJobEnds_thenOneSavesIt_andTheMasterIsToldAfterwards() {
    ends(8);
    assertThat(told(0)).contains(new ToWorker.SaveLast(1, 0, 1));
    assertThat(told(1)).noneMatch(ToWorker.SaveLast.class::isInstance);
    assertThat(node.lastRevoked()).as("at once").isPresent();
    assertThat(node.sent(ToMaster.LastSaved.class)).isEmpty();
    says(0, new FromWorker.LastSaved(1, 8, null));
    assertThat(node.sent(ToMaster.LastSaved.class))
        .containsExactly(new ToMaster.LastSaved(NODE, ONE));
    node.order(new ToAgent.SaveLast(ONE, "asked by another master"));
    assertThat(node.sent(ToMaster.LastSaved.class)).hasSize(2);
  }

  @Test
  void givenWhoSavesDies_whenTheJobEnds_thenNobodyWaitsForIt() {
    ends(8);
    node.on(new AgentEvent.Disconnected(worker(0), "reset"));
    assertThat(node.sent(ToMaster.LastSaved.class)).hasSize(1);
  }

  @Test
  void givenASnapshotOfTheLastStep_whenTheJobEnds_thenItIsNotMadeAgain() {
    says(0, new FromWorker.Saved(1, 10, null, null));
    ends(10);
    assertThat(told(0)).noneMatch(ToWorker.SaveLast.class::isInstance);
    assertThat(node.sent(ToMaster.LastSaved.class)).hasSize(1);
  }

  @Test
  void givenAWorkerThatKnowsNoHalt_whenTheJobEnds_thenItIsStoppedWhereItIs() {
    node.launchReady(2);
    node.form(2, 8, 0, List.of(2), 0, 2).clear();
    node.order(new ToAgent.Halt(new Generation(2)));
    node.on(groupRevoked(2, 8));
    assertThat(told(0)).noneMatch(ToWorker.Halt.class::isInstance);
    assertThat(node.lastRevoked()).isPresent();
  }
}
