package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.ExitEvidence;
import dev.muster.worker.process.MemoryCgroup;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** Evidence from files that imitate those of a cgroup, and from the ranks' output. */
class ExitInspectorTest {
  private static final long MINUTE = 60_000_000_000L;

  @TempDir Path root;

  private void write(String file, String text) throws IOException {
    Files.createDirectories(root.resolve(file).getParent());
    Files.writeString(root.resolve(file), text + "\n");
  }

  private ExitInspector inspector() {
    return new ExitInspector(new MemoryCgroup(root), root);
  }

  @Test
  void givenRankHasNotedSavedState_whenOneFails_thenEvidenceSaysResumable() throws IOException {
    assertThat(inspector().inspect(0, List.of(), 0).resumable()).isFalse();
    write("resumable", "");
    assertThat(inspector().inspect(0, List.of(), 0).resumable()).isTrue();
  }

  @Test
  void givenSlurmLimitOnParentInVersion2_whenCountRises_thenNamesThatLimit() throws IOException {
    write("proc/self/cgroup", "0::/job_7/step_0/task_0");
    write("sys/fs/cgroup/job_7/memory.max", "4294967296");
    write("sys/fs/cgroup/job_7/step_0/memory.max", "max");
    write("sys/fs/cgroup/job_7/step_0/memory.events", "oom 9\noom_kill 1\noom_group_kill 0");
    var inspector = inspector();
    long atLaunch = inspector.oomKills(0);
    assertThat(inspector.inspect(atLaunch, List.of(), 0).outOfMemory()).isFalse();

    write("sys/fs/cgroup/job_7/step_0/memory.events", "oom 9\noom_kill 2\noom_group_kill 0");

    assertThat(inspector.inspect(atLaunch, List.of(), MINUTE))
        .isEqualTo(new ExitEvidence(-1, true, 2, 4L << 30, "/job_7", false));
    assertThat(inspector.inspect(atLaunch, List.of(), MINUTE + 1).outOfMemory()).isTrue();
    assertThat(inspector.inspect(atLaunch, List.of(), 2 * MINUTE).outOfMemory()).isFalse();
  }

  @Test
  void givenContainerInVersion1_whenItsPodHasTheLimit_thenNamesThatLimit() throws IOException {
    write("proc/self/cgroup", "4:memory:/kubepods/pod1/c1\n0::/");
    write("sys/fs/cgroup/memory/memory.limit_in_bytes", "9223372036854771712");
    write("sys/fs/cgroup/memory/memory.stat", "cache 1\nhierarchical_memory_limit 536870912");
    write("sys/fs/cgroup/memory/memory.oom_control", "oom_kill_disable 0\noom_kill 3");

    assertThat(inspector().inspect(3, List.of(), 0).memory())
        .isEqualTo("cgroup / has a memory limit of 512 MiB and an OOM kill count of 3");
  }

  @Test
  void givenNoCgroup_whenInspected_thenReportsTheHostOrNothing() throws IOException {
    assertThat(inspector().inspect(-1, List.of(), 0)).isEqualTo(ExitEvidence.NONE);

    write("proc/vmstat", "pgfault 1\noom_kill 5");

    assertThat(inspector().inspect(5, List.of(), 0).memory())
        .isEqualTo("the host has an OOM kill count of 5");
  }

  @Test
  void givenOnlyRankZeroPrints_whenAnotherIsKilled_thenItsCounterIsFound() throws IOException {
    write("zero/stdout.log", "step 8 loss 0.5\nstep 9 loss 0.4");
    var logs = List.of(root.resolve("zero"), root.resolve("one"));

    assertThat(inspector().inspect(0, logs, 0).printedProgress()).isEqualTo(9);
  }

  @Test
  void givenOutputOfCommonTrainers_whenRead_thenCountersGrowWithTraining() {
    assertThat(PrintedProgress.in("iter 120: loss 2.5, time 31.2ms")).isEqualTo(120);
    assertThat(PrintedProgress.in("{'global_step': 40}")).isEqualTo(40);
    assertThat(PrintedProgress.in(" 50%|#####     | 50/100 [00:05<00:05]")).isEqualTo(50);
    assertThat(PrintedProgress.in("Epoch 2:  1%|  | 1/100 [00:01<01:00]"))
        .isGreaterThan(PrintedProgress.in("Epoch 1: 99%|##| 99/100 [01:00<00:01]"));
    assertThat(PrintedProgress.in("12:00:01 pid 4711 loading data, batch_size=32")).isEqualTo(-1);
  }
}
