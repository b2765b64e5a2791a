package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.revokedHolding;
import static dev.muster.master.job.JobFixtures.savingWithCopies;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatNoException;

import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.wiring.JournalSnapshots;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Snapshot;
import dev.muster.protocol.message.ToMaster.Survivor;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** Two nodes of one slot each are reloaded while they train step 108. */
class ReloadsTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final List<NodeId> NODES = List.of(A, B);
  private static final Generation ONE = new Generation(1);
  private static final List<String> ARGUMENTS = List.of("--lr", "0.1");
  private static final JobSpec.Checkpoint SAVES =
      savingWithCopies(10, 2, 3600 * SECOND, 3600 * SECOND, 3, 0, "");

  private DrivenJob job;

  @BeforeEach
  void train() {
    job = new DrivenJob(DrivenJob.config(2, 1, 2, SAVES)).withSlots(1);
    NODES.forEach(node -> job.registers(node, 1));
    ready(0);
    job.trains(107);
  }

  @AfterEach
  void replayDecidesTheSame() {
    assertThat(job.differentInReplay()).isEmpty();
    var config = DrivenJob.config(2, 1, 2, SAVES);
    var core = new Job(config);
    core.replay(job.journal());
    var summary = new JobEvent.Carried(ONE, 0, List.of(), List.of(), config.size());
    var snapshot = JournalSnapshots.of(core, config, new JournalEntry(0, summary, List.of()));
    assertThatNoException().isThrownBy(() -> JournalSnapshots.job(snapshot, config));
  }

  private void ready(int number) {
    NODES.forEach(node -> job.ready(new WorkerId(node, number)));
  }

  private void exits(NodeId node, int number, Exit exit, String error) {
    job.says(node, new ToMaster.WorkerExited(new WorkerId(node, number), ONE, exit, 0, 0, error));
  }

  private void leave(Generation generation, List<Survivor> survivors, NodeId node, boolean saved) {
    var held =
        saved ? List.of(new Snapshot(ONE, 108, NODES.indexOf(node), 2)) : List.<Snapshot>of();
    job.says(node, revokedHolding(node, generation, survivors, held));
  }

  private void haltAndSave(boolean succeeds) {
    assertThat(job.reloaded(ARGUMENTS).accepted()).isTrue();
    for (boolean stands : List.of(false, true)) {
      assertThat(job.revoked(A)).isNull();
      NODES.forEach(node -> job.says(node, new ToMaster.Halted(node, ONE, 108, 108, 108, stands)));
    }
    for (boolean saved : List.of(false, succeeds)) {
      NODES.forEach(n -> leave(ONE, List.of(new Survivor(new WorkerId(n, 0), 108)), n, saved));
    }
    assertThat(job.reloads()).as("not before the snapshot").isEmpty();
    NODES.forEach(node -> job.says(node, new ToMaster.LastSaved(node, ONE)));
  }

  private void replaceWorkers() {
    haltAndSave(true);
    exits(A, 0, Exit.code(0), "");
    assertThat(job.launched()).as("not while one holds its GPU").hasSize(2);
    exits(B, 0, Exit.code(0), "");
    assertThat(job.launched()).endsWith(new WorkerId(A, 1), new WorkerId(B, 1)).hasSize(4);
  }

  private void failAtStart() {
    replaceWorkers();
    exits(A, 1, Exit.code(1), "SyntaxError: invalid syntax");
    assertThat(job.killed()).containsExactly(new WorkerId(B, 1));
    exits(B, 1, Exit.signal(9), "");
  }

  private void startsFromSnapshot() {
    assertThat(job.latestForm().group().worldSize()).isEqualTo(2);
    assertThat(job.latestForm().startStep()).isEqualTo(108);
    assertThat(job.latestForm().restore())
        .isEqualTo(new ToAgent.Restore(ToAgent.Medium.MEMORY, ONE));
    job.trains(109);
    assertThat(job.notes()).contains("took over after step 108").doesNotContain("recovered in");
  }

  @Test
  void givenReload_whenItHasTrained_thenNewMastersAndNodesKeepItsArguments() {
    replaceWorkers();
    ready(1);
    startsFromSnapshot();

    job.reloads().clear();
    job.masterReplaced(job.journaled());
    job.registers(new NodeId("c"), 1);
    assertThat(job.reloads())
        .containsExactly(new ToAgent.Reload(new Revision(1, ARGUMENTS, Map.of()), List.of()));
  }

  @Test
  void givenNewWorkersThatLoadForMinutes_whenTheyProgress_thenTheReloadWaits() {
    replaceWorkers();
    for (int i = 0; i < 10; i++) {
      NODES.forEach(n -> job.says(n, new ToMaster.Starting(n, List.of(new WorkerId(n, 1)), "")));
      job.passes(15 * SECOND);
    }
    ready(1);
    startsFromSnapshot();
  }

  @Test
  void givenASnapshotThatTakesMinutes_whenItProgresses_thenTheReloadWaits() {
    job.reloaded(ARGUMENTS);
    for (boolean stands : List.of(false, true)) {
      NODES.forEach(node -> job.says(node, new ToMaster.Halted(node, ONE, 108, 108, 108, stands)));
    }
    NODES.forEach(n -> leave(ONE, List.of(new Survivor(new WorkerId(n, 0), 108)), n, false));
    for (int i = 0; i < 10; i++) {
      job.says(A, new ToMaster.Fetching(A, ONE));
      job.passes(15 * SECOND);
    }
    assertThat(job.notes()).doesNotContain("reload 1 is dropped");
    job.passes(60 * SECOND);
    assertThat(job.notes()).contains("reload 1 is dropped");
  }

  @Test
  void givenBrokenCode_whenHoursPass_thenTheRunWaitsAndTheNextReloadContinues() {
    failAtStart();
    job.passes(3600 * SECOND);
    assertThat(job.result()).isNull();
    assertThat(job.launched()).hasSize(4);
    assertThat(job.notes()).contains("waiting for the next reload", "SyntaxError");

    assertThat(job.reloaded(null).text()).contains("--lr 0.1");
    ready(2);
    startsFromSnapshot();
  }

  @Test
  void givenNewCode_whenItsCollectivesMismatch_thenTheRunWaitsForTheNextReload() {
    replaceWorkers();
    ready(1);
    var generation = job.latestForm().group().generation();
    var kind = "collective-mismatch";
    job.says(
        A,
        new ToMaster.Anomaly(
            new WorkerId(A, 1), generation, 109, kind, List.of(1), 108, "a barrier", Map.of()));
    assertThat(job.notes()).contains("reload 1 failed before its first step: a barrier");
    assertThat(job.result()).isNull();
  }

  @Test
  void givenStateThatDoesNotFit_whenTheNextReloadComes_thenTheSameSnapshotIsRead() {
    replaceWorkers();
    ready(1);
    var second = job.latestForm().group().generation();
    job.says(A, new ToMaster.RestoreFailed(A, second, A, "[mismatch] another shape"));
    NODES.forEach(node -> exits(node, 1, Exit.signal(9), ""));
    NODES.forEach(node -> leave(second, List.of(), node, true));
    assertThat(job.shutDown()).isEmpty();

    job.reloaded(null);
    ready(2);
    startsFromSnapshot();
  }

  @Test
  void givenBrokenCode_whenStoppedAndResumed_thenTheStepIsSavedAndTheArgumentsAreDropped() {
    failAtStart();
    job.stopRequested();
    NODES.forEach(node -> job.says(node, new ToMaster.LastSaved(node, ONE)));
    NODES.forEach(node -> job.salvaged(node, ""));
    job.says(A, new ToMaster.CheckpointCommitted(A, ONE, 108, ""));
    assertThat(job.result().checkpointStep()).isEqualTo(108);

    job.reloads().clear();
    job.reopened();
    job.registers(A, 2);
    assertThat(job.reloads()).isEmpty();
    assertThat(job.launched()).hasSizeGreaterThan(4);
  }

  @Test
  void givenNewWorker_whenKilledFromOutside_thenItIsReplacedAsAlways() {
    replaceWorkers();
    exits(A, 1, Exit.signal(9), "");
    assertThat(job.launched()).contains(new WorkerId(A, 2));
    assertThat(job.notes()).doesNotContain("reload 1 failed");
  }

  @Test
  void givenNoRoomForTheSnapshot_whenReloading_thenTheFormerWorkersContinue() {
    haltAndSave(false);
    assertThat(job.reloads()).isEmpty();
    assertThat(job.latestForm().group().generation()).isEqualTo(ONE.next());
    assertThat(job.latestForm().startStep()).isEqualTo(108);
    assertThat(job.notes()).contains("reload 1 is dropped");
  }

  @Test
  void givenNodeThatWasAway_whenItReturnsWithOldCode_thenThatWorkerIsKilled() {
    haltAndSave(true);
    job.loses(B);
    job.passes(30 * SECOND);
    var old = new WorkerId(B, 0);
    job.registers(B, 1, workerReport(old, 1, true, Generation.NONE, 0));
    assertThat(job.killed()).contains(old);
  }

  @Test
  void givenRecordedRevision_whenMasterHasNoJournalOfIt_thenAgentsGetIt() {
    var recorded = new Revision(4, ARGUMENTS, Map.of());
    job.happens(new JobEvent.Revised(recorded));
    job.registers(new NodeId("c"), 1);
    assertThat(job.reloads()).containsExactly(new ToAgent.Reload(recorded, List.of()));
    assertThat(job.reloaded(null).text()).startsWith("reload 5 with the arguments --lr 0.1");
  }

  @Test
  void givenRunsWithoutState_whenReloaded_thenEachIsRefusedWithItsReason() {
    assertThat(new DrivenJob(DrivenJob.plain(2, 1)).reloaded(null).text()).contains("no state");
    assertThat(new DrivenJob(DrivenJob.script(2)).reloaded(null).text()).contains("no state");
    assertThat(job.reloaded(null).accepted()).isTrue();
    assertThat(job.reloaded(null).text()).contains("under way");
  }
}
