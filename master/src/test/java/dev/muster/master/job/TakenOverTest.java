package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.savingLocally;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** A master is gone and its agents are not: the next master finds a group that trains. */
class TakenOverTest {
  private static final Generation FIRST = new Generation(1);
  private static final NodeId ONE = new NodeId("a");
  private static final NodeId TWO = new NodeId("b");
  private static final WorkerId RANK = new WorkerId(ONE, 0);
  private static final WorkerId PEER = new WorkerId(TWO, 0);

  private static DrivenJob trains(JobSpec.Checkpoint checkpoint) {
    var job = new DrivenJob(DrivenJob.config(2, 1, 2, checkpoint));
    job.registers(ONE, 1);
    job.registers(TWO, 1);
    job.ready(RANK);
    job.ready(PEER);
    job.trains(10);
    return job;
  }

  private static DrivenJob trains() {
    return trains(JobSpec.Checkpoint.OFF);
  }

  private static void back(DrivenJob job, WorkerId worker, long step) {
    job.registers(worker.node(), 1, workerReport(worker, 1, true, FIRST, step));
  }

  @Test
  void givenALargeFleet_whenItReturnsInBursts_thenNodesAreLostOnlyOnceNoneComesAnyMore() {
    var workers =
        IntStream.range(0, 70).mapToObj(n -> new WorkerId(new NodeId("n" + n), 0)).toList();
    var job = new DrivenJob(70, 1, 70);
    workers.forEach(worker -> job.registers(worker.node(), 1));
    workers.forEach(job::ready);
    job.passes(SECOND);
    job.trains(10);
    job.masterReplaced(job.journaled());
    for (int from = 0; from < 69; from += 23) {
      workers.subList(from, from + 23).forEach(worker -> back(job, worker, 10));
      job.passes(3 * SECOND);
    }
    assertThat(job.notes()).contains("70 workers").doesNotContain("is lost");
    job.passes(6 * SECOND);
    assertThat(job.notes()).containsOnlyOnce("is lost").contains("node n69 is lost");
  }

