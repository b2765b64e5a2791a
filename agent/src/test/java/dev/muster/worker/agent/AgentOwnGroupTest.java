package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.workerEnded;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Survivor;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/**
 * Groups that their members make, as PyTorch does: the agent knows only what each says it holds.
 */
class AgentOwnGroupTest {
  private static final long FLOOR_MS = 2_000;

  private final AgentFixture a = new AgentFixture();

  @BeforeEach
  void train() {
    a.groups = JobSpec.Groups.TRAINER;
    a.welcomed().ready(3).running(3).clear();
  }

  private void ended(int number) {
    a.on(workerEnded(worker(number), Exit.signal(9), a.fx.nowNs(), 0));
  }

  private void left(int number, long step) {
    a.on(new AgentEvent.Said(worker(number), new FromWorker.Left(1, step, null)));
  }

  @Test
  void givenAMemberDies_whenTheOthersHaveLeft_thenTheMasterHearsWhatEachHolds() {
    ended(1);
    left(0, 41);
    assertThat(a.lastRevoked()).isEmpty();
    left(2, 42); // its update was done, the other's was not
    var revoked = a.lastRevoked().orElseThrow();
    assertThat(revoked.survivors())
        .containsExactly(new Survivor(worker(0), 41), new Survivor(worker(2), 42));
    assertThat(revoked.inDoubt()).isTrue(); // members elsewhere may hold more
    assertThat(a.fx.performed(AgentAction.RevokeGroup.class)).isEmpty();
  }

  @Test
  void givenAMemberAboutToExit_whenTheMasterRevokes_thenItHoldsNoState() {
    a.on(new AgentEvent.Said(worker(1), new FromWorker.Failed(1, 41, "KeyError")));
    a.order(new ToAgent.Revoke(new Generation(1), "the saved state was not loaded"));
    left(0, 41);
    left(2, 41);
    assertThat(a.lastRevoked().orElseThrow().survivors()).contains(new Survivor(worker(1), -1));
  }

  /** Members wait for each other before each step. */
  @Test
  void givenAMemberForWhomNobodyHasGoneOn_thenMembersElsewhereHoldNoLaterStep() {
    ended(1);
    a.on(new AgentEvent.Said(worker(0), new FromWorker.Left(1, 41, 42L)));
    a.on(new AgentEvent.Said(worker(2), new FromWorker.Left(1, 41, 41L)));
    assertThat(a.lastRevoked().orElseThrow().inDoubt()).isFalse();
  }

  @Test
  void givenMembersThatAllAskedForAStep_thenMembersElsewhereMayHoldIt() {
    ended(1);
    a.on(new AgentEvent.Said(worker(0), new FromWorker.Left(1, 41, 42L)));
    a.on(new AgentEvent.Said(worker(2), new FromWorker.Left(1, 41, 42L)));
    assertThat(a.lastRevoked().orElseThrow().inDoubt()).isTrue();
  }

  @Test
  void givenAMemberThatLostAPeerElsewhere_whenItLeaves_thenTheGroupEndsForAll() {
    left(0, 7);
    assertThat(a.fx.performed(AgentAction.Tell.class)).hasSize(3);
    left(1, 7);
    left(2, -1); // in the middle of its update
    assertThat(a.lastRevoked().orElseThrow().survivors())
        .containsExactly(
            new Survivor(worker(0), 7), new Survivor(worker(1), 7), new Survivor(worker(2), -1));
  }

  @Test
  void givenAMemberThatDoesNotLeave_whenItWouldCountAsHung_thenItIsKilledAndTheOthersGoOn() {
    a.order(new ToAgent.Revoke(new Generation(1), "test"));
    left(0, 5);
    left(2, 5);
    a.advanceMs(FLOOR_MS - 100);
    assertThat(a.fx.performed(AgentAction.Signal.class)).isEmpty();
    a.advanceMs(200);
    assertThat(a.fx.performed(AgentAction.Signal.class))
        .containsExactly(new AgentAction.Signal(worker(1), AgentAction.Signal.Kind.KILL));
    assertThat(a.lastRevoked().orElseThrow().survivors())
        .containsExactly(
            new Survivor(worker(0), 5), new Survivor(worker(1), -1), new Survivor(worker(2), 5));
  }

  @Test
  void givenMemberStillInItsStep_whenTheJobEnds_thenTheMasterHearsOfTheSnapshotsMeanwhile() {
    a.order(new ToAgent.SaveLast(new Generation(1), "the job ends"));
    left(0, 5);
    left(2, 5);
    a.advanceMs(FLOOR_MS - 100);
    assertThat(a.sent(ToMaster.SnapshotsHeld.class)).hasSize(1);
    assertThat(a.lastRevoked()).isEmpty();
    left(1, 5);
    assertThat(a.lastRevoked().orElseThrow().survivors()).hasSize(3);
  }

  @Test
  void givenTheNextGroup_whenTheTimeToLeaveTheFormerIsOver_thenNobodyIsKilled() {
    ended(1);
    left(0, 5);
    left(2, 5);
    a.form(2, 5, 0, List.of(), 0, 2);
    a.advanceMs(FLOOR_MS + 1_000); // and the lease has not ended
    assertThat(a.fx.performed(AgentAction.Signal.class)).isEmpty();
    assertThat(a.sent(ToMaster.Revoked.class)).hasSize(1);
  }
}
