package dev.muster.cli.ssh;

import static dev.muster.cli.ssh.RunEnding.GRACE_NS;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.ssh.RunEnding.Step;
import java.io.BufferedReader;
import java.io.PipedReader;
import java.io.PipedWriter;
import java.time.Duration;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;

class RunEndingTest {
  @Test
  void givenRunThatFails_whenItsHostsExitInAnyOrder_thenTheCodeIsTheRuns() {
    var ending = new RunEnding(2, 2, false);
    ending.exited(1, 93, 0);
    assertThat(ending.due(GRACE_NS - 1)).isEqualTo(Step.WAIT);
    ending.exited(0, 93, GRACE_NS - 1);
    assertThat(ending.exitCode()).isEqualTo(93);
  }

  @Test
  void givenResultInDoubt_whenOneHostEndsLate_thenItIsNotStoppedAndTheCodeIsTheRuns() {
    var ending = new RunEnding(2, 2, true);
    ending.exited(1, 94, 0);
    assertThat(ending.due(GRACE_NS)).isEqualTo(Step.WAIT);
    ending.exited(0, 94, GRACE_NS);
    assertThat(ending.exitCode()).isEqualTo(94);
  }

  @Test
  void givenHostThatRefusesItsLine_whenTheOthersWaitForIt_thenTheyStopWithItsCode() {
    var ending = new RunEnding(2, 2, false);
    ending.exited(1, 2, 0);
    assertThat(ending.due(GRACE_NS)).isEqualTo(Step.STOP);
    assertThat(ending.interrupted(2)).as("a signal more would kill the save").isEqualTo(Step.WAIT);
    var undisturbed = new RunEnding(2, 2, false);
    undisturbed.exited(1, 2, 0);
    undisturbed.due(GRACE_NS);
    undisturbed.exited(0, 143, GRACE_NS);
    assertThat(undisturbed.exitCode()).isEqualTo(2);
  }

  @Test
  void givenEnoughHosts_whenTheFirstIsLost_thenOnlyTheNamedRunContinues() {
    var named = new RunEnding(3, 2, true);
    named.lost(0, 0);
    assertThat(named.due(GRACE_NS)).isEqualTo(Step.WAIT);
    named.exited(1, 0, 0);
    named.exited(2, 0, 0);
    assertThat(named.exitCode()).isZero();
    var unnamed = new RunEnding(3, 2, false);
    unnamed.lost(0, 0);
    assertThat(unnamed.due(0)).isEqualTo(Step.HANG_UP);
    unnamed.exited(1, 143, 0);
    assertThat(unnamed.exitCode()).isEqualTo(75);
  }

  @Test
  @Timeout(60)
  void givenConnectionThatStaysOpen_whenTheLauncherFallsSilent_thenTheLineIsTerminated()
      throws Exception {
    try (var launcher = new PipedWriter()) {
      var watch = new LauncherWatch(new ProcessBuilder("sleep", "100").start(), Duration.ZERO);
      assertThat(watch.follow(new BufferedReader(new PipedReader(launcher)))).isEqualTo(143);
    }
  }
}
