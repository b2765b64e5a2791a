package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.savingLocally;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;

/** Three nodes with one slot each, and a command of two ranks. */
class StandInGroupTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");
  private static final Generation FIRST = new Generation(1);
  private DrivenJob job;

  private void starts(int minWorkers, NodeId... nodes) {
    var spec = DrivenJob.plain(2, minWorkers, 2).job().with(savingLocally(10, 0, 1, 0, ""));
    job = new DrivenJob(DrivenJob.config(spec, 2).withRanksPerAgent(1)).withLine(1, Map.of());
    List.of(nodes).forEach(node -> job.registers(node, 1));
    job.passes(3 * SECOND);
  }

  private void savesFiles(NodeId... nodes) {
    List.of(nodes)
        .forEach(
            node -> job.says(node, new ToMaster.SavesFiles(node, FIRST, 0, List.of(), "", true)));
  }

  private void exits(NodeId node, Exit exit) {
    var worker = job.latestForm().group().on(node).getFirst().worker();
    job.says(node, new ToMaster.WorkerExited(worker, FIRST, exit, 40, 0, ""));
  }

  private List<NodeId> nodes() {
    return job.latestForm().group().nodes();
  }

  @Test
  void givenSnapshots_whenNodeIsCordoned_thenTheRanksHalt_andTheSpareNodeTakesOver() {
    starts(2, A, B, C);
    savesFiles(A, B);

    assertThat(job.rested(B, true).accepted()).isTrue();
    assertThat(job.halted()).containsExactly(A, B);
    exits(A, Exit.code(143));
    exits(B, Exit.code(143));
    job.passes(2 * SECOND);

    assertThat(nodes()).as(job.notes()).containsExactly(A, C);
    assertThat(job.notes()).doesNotContain("restarting:");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNoSnapshots_whenNodeIsCordoned_thenItIsRefused() {
    starts(2, A, B, C);

    assertThat(job.rested(B, true).text()).contains("Muster holds no state");
    assertThat(job.halted()).isEmpty();
  }

  @Test
  void givenSnapshots_whenNodeJoins_thenTheRanksHaltBeforeTheGroupGrows() {
    starts(1, A);
    savesFiles(A);

    job.registers(B, 1);
    job.passes(2 * SECOND);
    assertThat(job.halted()).containsExactly(A);
    exits(A, Exit.code(143));

    assertThat(nodes()).as(job.notes()).containsExactly(A, B);
    assertThat(job.latestForm().meeting().restarts()).isOne();
  }

  @Test
  void givenLostNode_whenTheOtherRankHasEnded_thenNoLeaseIsWaitedFor() {
    starts(2, A, B, C);

    job.loses(B);
    job.passes(2 * SECOND);
    exits(A, Exit.signal(15));

    assertThat(nodes()).as(job.notes()).containsExactly(A, C);
  }

  @Test
  void givenSpareNode_thenItsEmptySlotIsNotShownAsWarmSpare() {
    starts(2, A, B, C);

    assertThat(job.progress().ranks()).hasSize(2);
    assertThat(job.progress().spares()).isZero();
    assertThat(job.progress().spareWorkers()).isEmpty();
  }

  @Test
  void givenLostSpareNode_thenNothingIsChargedOrRestarted() {
    starts(2, A, B, C);

    job.loses(C);
    job.passes(5 * SECOND);

    assertThat(job.notes()).contains("node c is lost").doesNotContain("restarting:");
    assertThat(job.groups()).isOne();
  }

  @Test
  void givenNodeWhoseRankHasSucceeded_whenItIsLost_thenTheJobStillSucceeds() {
    starts(2, A, B);
    exits(B, Exit.code(0));

    job.loses(B);
    job.passes(5 * SECOND);
    exits(A, Exit.code(0));

    assertThat(job.result().exitCode()).as(job.notes()).isZero();
    assertThat(job.groups()).isOne();
  }

  @Test
  void givenRankZeroThatHasSucceeded_whenTheOtherIsKilled_thenBothAreRestarted() {
    starts(2, A, B);
    exits(A, Exit.code(0));
    exits(B, Exit.signal(9));
    job.passes(2 * SECOND);

    assertThat(job.result()).isNull();
    assertThat(job.launched()).as(job.notes()).hasSize(4);
  }

  @Test
  void givenNodeThatWasDeclaredDead_whenItReturnsWithItsRank_thenThatRankJoinsNoGroup() {
    starts(2, A, B);
    final var stale = job.latestForm().group().worker(1);
    job.loses(B);
    job.passes(2 * SECOND);
    exits(A, Exit.signal(15));

    job.registers(B, 1, new ToMaster.WorkerReport(stale, 1, true, FIRST, 40, ""));
    job.passes(3 * SECOND);

    assertThat(job.sent(ToAgent.Kill.class)).extracting(ToAgent.Kill::worker).contains(stale);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.latestForm().group().contains(stale)).isFalse();
  }
}
