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

/** Operators pause a job, resume it, and change its size while it trains. */
class OperatorChangesTest {
  private static final NodeId NODE = new NodeId("n0");
  private static final WorkerId FIRST = new WorkerId(NODE, 0);
  private static final WorkerId SECOND_WORKER = new WorkerId(NODE, 1);
  private static final long STEP = 10;

  private static DrivenJob trains(DrivenJob job) {
    job.registers(NODE, 1);
    job.ready(FIRST);
    job.ready(SECOND_WORKER);
    job.trains(STEP);
    return job;
  }

  private static void leaveGroup(DrivenJob job, long generation) {
    var survivors =
        List.of(new ToMaster.Survivor(FIRST, STEP), new ToMaster.Survivor(SECOND_WORKER, STEP));
    job.says(NODE, new ToMaster.Revoked(NODE, new Generation(generation), survivors));
  }

  @Test
  void givenATrainingJob_whenPaused_thenNoGroupFormsUntilItMayGoOnFromTheSameStep() {
    var job = trains(new DrivenJob(2, 2, 1));
    assertThat(job.paused(true).accepted()).isTrue();
    assertThat(job.revoked(NODE)).isEqualTo(new Generation(1));
    leaveGroup(job, 1);
    job.passes(3600 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.result()).as("a pause is no wait that gives up").isNull();
    assertThat(job.paused(true).accepted()).as("twice").isFalse();

    assertThat(job.paused(false).accepted()).isTrue();
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.latestForm().startStep()).isEqualTo(STEP);
    assertThat(job.paused(false).text()).isEqualTo("the job is not paused");
    job.trains(STEP + 1);
    assertThat(job.notes()).doesNotContain("recovered in").contains("paused: asked by a test");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenTwoWorkers_whenOneIsWanted_thenTheGroupShrinksAndGrowsAgain() {
    var job = trains(new DrivenJob(2, 2, 1));
    assertThat(job.resized(1, 0).accepted()).isTrue();
    leaveGroup(job, 1);
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.differentInReplay()).isEmpty();
    job.trains(STEP + 1);

    assertThat(job.resized(2, 1).accepted()).isTrue();
    job.passes(60 * SECOND);
    assertThat(job.revoked(NODE)).as(job.notes()).isEqualTo(new Generation(2));
  }

  /** No group trains, and no event is expected that would make the master look again. */
  @Test
  void givenAGroupThatWaitsForAWorker_whenFewerAreWanted_thenItGoesOnAtOnce() {
    var job = trains(new DrivenJob(2, 2, 1));
    var first = new Generation(1);
    job.says(NODE, new ToMaster.WorkerExited(SECOND_WORKER, first, Exit.signal(9), STEP, 0, ""));
    job.says(NODE, new ToMaster.Revoked(NODE, first, List.of(new ToMaster.Survivor(FIRST, STEP))));
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.resized(1, 0).accepted()).isTrue();
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenASizeThatCannotBe_whenWanted_thenTheAnswerSaysWhyAndNothingChanges() {
    var job = trains(new DrivenJob(2, 2, 1));
    assertThat(job.resized(0, 0).text()).contains("impossible size: workers=0");
    assertThat(job.resized(5, 0).text()).contains("slots for 4 workers");
    job.passes(10 * SECOND);
    assertThat(job.groups()).isEqualTo(1);
  }

  @Test
  void givenASpareTooMany_whenFewerAreWanted_thenItEnds() {
    var job = trains(new DrivenJob(2, 2, 1));
    assertThat(job.resized(2, 1).accepted()).isTrue();
    assertThat(job.launched()).as(job.notes()).hasSize(3);
    var spare = job.launched().getLast();
    job.ready(spare);
    assertThat(job.resized(2, 0).accepted()).isTrue();
    assertThat(job.killed()).containsExactly(spare);
  }

  @Test
  void givenPlainCommands_whenPausedOrResized_thenRefused() {
    var job = new DrivenJob(DrivenJob.plain(2, 1));
    job.registers(NODE, 1);
    assertThat(job.paused(true).text()).contains("Muster holds no state of this run");
    assertThat(job.resized(1, 0).accepted()).isFalse();
  }
}
