package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.ProcessUsage;
import dev.muster.protocol.local.ControlPage;
import org.junit.jupiter.api.Test;

class UnreportedWorkTest {
  private static final long SECOND = 1_000_000_000L;

  private final ControlPage page = ControlPage.inMemory();
  private long nowNs;
  private long ownNs;
  private long childrenBytes;
  private final UnreportedWork work =
      new UnreportedWork(
          16 * SECOND,
          0,
          _ -> new ProcessUsage(ownNs, 0),
          _ -> new ProcessUsage(ownNs, childrenBytes));

  /** Whether the worker shows progress in the last of three such seconds. */
  private boolean progresses(Runnable second) {
    long before = 0;
    for (int i = 0; i < 3; i++) {
      before = page.progress();
      nowNs += SECOND;
      second.run();
      work.look(page, 1, nowNs);
    }
    return page.progress() != before;
  }

  @Test
  void givenAWorkerThatStarts_whenItComputesOrItsChildrenDownload_thenThatIsProgress() {
    assertThat(progresses(() -> ownNs += SECOND / 2)).isTrue();
    assertThat(progresses(() -> childrenBytes += 1 << 20)).isTrue();
    assertThat(progresses(() -> ownNs += SECOND / 100)).as("it polls").isFalse();
    page.phase(ControlPage.Phase.WAITING);
    assertThat(progresses(() -> ownNs += SECOND)).as("a Java trainer spins").isFalse();
  }

  @Test
  void givenACallThatHoldsTheInterpreter_whenItComputes_thenThatIsProgressForHalfAnHour() {
    page.nextReportNs(1);
    assertThat(progresses(() -> ownNs += SECOND)).isTrue();
    assertThat(progresses(() -> childrenBytes += 1 << 20)).as("it may be stopped").isFalse();
    nowNs += 1_800 * SECOND;
    assertThat(progresses(() -> ownNs += SECOND)).isFalse();
  }

  @Test
  void givenAWorkerThatReportsItself_whenItSpins_thenTheAgentAddsNothing() {
    assertThat(progresses(() -> page.nextReportNs((ownNs += SECOND) - 1))).isFalse();
    page.nextReportNs(-1);
    assertThat(progresses(() -> ownNs += SECOND)).isFalse();
  }

  @Test
  void givenThisProcess_whenTheKernelIsAsked_thenItHasComputedAndRead() {
    var usage = ProcessUsage.withDescendants(ProcessHandle.current().pid());
    assertThat(usage.cpuNs()).isPositive();
    assertThat(usage.bytes()).isPositive();
    assertThat(ProcessUsage.of(Integer.MAX_VALUE)).isEqualTo(new ProcessUsage(0, 0));
  }
}
