package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.replicaReady;
import static dev.muster.worker.agent.AgentFixtures.workerEnded;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.ControlPage.Phase;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Ranks of an unmanaged command that report their steps. */
class AgentCommandTest {
  private static final long FLOORS_MS = 12_000; // five floors, while code may still be compiled

  private final AgentFixture agent = new AgentFixture();

  @BeforeEach
  void launch() {
    agent.managed = false;
    agent.faults = List.of(new JobSpec.Fault(1, 8), new JobSpec.Fault(1, 9));
    agent.welcomed();
    agent.standIns(3, 0, 1);
    for (int rank = 0; rank < 2; rank++) {
      agent.on(new AgentEvent.WorkerStarted(worker(rank), 1000 + rank));
    }
    agent.clear();
  }

  private void tellsSteps(int rank) {
    agent.on(new AgentEvent.Connected(worker(rank)));
    agent.on(new AgentEvent.Said(worker(rank), replicaReady("samples")));
  }

  @Test
  void givenRanksThatTellTheirSteps_whenOneHangs_thenItIsReported() {
    tellsSteps(0);
    tellsSteps(1);
    agent.page(0, 3, 7, Phase.WAITING, 70).page(1, 3, 7, Phase.COMPUTING, 70);
    agent.advanceMs(FLOORS_MS);
    assertThat(agent.sent(ToMaster.WorkerHung.class))
        .singleElement()
        .satisfies(hung -> {
          assertThat(hung.worker()).isEqualTo(worker(1));
          assertThat(hung.generation()).isEqualTo(new Generation(3));
          assertThat(hung.appliedStep()).isEqualTo(7);
        });
    assertThat(agent.sent(ToMaster.Beat.class).getLast().nodes().getFirst().maxStep()).isEqualTo(7);
  }

  @Test
  void givenASignalThatRanksAreToHear_whenTheJobEnds_thenTheyHearItAtOnce() {
    tellsSteps(0);
    agent.clear().order(new ToAgent.Shutdown(5_000 * AgentFixture.MS, "SIGUSR1", false, 10, null));
    assertThat(agent.fx.performed(AgentAction.Signal.class))
        .containsExactly(
            new AgentAction.Signal(worker(0), AgentAction.Signal.Kind.TERM, 10),
            new AgentAction.Signal(worker(1), AgentAction.Signal.Kind.TERM, 10));
  }

  @Test
  void givenConnectedRanks_whenHaltedOrRestarted_thenTheyAreToldWhichItIs() {
    tellsSteps(0);
    agent.clear().order(new ToAgent.Halt(new Generation(2)));
    agent.order(new ToAgent.Halt(new Generation(3)));
    agent.order(new ToAgent.Kill(worker(0), 5_000 * AgentFixture.MS, "rank 1 failed"));
    assertThat(agent.fx.performed(AgentAction.Tell.class))
        .containsExactly(
            new AgentAction.Tell(worker(0), new ToWorker.Halt(3)),
            new AgentAction.Tell(worker(0), new ToWorker.Revoke(3, "rank 1 failed")));
  }

  @Test
  void givenARankThatTellsNothing_whenTheOthersStall_thenNobodyIsBlamed() {
    tellsSteps(0);
    agent.page(0, 3, 7, Phase.COMPUTING, 70);
    agent.advanceMs(FLOORS_MS);
    assertThat(agent.sent(ToMaster.WorkerHung.class)).isEmpty();
  }

  @Test
  void givenARankThatEnds_whenTheOthersWaitForLong_thenNobodyIsBlamed() {
    tellsSteps(0);
    tellsSteps(1);
    agent.on(new AgentEvent.Disconnected(worker(1), "closed"));
    assertThat(agent.fx.performed(AgentAction.Signal.class)).isEmpty();
    agent.on(workerEnded(worker(1), new Exit(0, 0), agent.fx.nowNs(), 0));
    agent.page(0, 3, 7, Phase.COMPUTING, 70);
    agent.advanceMs(FLOORS_MS);
    assertThat(agent.sent(ToMaster.WorkerHung.class)).isEmpty();
  }

