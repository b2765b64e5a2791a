package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** Machines that reach the master and not each other. */
class UnreachableTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");
  private static final long VERDICT_NS = 5 * SECOND; // a second of waiting, and three of trying

  private DrivenJob job = new DrivenJob(3, 1, 3).apart().withSlots(1);

  private void ready(NodeId node, int number) {
    String endpoint = node.name() + ":" + number;
    var worker = new WorkerId(node, number);
    job.says(node, new ToMaster.WorkerReady(worker, 1, "tokens", false, endpoint));
  }

  private void begins() {
    for (var node : List.of(A, B, C)) {
      job.registers(node, 1);
    }
    for (var node : List.of(A, B, C)) {
      ready(node, 0);
    }
    assertThat(job.latestForm().group().nodes()).containsExactly(A, B, C);
  }

  /** All nodes of the newest group say that they left it, with this step. */
  private void left(long step) {
    var group = job.latestForm().group();
    for (var node : group.nodes()) {
      var survivors =
          group.on(node).stream().map(m -> new ToMaster.Survivor(m.worker(), step)).toList();
      job.says(node, new ToMaster.Revoked(node, group.generation(), survivors));
    }
  }

  private void cut(NodeId one, NodeId other) {
    job.blocks(one, other);
    job.blocks(other, one);
  }

  private List<NodeId> nodes() {
    return job.latestForm().group().nodes();
  }

  @Test
  void givenAPairThatFails_whenItsGroupDoesNotMeet_thenOneOfTheTwoIsLeftOutAndNamed() {
    cut(B, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);

    assertThat(nodes()).hasSize(2).contains(A);
    assertThat(job.notes())
        .contains("the job continues without node c")
        .contains("node b cannot reach node c at " + DrivenJob.bulk(C) + " (timed out)");
    assertThat(job.killed()).isEmpty();
    job.trains(5);
    assertThat(job.notes()).contains("training without [c]: node b cannot reach node c");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenOneAndTwo_whenTheyDoNotReachEachOther_thenTheTwoGoOnAfterOneTry() {
    cut(A, B);
    cut(A, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    assertThat(nodes()).containsExactlyInAnyOrder(B, C);
    assertThat(job.groups()).isEqualTo(2);
  }

  @Test
  void givenOneWay_whenItFails_thenThePairIsApart() {
    job.blocks(C, A);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    assertThat(nodes()).hasSize(2).contains(B);
    assertThat(job.notes()).contains("node c cannot reach node a at " + DrivenJob.bulk(A));
  }

  @Test
  void givenAGroupThatMeets_whenItIsSlow_thenNobodyIsLeftOut() {
    begins();
    job.passes(20 * SECOND);
    assertThat(job.trials()).isEqualTo(3);
    assertThat(job.groups()).isEqualTo(1);
    job.trains(5);
    job.passes(60 * SECOND);
    assertThat(job.trials()).isEqualTo(3);
  }

  @Test
  void givenANodeThatIsLeftOut_whenItReachesTheOthersAgain_thenTheGroupGrows() {
    cut(B, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    job.trains(5);
    job.passes(30 * SECOND);
    assertThat(job.groups()).as("nothing ends for a link that is cut").isEqualTo(2);

    job.unblocks();
    for (int s = 0; s < 60 && !new Generation(2).equals(job.revoked(A)); s++) {
      job.passes(SECOND);
    }
    left(5);
    assertThat(nodes()).containsExactlyInAnyOrder(A, B, C);
    assertThat(job.notes())
        .contains("node c and the other nodes can reach each other: it can join the group");
  }

  @Test
  void givenALinkThatIsCutForLong_whenTimePasses_thenItIsTriedEverMoreRarely() {
    cut(B, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    job.trains(5);
    int first = job.trials();
    job.passes(60 * SECOND);
    final int minute = job.trials() - first;
    job.passes(600 * SECOND);
    job.passes(600 * SECOND);
    int before = job.trials();
    job.passes(600 * SECOND);
    assertThat(minute).isBetween(4, 8); // two orders each time
    assertThat(job.trials() - before).isBetween(2, 4);
  }

  @Test
  void givenALinkThatIsCutForLong_whenItsAgentStartsAgain_thenItIsTriedAtOnce() {
    cut(B, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    job.trains(5);
    job.passes(600 * SECOND);
    job.unblocks();
    job.registers(C, 2);
    job.passes(4 * SECOND);
    assertThat(job.notes())
        .contains("node c and the other nodes can reach each other: it can join the group");
  }

  @Test
  void givenTheOnlyHolderOfTheNewestStep_whenOthersAreMore_thenItGoesOn() {
    begins();
    job.trains(5);
    cut(A, B);
    cut(A, C);
    var group = job.latestForm().group();
    for (var node : List.of(B, C, A)) {
      long step = node.equals(A) ? 6 : 5;
      var survivor = new ToMaster.Survivor(new WorkerId(node, 0), step);
      job.says(
          node,
          new ToMaster.Revoked(node, group.generation(), List.of(survivor), List.of(), step == 5));
    }
    job.passes(VERDICT_NS);
    for (var node : List.of(A, B, C)) {
      var survivor = new ToMaster.Survivor(new WorkerId(node, 0), node.equals(A) ? 6 : 5);
      var next = job.latestForm().group().generation();
      job.says(node, new ToMaster.Revoked(node, next, List.of(survivor)));
    }
    assertThat(nodes()).as(job.notes()).containsExactly(A);
    assertThat(job.latestForm().startStep()).isEqualTo(6);
  }

  @Test
  void givenAnotherMaster_whenItReadsTheJournal_thenItKnowsWhoIsApart() {
    cut(B, C);
    begins();
    job.passes(VERDICT_NS);
    left(0);
    job.trains(5);
    final int groups = job.groups();
    job.masterReplaced(job.journaled());
    for (var node : List.of(A, B, C)) {
      var report =
          new ToMaster.WorkerReport(
              new WorkerId(node, 0),
              1,
              true,
              node.equals(C) ? new Generation(1) : job.latestForm().group().generation(),
              5,
              node.name() + ":0");
      job.registers(node, 1, report);
    }
    left(5);
    job.passes(SECOND);
    assertThat(job.groups()).isEqualTo(groups + 1);
    assertThat(nodes()).as(job.notes()).hasSize(2).contains(A);
  }

  @Test
  void givenPlainCommands_whenAPairFails_thenItIsKnownBeforeTheirRanksAreStarted() {
    job = new DrivenJob(DrivenJob.plain(3, 1, 3)).apart().withSlots(1);
    cut(B, C);
    for (var node : List.of(A, B, C)) {
      job.registers(node, 1);
    }
    job.passes(10 * SECOND);
    assertThat(job.launched()).extracting(WorkerId::node).containsExactly(A, B);
    assertThat(job.notes()).contains("running without [c]: node b cannot reach node c");
  }
}
