package dev.muster.benchmarks.overhead;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.benchmarks.overhead.OverheadReport.Pair;
import dev.muster.benchmarks.overhead.OverheadReport.SharedCores;
import dev.muster.benchmarks.overhead.Round.Side;
import java.util.Collections;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class OverheadReportTest {
  private static Side side(double seconds, Cpu waiting) {
    return new Side(List.of(seconds, seconds), new Cpu(4, 0), waiting);
  }

  private static List<String> squeezed(List<String> lines) {
    return lines.stream().map(line -> line.strip().replaceAll(" +", " ")).toList();
  }

  @Test
  void chargesWorkDuringTheOthersTurnToTheJobThatDidIt() {
    var round = new Round(side(1.125, Cpu.NONE), side(1, new Cpu(0.5, 0.45)), 2);
    var rounds = List.of(List.of(round), List.of(round));
    assertThat(squeezed(new OverheadReport(Workload.TRAINER).steps(rounds)))
        .containsExactly(
            "mean step, ms 1000.00 1125.00 1.125 1.125 1.01: missed",
            "in the second half 1000.00 1125.00 1.125 1.125",
            "by the clock alone 1125.00 1000.00 0.889 0.889",
            "median step, ms 1125.00 1000.00 0.889",
            "CPU time a step, ms 2000.00 2250.00 1.125 1.125");
    assertThat(OverheadReport.services(rounds).getFirst())
        .endsWith("0.000 in its turns, 20.000 between them; 1.0: missed");
  }

  @Test
  void smallTensorsHaveTheirOwnLimitAndOnlyForSteps() {
    var report = new OverheadReport(Workload.SMALL_LIGHTNING);
    var round = new Round(side(1, Cpu.NONE), side(1.02, Cpu.NONE), 2);
    assertThat(report.steps(List.of(List.of(round), List.of(round))).getFirst())
        .endsWith("1.03: met");
    assertThat(report.firstStep("s", List.of(new Pair(10, 20)))).endsWith("2.000");
  }

  @Test
  void earlyCostCountsInTheMeanButNotInTheSecondHalf() {
    var rounds =
        Stream.of(2, 1).map(seconds -> new Round(side(1, Cpu.NONE), side(seconds, Cpu.NONE), 2));
    var lines = squeezed(new OverheadReport(Workload.LOOP).steps(List.of(rounds.toList())));
    assertThat(lines.get(0)).startsWith("mean step, ms 1000.00 1500.00");
    assertThat(lines.get(1)).isEqualTo("in the second half 1000.00 1000.00 1.000");
  }

  @Test
  void steadyRoundsDecideNothingIfStartsDifferOrThereIsOnlyOne() {
    var report = new OverheadReport(Workload.LOOP);
    var pairs =
        Stream.of(1.0, 1.04)
            .map(seconds -> new Round(side(1, Cpu.NONE), side(seconds, Cpu.NONE), 2))
            .map(round -> Collections.nCopies(100, round))
            .toList();
    assertThat(report.steps(pairs).getFirst()).endsWith("undecided");
    assertThat(report.steps(pairs.subList(0, 1)).getFirst()).endsWith("undecided");
  }

  @Test
  void chargesTheJvmsOnSharedCoresForTheTimeThatTheStepsTakeAlone() {
    var pair =
        List.of(
            new SharedCores(new Cpu(10, 0), new Cpu(20, 5), 10, 500, 6),
            new SharedCores(new Cpu(60, 0), new Cpu(71.5, 6), 60, 550, 36),
            new SharedCores(new Cpu(110, 0), new Cpu(122, 6.5), 110, 600, 66));
    assertThat(squeezed(new OverheadReport(Workload.LOOP).sharedCores(List.of(pair, pair))))
        .satisfiesExactly(
            all -> assertThat(all).contains("1000.00 1014.00").endsWith("missed"),
            late -> assertThat(late).contains("1000.00 1006.00"),
            upper -> assertThat(upper).contains("1000.00 1020.00").endsWith("missed"),
            python -> assertThat(python).contains("1000.00 1005.00").endsWith("1.005"));
  }

  @Test
  void judgesMemoryWithAndWithoutLazilyFreedPages() {
    var lines =
        new OverheadReport(Workload.LOOP)
            .memory("GB", Memory.of(1_000_000_000), new Memory(2_000_000_000, 1_400_000_000));
    assertThat(squeezed(lines))
        .containsExactly(
            "GB 1.00 2.00 2.000 1.5: missed",
            "without lazily freed pages 1.00 1.40 1.400 1.5: met");
  }

  @Test
  void countsReapedChildrenForTheJobButNotForItsServices() {
    var fields = " S 1 7 7 0 -1 4194304 90 80 1 2 100 50 200 25 20 0 1";
    assertThat(Procfs.cpu("7 (java)" + fields)).isEqualTo(new Cpu(3.75, 1.5));
    assertThat(Procfs.cpu("7 (a) b)" + fields)).isEqualTo(new Cpu(3.75, 0));
  }
}
