package dev.muster.benchmarks.frameworks;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.frameworks.TrainingRecord.Recovery;
import java.util.List;
import org.junit.jupiter.api.Test;

class TrainingRecordTest {
  private static String line(String kind, int second, int rank, int pid, int step, String value) {
    return "%s %d000000000 %d %d %d %s".formatted(kind, second, rank, pid, step, value);
  }

  private static String step(int second, int rank, int pid, int step) {
    return line("step", second, rank, pid, step, "-");
  }

  @Test
  void givenRestartFromCheckpoint_whenMeasured_thenOnlyNewStepEndsTheRecovery() {
    var record =
        new TrainingRecord(
            List.of(
                step(1, 0, 10, 12),
                line("kill", 2, 0, 10, 0, "-"),
                step(7, 0, 20, 11),
                step(8, 0, 20, 12),
                step(9, 0, 20, 13)));
    assertThat(record.recoveries()).containsExactly(new Recovery(7, 2));
    assertThat(record.finished()).isFalse();
  }

  @Test
  void givenSurvivorThatFinishesItsStep_whenMeasured_thenThatIsNoRecovery() {
    var record =
        new TrainingRecord(
            List.of(
                step(1, 0, 10, 12),
                step(1, 1, 11, 12),
                line("kill", 2, 1, 11, 0, "-"),
                step(3, 0, 10, 13),
                step(5, 1, 20, 14)));
    assertThat(record.recoveries()).containsExactly(new Recovery(3, 0));
    assertThat(record.processes()).isEqualTo(3);
  }

  @Test
  void givenRedoneStepWithAnotherLoss_whenCompared_thenLossesDiffer() {
    var right = line("loss", 2, 0, 10, 5, "0x1p0");
    var calm = new TrainingRecord(List.of(right)).losses();
    assertThat(new TrainingRecord(List.of(right, right)).losses()).isEqualTo(calm);
    assertThat(new TrainingRecord(List.of(line("loss", 1, 0, 9, 5, "0x1p1"), right)).losses())
        .isNotEqualTo(calm);
  }
}
