package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A node has no ranks for a while, and no step is lost for it. */
class RestTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final long STEP = 10;

  private static DrivenJob trains(int minWorkers) {
    var job = new DrivenJob(2, minWorkers, 2).withSlots(1);
    job.registers(A, 1);
    job.registers(B, 1);
    List.copyOf(job.launched()).forEach(job::ready);
    job.trains(STEP);
    return job;
  }

  private static void leaves(DrivenJob job, NodeId node, long generation, long step) {
    var survivor = new ToMaster.Survivor(new WorkerId(node, 0), step);
    job.says(node, new ToMaster.Revoked(node, new Generation(generation), List.of(survivor)));
  }

  private static DrivenJob withoutB() {
    var job = trains(1);
    assertThat(job.rested(B, true).accepted()).isTrue();
    leaves(job, A, 1, STEP);
    leaves(job, B, 1, STEP);
    assertThat(job.latestForm().group().nodes()).as(job.notes()).containsExactly(A);
    assertThat(job.latestForm().startStep()).isEqualTo(STEP);
    return job;
  }

  @Test
  void givenANodeThatRests_whenWoken_thenTheGroupGrowsByItsFormerWorker() {
    var job = withoutB();
    job.trains(STEP + 5);
    job.passes(SECOND);
    assertThat(job.revoked(A)).isEqualTo(new Generation(1));
    assertThat(job.rested(B, true).text()).isEqualTo("node b is already cordoned");
    assertThat(job.rested(B, false).accepted()).isTrue();
    leaves(job, A, 2, STEP + 5);
    assertThat(job.latestForm().group().nodes()).as(job.notes()).containsExactly(A, B);
    assertThat(job.latestForm().startStep()).isEqualTo(STEP + 5);
    assertThat(job.killed()).isEmpty();
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenANodeThatRests_whenTheOthersDie_thenItGoesOnWithWhatItHolds() {
    var job = withoutB();
    var second = new Generation(2);
    job.says(A, new ToMaster.WorkerExited(new WorkerId(A, 0), second, Exit.signal(9), STEP, 0, ""));
    job.says(A, new ToMaster.Revoked(A, second, List.of()));
    assertThat(job.notes()).contains("node b is uncordoned: the other nodes have too few workers");
    job.ready(job.launched().getLast());
    assertThat(job.latestForm().group().nodes()).contains(B);
    assertThat(job.latestForm().startStep()).isEqualTo(STEP);
  }

  /** As after --resume, whose autopilot knows of no rest and would end none. */
  @Test
  void givenANodeThatRests_whenItsAgentIsANewOne_thenItTakesPartAgain() {
    var job = withoutB();
    job.trains(STEP + 5);
    job.registers(B, 2);
    assertThat(job.notes()).contains("node b is uncordoned: its agent was restarted");
    job.ready(job.launched().getLast());
    leaves(job, A, 2, STEP + 5);
    assertThat(job.latestForm().group().nodes()).as(job.notes()).containsExactly(A, B);
  }

  @Test
  void givenANodeWithAllRanks_whenItIsToRest_thenThatIsRefused() {
    var job = withoutB();
    job.trains(STEP + 5);
    job.rested(B, false);
    assertThat(job.rested(A, true).text()).startsWith("node a has all ranks");
  }

  @Test
  void givenANodeThatIsAStepAhead_whenItIsToRest_thenItStays() {
    var job = trains(1);
    job.rested(B, true);
    leaves(job, A, 1, STEP);
    leaves(job, B, 1, STEP + 1);
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(STEP + 1);
  }

  @Test
  void givenARestThatCannotBe_whenAskedFor_thenTheAnswerSaysWhyAndTheGroupStays() {
    var job = trains(2);
    assertThat(job.rested(B, true).text()).contains("ready=1 min-workers=2");
    assertThat(job.rested(new NodeId("c"), true).text()).contains("no such node");
    assertThat(job.rested(B, false).text()).isEqualTo("node b is not cordoned");
    assertThat(job.notes()).doesNotContain("generation 1 ends");
  }
}
