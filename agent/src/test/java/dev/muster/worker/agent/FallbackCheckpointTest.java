package dev.muster.worker.agent;

import static dev.muster.worker.agent.AgentFixture.worker;
import static dev.muster.worker.agent.AgentFixtures.groupRevoked;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.job.BulkCarrier;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.worker.agent.AgentAction.AbandonFallback;
import dev.muster.worker.agent.AgentAction.StoreFallback;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Two workers of one node, which have a snapshot of step 10 when their group halts. */
class FallbackCheckpointTest {
  private static final Generation ONE = new Generation(1);
  private static final long AFTER_MS = FallbackCheckpoint.AFTER_NS / AgentFixture.MS;
  private static final ToAgent.Halt STOP = new ToAgent.Halt(ONE);
  private static final ToAgent.Halt DRAIN =
      new ToAgent.Halt(ONE, true, ToAgent.Halt.UNKNOWN, List.of());

  private final AgentFixture node = new AgentFixture();
  private long persistNs = 60_000_000_000L;

  private void welcome() {
    node.checkpoint = new JobSpec.Checkpoint(10, 1, 0, persistNs, 3, 0, "", BulkCarrier.AUTO);
    node.welcomed();
  }

  private void trainManaged() {
    welcome();
    node.ready(2);
    bothSay(new FromWorker.Ready("tokens", null, null, FromWorker.Ready.SAVES));
    node.running(2);
    says(0, saved(10));
  }

  private void trainStandIns(boolean durable) {
    node.managed = false;
    welcome();
    node.standIns(1, 0, 1);
    bothSay(new FromWorker.SavesFiles(1, 0, List.of(), "", durable));
    bothSay(saved(10));
  }

  private static FromWorker saved(long step) {
    return new FromWorker.Saved(1, step, null, null);
  }

  private static FromWorker reserve(boolean last) {
    return new FromWorker.Reserve(1, 11, 0, 2, 2, false, false, last, null, null, null);
  }

  private void says(int worker, FromWorker message) {
    node.on(new AgentEvent.Said(worker(worker), message));
  }

  private void bothSay(FromWorker message) {
    says(0, message);
    says(1, message);
  }

  private List<StoreFallback> stores() {
    return node.fx.performed(StoreFallback.class);
  }

  private List<AbandonFallback> abandoned() {
    return node.fx.performed(AbandonFallback.class);
  }

  @Test
  void givenLongStep_whenManagedWorkersStop_thenTheSnapshotIsStoredOnce() {
    trainManaged();
    node.order(STOP).advanceMs(AFTER_MS / 2).order(STOP);
    assertThat(stores()).isEmpty();
    node.advanceMs(AFTER_MS / 2);
    assertThat(stores()).containsExactly(new StoreFallback(List.of(worker(0)), 1, 10, false));
    node.order(STOP).advanceMs(AFTER_MS);
    assertThat(stores()).hasSize(1);
    assertThat(abandoned()).isEmpty();
  }

  @Test
  void givenShortStep_whenItsSaveBegins_thenNoOlderSnapshotIsStored() {
    trainManaged();
    node.order(STOP).order(new ToAgent.SaveLast(ONE, "the job ends")).on(groupRevoked(1, 11));
    node.advanceMs(AFTER_MS);
    assertThat(stores()).isEmpty();
  }

  @Test
  void givenWriteUnderWay_whenTheStepEnds_thenTheWriteGivesWayToTheLastSave() {
    trainManaged();
    node.order(STOP).advanceMs(AFTER_MS).order(new ToAgent.SaveLast(ONE, "the job ends"));
    assertThat(abandoned()).as("the members are still in their step").isEmpty();
    node.on(groupRevoked(1, 11));
    assertThat(abandoned()).hasSize(1);
  }

  @Test
  void givenWriteUnderWay_whenTheMasterOrdersShards_thenTheWriteGivesWay() {
    trainManaged();
    node.order(STOP).advanceMs(AFTER_MS);
    node.order(new ToAgent.Salvage(1, ONE, 10, 1, List.of(new ToAgent.Cut(0, 0)), false));
    assertThat(abandoned()).hasSize(1);
  }

  @Test
  void givenManagedWorkers_whenDrained_thenNothingIsStored() {
    trainManaged();
    node.order(DRAIN).advanceMs(AFTER_MS);
    assertThat(stores()).isEmpty();
  }

  @Test
  void givenCheckpointsAreOff_whenStopped_thenNothingIsStored() {
    persistNs = 0;
    trainManaged();
    node.order(STOP).advanceMs(AFTER_MS);
    assertThat(stores()).isEmpty();
  }

  @Test
  void givenStandIns_whenOneHasBegunAnotherSnapshot_thenTheStepThatAllHoldIsStored() {
    trainStandIns(true);
    node.order(DRAIN);
    bothSay(saved(20));
    says(0, saved(30));
    node.advanceMs(AFTER_MS);
    assertThat(stores())
        .containsExactly(new StoreFallback(List.of(worker(0), worker(1)), 1, 20, false));
  }

  @Test
  void givenWriteUnderWay_whenStandInsTakeTheirLastSnapshot_thenTheWriteGivesWay() {
    trainStandIns(true);
    node.order(STOP).advanceMs(AFTER_MS);
    says(0, reserve(false));
    assertThat(abandoned()).isEmpty();
    bothSay(reserve(true));
    assertThat(abandoned()).hasSize(1);
  }

  @Test
  void givenStandInsThatStoreTheirNewestSnapshot_whenThatTakesLong_thenItIsNotWrittenTwice() {
    trainStandIns(true);
    node.order(STOP);
    bothSay(new FromWorker.Persist(1, 10, true, true, null));
    node.advanceMs(AFTER_MS);
    assertThat(stores()).isEmpty();
  }

  @Test
  void givenScriptThatStoresItsOwnSaves_whenStopped_thenNothingIsStored() {
    trainStandIns(false);
    node.order(STOP).advanceMs(AFTER_MS);
    assertThat(stores()).isEmpty();
  }
}