  @Test
  void givenAGroupThatTrains_whenAnotherMasterTakesOver_thenItStaysAndItsStepsCount() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    back(job, PEER, 20);
    job.passes(30 * SECOND);
    job.beats(ONE, FIRST, 50);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.revoked(ONE)).as(job.notes()).isNull();
    assertThat(job.killed()).isEmpty();
    assertThat(job.launched()).as("as many as before").hasSize(2);
    assertThat(job.differentInReplay()).isEmpty();

    job.says(ONE, new ToMaster.WorkerExited(RANK, FIRST, Exit.signal(9), 60, 0, ""));
    job.says(ONE, new ToMaster.Revoked(ONE, FIRST, List.of()));
    job.says(TWO, new ToMaster.Revoked(TWO, FIRST, List.of(new ToMaster.Survivor(PEER, 60))));
    job.ready(job.launched().getLast());
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(60);
  }

  @Test
  void givenANodeThatWentWithTheMaster_whenItDoesNotComeBack_thenTheOthersGoOnWithoutIt() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    job.passes(2 * SECOND);
    assertThat(job.revoked(ONE)).as(job.notes()).isEqualTo(FIRST);
  }

  /** No step commits without a rank of the missing node. */
  @Test
  void givenANodeThatFindsTheMasterLate_whenTheGroupMakesStepsMeanwhile_thenItIsAwaited() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    for (long step = 21; step < 31; step++) {
      job.beats(ONE, FIRST, step);
      job.passes(SECOND / 2);
    }
    assertThat(job.revoked(ONE)).as(job.notes()).isNull();
    back(job, PEER, 31);
    job.passes(30 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
  }

  /** As on busy hosts, and while the group waits for a rank that has died. */
  @Test
  void givenNodesThatAllFindTheMasterLate_whenTheyComeTogether_thenNoneIsGivenUp() {
    var job = trains();
    job.masterReplaced(job.journaled());
    job.passes(3 * SECOND);
    back(job, RANK, 20);
    job.passes(SECOND * 9 / 10);
    back(job, PEER, 20);
    job.passes(3 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.revoked(ONE)).as(job.notes()).isNull();
  }

  @Test
  void givenAGroupThatEndedMeanwhile_whenItsNodesTellSo_thenTheNextOneFormsAtOnce() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    back(job, PEER, 20);
    job.says(ONE, new ToMaster.Revoked(ONE, FIRST, List.of(new ToMaster.Survivor(RANK, 21))));
    job.says(TWO, new ToMaster.Revoked(TWO, FIRST, List.of(new ToMaster.Survivor(PEER, 21))));
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(21);
  }

  /** The leases of data ranges are in no journal. */
  @Test
  void givenRangesOfTheFormerMaster_whenAMemberWantsTheNext_thenAnotherGroupBegins() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    back(job, PEER, 20);
    job.says(ONE, new ToMaster.TakeRange(RANK, FIRST, 21, 3, 100, 4));
    assertThat(job.lent()).isEmpty();
    job.says(ONE, new ToMaster.Revoked(ONE, FIRST, List.of(new ToMaster.Survivor(RANK, 20))));
    job.says(TWO, new ToMaster.Revoked(TWO, FIRST, List.of(new ToMaster.Survivor(PEER, 20))));
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(20);
    assertThat(job.differentInReplay()).isEmpty();
  }

  /** The master sent the command to halt, and died before it had journaled the reason. */
  @Test
  void givenMembersThatStand_whenNobodyKnowsThatTheJobWasToEnd_thenTheyTrainOnInAnotherGroup() {
    var job = trains();
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    back(job, PEER, 20);
    job.says(ONE, new ToMaster.Halted(ONE, FIRST, 20, 20, 20, false));
    assertThat(job.revoked(TWO)).as(job.notes()).isEqualTo(FIRST);
  }

  @Test
  void givenACheckpointOnItsWay_whenTheMasterIsReplaced_thenItIsOrderedAgainAndOthersFollow() {
    var job = trains(savingLocally(10, 60 * SECOND, 3, 0, ""));
    job.passes(61 * SECOND);
    assertThat(job.persists()).as(job.notes()).hasSize(2);
    job.masterReplaced(job.journaled());
    back(job, RANK, 20);
    back(job, PEER, 20);
    assertThat(job.persists()).as(job.notes()).hasSize(4);
    assertThat(job.persists()).containsOnly(job.persists().getFirst());
    var order = job.persists().getFirst();
    for (var node : List.of(ONE, TWO)) {
      job.says(
          node, new ToMaster.ShardsWritten(node, FIRST, order.step(), Medium.STORAGE, "", false));
    }
    job.says(ONE, new ToMaster.CheckpointCommitted(ONE, FIRST, order.step(), ""));
    job.passes(61 * SECOND);
    assertThat(job.persists()).as(job.notes()).hasSize(6);
  }

  @Test
  void givenMembersThatGotThroughWithoutAMaster_whenTheyTellSo_thenTheLastStepIsAskedFor() {
    var job = trains(savingLocally(10, 60 * SECOND, 3, 0, ""));
    job.masterReplaced(job.journaled());
    back(job, RANK, 1_000);
    back(job, PEER, 1_000);
    for (var worker : List.of(RANK, PEER)) {
      job.says(
          worker.node(), new ToMaster.WorkerFinished(worker, FIRST, 1_000, 1.5, "00", List.of()));
    }
    assertThat(job.persists()).as(job.notes()).hasSize(2).allMatch(order -> order.step() == 1_000);
  }

  /** The former master ordered the checkpoint, and members stored it while there was no leader. */
  @Test
  void givenAnEarlierCheckpointOnItsWay_whenMembersAreThrough_thenTheLastStepFollowsIt() {
    var job = trains(savingLocally(10, 60 * SECOND, 3, 0, ""));
    job.passes(61 * SECOND);
    final var earlier = job.persists().getFirst();
    job.masterReplaced(job.journaled());
    back(job, RANK, 1_000);
    back(job, PEER, 1_000);
    for (var worker : List.of(RANK, PEER)) {
      job.says(
          worker.node(), new ToMaster.WorkerFinished(worker, FIRST, 1_000, 1.5, "00", List.of()));
    }
    for (var node : List.of(ONE, TWO)) {
      job.says(
          node, new ToMaster.ShardsWritten(node, FIRST, earlier.step(), Medium.STORAGE, "", false));
    }
    assertThat(job.persists()).as(job.notes()).noneMatch(order -> order.step() == 1_000);
    job.says(ONE, new ToMaster.CheckpointCommitted(ONE, FIRST, earlier.step(), ""));
    assertThat(job.persists().stream().filter(order -> order.step() == 1_000))
        .as(job.notes())
        .hasSize(2);
    assertThat(job.differentInReplay()).isEmpty();
  }

  private static DrivenJob plain() {
    var job = new DrivenJob(DrivenJob.plain(2, 2));
    job.registers(ONE, 1);
    job.registers(TWO, 1);
    job.passes(2 * SECOND);
    job.masterReplaced(job.journaled());
    return job;
  }

  @Test
  void givenAPlainCommand_whenAnotherMasterTakesOver_thenItsRanksRunOn() {
    var job = plain();
    var ranks = List.copyOf(job.launched());
    ranks.forEach(rank -> back(job, rank, 0));
    job.passes(30 * SECOND);
    assertThat(job.killed()).as(job.notes()).isEmpty();
    assertThat(job.launched()).isEqualTo(ranks).hasSize(2);
  }

  @Test
  void givenRanksThatGotThroughWithoutAMaster_whenTheirAgentsSaySo_thenTheJobHasSucceeded() {
    var job = plain();
    var ranks = List.copyOf(job.launched());
    for (var rank : ranks) {
      back(job, rank, 0); // its stand-in has stayed
      job.says(rank.node(), new ToMaster.WorkerExited(rank, FIRST, Exit.code(0), 0, 0, ""));
    }
    job.passes(5 * SECOND);
    assertThat(job.result().exitCode()).as(job.notes()).isZero();
  }

  @Test
  void givenARankThatIsGone_whenItsAgentDoesNotKnowHow_thenAllAreStartedAnew() {
    var job = plain();
    var ranks = List.copyOf(job.launched());
    job.registers(ranks.getFirst().node(), 1);
    back(job, ranks.getLast(), 0);
    job.passes(3 * SECOND);
    assertThat(job.killed()).as(job.notes()).containsExactly(ranks.getLast());
  }
}
