package dev.muster.os;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import org.junit.jupiter.api.Test;

class ProcessExitTest {
  @Test
  void givenGrandchild_whenItIsKilled_thenOnlyThatEndsTheWait() throws IOException {
    // cat never reaps its child, so the number stays valid.
    var parent = new ProcessBuilder("sh", "-c", "sleep 600 & echo $!; exec cat").start();
    try {
      final long pid = Long.parseLong(parent.inputReader().readLine());
      parent.outputWriter().append("running\n").flush();
      assertThat(parent.inputReader().readLine()).isEqualTo("running");
      assertThat(ProcessExit.await(pid, 1)).isFalse();

      Posix.kill(pid, Posix.SIGKILL);

      assertThat(ProcessExit.await(pid, 60_000)).isTrue();
    } finally {
      parent.descendants().forEach(ProcessHandle::destroyForcibly);
      parent.destroyForcibly();
    }
  }

  @Test
  void givenNoSuchProcess_whenAwaited_thenItReturns() {
    assertThat(ProcessExit.await(Integer.MAX_VALUE, Integer.MAX_VALUE)).isFalse();
  }
}
