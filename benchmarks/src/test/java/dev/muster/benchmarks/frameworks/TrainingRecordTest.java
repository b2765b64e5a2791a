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

  private static TrainingRecord record(List<String> lines) {
    return new TrainingRecord(lines, true);
  }

  @Test
  void givenResumeThatReachesTheComparedStepAgain_whenItsParametersDiffer_thenTheRunDiffers() {
    var record =
        record(
            List.of(
                line("parameters", 1, 0, 10, 0, "a"),
                line("kill", 2, 0, 10, 0, "-"),
                line("parameters", 3, 0, 20, 0, "b")));
    assertThat(record.undisturbed().values("parameters")).containsExactly("a");
    assertThat(record.parameters()).isNotEqualTo(record.undisturbed().parameters());
  }

  @Test
  void givenRestartFromCheckpoint_whenMeasured_thenOnlyNewStepEndsTheRecovery() {
    var record =
        record(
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
        record(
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
    var calm = record(List.of(right)).losses();
    assertThat(record(List.of(right, right)).losses()).isEqualTo(calm);
    assertThat(record(List.of(line("loss", 1, 0, 9, 5, "0x1p1"), right)).losses())
        .isNotEqualTo(calm);
  }
}
