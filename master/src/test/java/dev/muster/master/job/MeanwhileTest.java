package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** What workers do until others have taken the places of those that were lost. */
class MeanwhileTest {
  private static final NodeId NODE = new NodeId("n0");
  private static final NodeId OTHER = new NodeId("n1");
  private static final WorkerId STAYS = new WorkerId(NODE, 0);
  private static final WorkerId DIES = new WorkerId(NODE, 1);

  /** Two workers that took so long to start, and then made ten steps a second. */
  private static DrivenJob trains(boolean meanwhile, long startNs, long step) {
    var config = DrivenJob.config(2, 1, 1, JobSpec.Checkpoint.OFF);
    var job = new DrivenJob(config.trainingMeanwhile(meanwhile));
    job.registers(NODE, 1);
    job.passes(startNs);
    job.ready(STAYS);
    job.ready(DIES);
    job.trains(1);
    job.passes(step * SECOND / 10);
    job.beats(NODE, new Generation(1), step);
    return job;
  }

  private static void dies(DrivenJob job, long step) {
    var first = new Generation(1);
    job.says(NODE, new ToMaster.WorkerExited(DIES, first, Exit.signal(9), step, 0, ""));
    var left = List.of(new ToMaster.Survivor(STAYS, step));
    job.says(NODE, new ToMaster.Revoked(NODE, first, left));
  }

  @Test
  void givenProcessesThatStartSlowly_whenAWorkerDies_thenTheOtherTrainsUntilTheNextIsReady() {
    var job = trains(true, 20 * SECOND, 100);
    dies(job, 100);
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.notes())
        .contains(
            "lost workers are replaced in about 20.0 s:"
                + " continue with 1 of 2 ranks, which"
                + " makes ");
    job.trains(101);
    assertThat(job.launched()).hasSize(3);
    job.passes(20 * SECOND);
    job.ready(job.launched().getLast());
    assertThat(job.revoked(NODE)).as("it grows").isEqualTo(new Generation(2));
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenProcessesThatStartAtOnce_whenAWorkerDies_thenTheOtherWaitsForTheNext() {
    var job = trains(true, SECOND / 2, 100);
    dies(job, 100);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
    assertThat(job.notes()).contains("in about 0.5 s: wait for replacements, which makes ");
    job.ready(job.launched().getLast());
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(2);
  }

  /** A start that never ends costs no more than another group. */
  @Test
  void givenAStartThatTakesLongerThanOthers_whenAwaited_thenTheOtherTrainsAfterAll() {
    var job = trains(true, SECOND / 2, 100);
    dies(job, 100);
    job.passes(5 * SECOND);
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenFewStepsLeft_whenTheNextWorkerIsReady_thenTheGroupStaysAsItIs() {
    var job = trains(true, 20 * SECOND, 995);
    dies(job, 995);
    job.passes(SECOND);
    job.trains(996);
    job.passes(2 * SECOND);
    job.ready(job.launched().getLast());
    assertThat(job.revoked(NODE)).as(job.notes()).isEqualTo(new Generation(1));
    assertThat(job.notes()).contains("1 workers run the last 4 steps");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenNobodyWhoSaysSo_whenAWorkerDies_thenTheOtherWaits() {
    var job = trains(false, 20 * SECOND, 100);
    dies(job, 100);
    job.passes(20 * SECOND);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
  }

  /** No spare can take the worker's place, and it is unknown when its node will be back. */
  @Test
  void givenANodeThatIsLost_whenItIsBack_thenItsWorkersTakePartAgain() {
    var config = DrivenJob.config(2, 1, 2, JobSpec.Checkpoint.OFF).trainingMeanwhile(true);
    var job = new DrivenJob(config).withSlots(1);
    job.registers(NODE, 1);
    job.registers(OTHER, 1);
    job.passes(20 * SECOND);
    job.ready(STAYS);
    job.ready(new WorkerId(OTHER, 0));
    job.trains(1);
    job.passes(10 * SECOND);
    job.beats(NODE, new Generation(1), 100);
    job.loses(OTHER);
    job.passes(2 * SECOND);
    var left = List.of(new ToMaster.Survivor(STAYS, 100));
    job.says(NODE, new ToMaster.Revoked(NODE, new Generation(1), left));
    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.notes()).contains("no replacements are expected for the lost workers: continue");
    job.trains(101);
    job.registers(OTHER, 2);
    job.passes(20 * SECOND);
    job.ready(job.launched().getLast());
    assertThat(job.revoked(NODE)).as("it grows").isEqualTo(new Generation(2));
    assertThat(job.differentInReplay()).isEmpty();
  }
}
