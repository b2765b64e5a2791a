package dev.muster.master.job;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A rank of a PyTorch script is killed, and the survivor takes longer than a lease to leave. */
class SlowLeaverTest {
  private static final NodeId NODE = new NodeId("n0");

  @Test
  void givenItsNodeBeats_whenTheSurvivorLeavesLate_thenTheNextGroupStartsFromItsStep() {
    var job = new DrivenJob(DrivenJob.script(2));
    job.registers(NODE, 1);
    job.launched().forEach(job::ready);
    job.passes(2 * DrivenJob.SECOND);
    job.trains(5);
    var group = job.latestForm().group();
    var first = group.generation();
    job.says(NODE, new ToMaster.WorkerExited(group.worker(1), first, Exit.signal(9), 5, 0, ""));
    job.passes(3 * DrivenJob.LEASE_NS);
    assertThat(job.notes()).doesNotContain("the others are left out");

    var survivors = List.of(new ToMaster.Survivor(group.worker(0), 5));
    job.says(NODE, new ToMaster.Revoked(NODE, first, survivors));
    job.passes(2 * DrivenJob.SECOND);
    job.ready(job.launched().getLast());
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.latestForm().startStep()).isEqualTo(5);
  }
}
