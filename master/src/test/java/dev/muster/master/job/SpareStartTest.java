package dev.muster.master.job;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.state.JobConfig;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.JobSpec;
import java.util.List;
import org.junit.jupiter.api.Test;

class SpareStartTest {
  private static DrivenJob withSpare(JobConfig config) {
    var job = new DrivenJob(DrivenJob.config(config.job().resized(2, 2, 1), 1));
    job.registers(new NodeId("n0"), 1);
    return job;
  }

  @Test
  void givenScript_whenItStarts_thenItsSpareStartsAfterTheFirstStep() {
    var job = withSpare(DrivenJob.script(2));
    List.copyOf(job.launched()).forEach(job::ready);
    assertThat(job.groups()).isOne();
    assertThat(job.launched()).hasSize(2);
    job.trains(1);
    assertThat(job.launched()).hasSize(3);
  }

  @Test
  void givenScriptWithoutReplacements_whenItStarts_thenSoDoesItsSpare() {
    assertThat(withSpare(DrivenJob.script(2, 2, "dp=2")).launched()).hasSize(3);
  }

  @Test
  void givenJavaTrainer_whenItStarts_thenSoDoesItsSpare() {
    assertThat(withSpare(DrivenJob.config(2, 2, 1, JobSpec.Checkpoint.OFF)).launched()).hasSize(3);
  }
}
