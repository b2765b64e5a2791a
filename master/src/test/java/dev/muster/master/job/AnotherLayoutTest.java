package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.revokedHolding;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Snapshot;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * Ranks that hold a model together lose one that is not replaced: two nodes with two ranks each.
 */
class AnotherLayoutTest {
  private static final NodeId STAYS = new NodeId("a");
  private static final NodeId GOES = new NodeId("b");
  private static final Generation FIRST = new Generation(1);
  private static final List<Integer> HALVES = List.of(0, 1, 0, 1);

  private DrivenJob job;

  /** Four that made ten steps a second. */
  private void trains(String mesh) {
    job = new DrivenJob(DrivenJob.inParts(4, 2, mesh));
    trainsAsItIs();
  }

  private void trainsAsItIs() {
    job.withSlots(2);
    for (var node : List.of(STAYS, GOES)) {
      job.registers(node, 1);
      job.passes(SECOND);
      starts(node, 0, 1);
    }
    job.trains(1);
    job.passes(15 * SECOND);
    job.beats(STAYS, FIRST, 150);
  }

  private void starts(NodeId node, int... numbers) {
    for (int number : numbers) {
      var worker = new WorkerId(node, number);
      job.says(node, new ToMaster.WorkerReady(worker, 1, "tokens", true, "127.0.0.1:1"));
    }
  }

  /**
   * The group is over on the node that is left.
   *
   * @param step its members hold
   */
  private void ends(long step, Snapshot... snapshots) {
    job.says(STAYS, revoked(job.revoked(STAYS), step, snapshots));
  }

  private ToMaster.Revoked revoked(Generation generation, long step, Snapshot... snapshots) {
    var survivors =
        IntStream.range(0, 2)
            .mapToObj(number -> new ToMaster.Survivor(new WorkerId(STAYS, number), step))
            .toList();
    return revokedHolding(STAYS, generation, survivors, List.of(snapshots));
  }

  private static Snapshot[] saved(long step, int... shards) {
    return IntStream.of(shards)
        .mapToObj(shard -> new Snapshot(FIRST, step, shard, 4))
        .toArray(Snapshot[]::new);
  }

  private void loses() {
    job.loses(GOES);
    job.passes(2 * SECOND);
  }

  private ToAgent.Form form() {
    return job.latestForm();
  }

  @Test
  void givenOneCopyWithCopiesOfItsSnapshots_whenANodeIsLost_thenTheOthersGoOnFromThose() {
    trains("dp,pp=2,tp=2");
    loses();
    ends(150, saved(140, 0, 1, 2, 3));
    assertThat(form().group().worldSize()).as(job.notes()).isEqualTo(2);
    assertThat(form().startStep()).isEqualTo(140);
    assertThat(form().restore()).isEqualTo(new ToAgent.Restore(ToAgent.Medium.MEMORY, FIRST));
    assertThat(form().needState()).containsExactly(0, 1);
    assertThat(job.notes())
        .contains(
            "no replacements are expected for the lost workers: continue with 2 of 4"
                + " ranks in the layout tp=2, which makes ");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenAllPartsInMembersThatLive_whenTheLayoutChanges_thenTheySaveThemFirst() {
    trains("dp,tp=2");
    job.says(STAYS, new ToMaster.PartsHeld(STAYS, FIRST, HALVES));
    var dead = new WorkerId(GOES, 1);
    job.says(GOES, new ToMaster.WorkerExited(dead, FIRST, Exit.signal(9), 150, 0, ""));
    ends(150, saved(140, 0, 1));
    var left = List.of(new ToMaster.Survivor(new WorkerId(GOES, 0), 150));
    job.says(GOES, revokedHolding(GOES, FIRST, left, List.of(saved(140, 2, 3))));
    job.passes(5 * SECOND); // longer than it took the others to start
    assertThat(job.groups()).as("nobody gives up what it holds" + job.notes()).isEqualTo(1);
    job.says(GOES, revokedHolding(GOES, FIRST, left, List.of(saved(150, 2))));
    job.says(GOES, new ToMaster.LastSaved(GOES, FIRST));
    assertThat(job.groups()).isEqualTo(1);
    job.says(STAYS, revoked(FIRST, 150, saved(150, 0, 1)));
    job.says(STAYS, new ToMaster.LastSaved(STAYS, FIRST));
    assertThat(form().group().worldSize()).as(job.notes()).isEqualTo(3);
    assertThat(form().startStep()).isEqualTo(150);
    assertThat(form().needState()).containsExactly(0, 1, 2);
    assertThat(job.differentInReplay()).isEmpty();
  }

  /** Both ranks of the other layout hold a half, and neither half has a replica. */
  private void comesBack(long step) {
    trains("dp,pp=2,tp=2");
    loses();
    ends(150, saved(140, 0, 1, 2, 3));
    job.trains(141);
    job.passes(10 * SECOND);
    job.registers(GOES, 2);
    job.passes(SECOND);
    job.launched().subList(4, 6).forEach(worker -> starts(GOES, worker.number()));
    assertThat(job.revoked(STAYS)).as(job.notes()).isEqualTo(new Generation(2));
    job.says(STAYS, revoked(new Generation(2), step));
  }

  private static Snapshot half(long step, int shard) {
    return new Snapshot(new Generation(2), step, shard, 2);
  }

  @Test
  void givenANodeThatComesBack_whenAllAreThere_thenTheJobReturnsToItsLayoutWithoutLoss() {
    comesBack(200);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    job.says(STAYS, revoked(new Generation(2), 200, half(200, 0), half(200, 1)));
    job.says(STAYS, new ToMaster.LastSaved(STAYS, new Generation(2)));
    assertThat(form().group().worldSize()).as(job.notes()).isEqualTo(4);
    assertThat(form().startStep()).isEqualTo(200);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenMembersThatCannotSave_whenAllAreThere_thenNoStepIsGivenUpForALayout() {
    comesBack(200);
    job.says(STAYS, revoked(new Generation(2), 200, half(190, 0), half(190, 1)));
    job.says(STAYS, new ToMaster.LastSaved(STAYS, new Generation(2)));
    assertThat(form().group().worldSize()).as(job.notes()).isEqualTo(2);
    assertThat(form().startStep()).isEqualTo(200);
    job.trains(201);
    job.passes(10 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(3);
    assertThat(job.differentInReplay()).isEmpty();
  }

  /** As where a rank has no room for half of the model. */
  @Test
  void givenGroupsThatNeverTrain_whenTheyHaveTried_thenTheJobWaitsForItsOwnLayout() {
    trains("dp,pp=2,tp=2");
    loses();
    ends(150, saved(140, 0, 1, 2, 3));
    for (int tries = 2; tries <= 3; tries++) {
      job.passes(DrivenJob.LEASE_NS + 5 * SECOND); // the other node may hold a later step
      assertThat(job.groups()).as(job.notes()).isEqualTo(tries);
      var generation = form().group().generation();
      job.says(STAYS, new ToMaster.RestoreFailed(STAYS, generation, GOES, "no memory"));
      job.says(STAYS, revoked(generation, -1, saved(140, 0, 1, 2, 3)));
    }
    job.passes(10 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(3);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNobodyWhoAllowsIt_whenANodeIsLost_thenTheOthersWait() {
    job = new DrivenJob(DrivenJob.inParts(4, 2, "dp,pp=2,tp=2").trainingMeanwhile(false));
    trainsAsItIs();
    loses();
    ends(150, saved(140, 0, 1, 2, 3));
    job.passes(10 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
  }
}