  private void says(int rank, FromWorker message) {
    agent.on(new AgentEvent.Said(worker(rank), message));
  }

  private void savesFiles(boolean durable) {
    for (int rank = 0; rank < 2; rank++) {
      says(rank, new FromWorker.SavesFiles(3, 0, List.of(), "", durable));
    }
  }

  private void bothSave(long step) {
    for (int rank = 0; rank < 2; rank++) {
      says(rank, new FromWorker.Saved(3, step, 1L, 1L));
    }
  }

  @Test
  void givenNewNode_whenItsRanksResumeFromFiles_thenOnlyLaterFaultsAreArmed() {
    for (int rank = 0; rank < 2; rank++) {
      says(rank, new FromWorker.SavesFiles(3, 8, List.of(), "", true));
      tellsSteps(rank);
    }
    assertThat(agent.fx.performed(AgentAction.ArmFaults.class))
        .containsExactly(
            new AgentAction.ArmFaults(List.of(new AgentAction.Trap(worker(1), 3, 1, 9))));
  }

  @Test
  void givenAnInterval_whenRanksConnectBeforeOrAfterIt_thenEachIsTold() {
    agent.on(new AgentEvent.Connected(worker(0)));
    agent.order(new ToAgent.SaveEvery(new Generation(3), 64));
    agent.on(new AgentEvent.Connected(worker(1)));

    var told = new ToWorker.SaveEvery(3, 64);
    assertThat(agent.fx.performed(AgentAction.Tell.class))
        .containsExactly(
            new AgentAction.Tell(worker(0), told), new AgentAction.Tell(worker(1), told));
  }

  @Test
  void givenDurableFiles_whenCopiesAreOrdered_thenEachRankIsPushedAndTheEndListsThem() {
    savesFiles(true);
    agent.order(new ToAgent.Copy(new Generation(3), 8, List.of()));
    bothSave(8);
    assertThat(agent.fx.performed(AgentAction.Push.class))
        .extracting(AgentAction.Push::worker)
        .containsExactly(worker(0), worker(1));

    agent.on(workerEnded(worker(0), Exit.signal(9), agent.fx.nowNs(), 8));
    assertThat(agent.lastRevoked()).isEmpty();
    agent.on(workerEnded(worker(1), Exit.signal(15), agent.fx.nowNs(), 8));
    assertThat(agent.lastRevoked().orElseThrow().generation()).isEqualTo(new Generation(3));
  }

  @Test
  void givenOrderOfPassedStep_thenTheMasterLearnsTheNewestSnapshot() {
    savesFiles(true);
    bothSave(9_000);
    agent.order(new ToAgent.Persist(new Generation(3), 8));

    assertThat(agent.sent(ToMaster.ShardsWritten.class).getLast().newestSaved()).isEqualTo(9_000);
  }

  @Test
  void givenHalt_whenTheOrderedStepIsTheLast_thenOnlyTheRanksStoreIt() {
    savesFiles(true);
    agent.order(new ToAgent.Persist(new Generation(3), 8));
    agent.order(new ToAgent.Halt(new Generation(3)));
    bothSave(8);

    assertThat(agent.fx.performed(AgentAction.Persist.class)).isEmpty();
  }

  @Test
  void givenScriptThatSavesByItself_whenItSavesOften_thenNothingIsSweptOrReported() {
    for (int step = 1; step <= 4; step++) {
      bothSave(step);
    }

    assertThat(agent.fx.performed(AgentAction.SweepSnapshots.class)).isEmpty();
    assertThat(agent.sent(ToMaster.SaveCost.class)).isEmpty();
  }

  @Test
  void givenDurableFiles_whenSnapshotFails_thenItIsNoSaveOfTheScript() {
    savesFiles(true);
    says(0, new FromWorker.SaveFailed(3, 8, "no room"));

    assertThat(agent.sent(ToMaster.CheckpointCommitted.class)).isEmpty();
  }
}
