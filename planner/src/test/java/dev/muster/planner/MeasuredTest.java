package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.planner.Layout.Recompute;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Objects;
import java.util.stream.Collectors;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Predictions beside measured steps: the authors of vTrain timed GPT-like models in many layouts on
 * A100s, bad ones among them. Every other row had no part in the fit.
 */
class MeasuredTest {
  private static final ClusterSpec A100 =
      new ClusterSpec("A100", 312e12, 80L << 30, 2.039e12, 300e9, 25e9, 8, 1L << 40, 24e9, false);
  private static final int VOCABULARY = 51_200;

  private record Row(double[] of, int offset) {
    int at(int column) {
      return (int) of[column + offset];
    }

    TransformerSpec model() {
      return TransformerSpec.gpt("measured", at(5), at(3), at(4), VOCABULARY, at(6));
    }

    double measured() {
      return of[of.length - 1] / 1e3;
    }

    Layout layout(Recompute recompute) {
      return Layout.of(at(7), at(9), at(8), at(2), recompute);
    }

    double predicted(Recompute recompute) {
      var layout = layout(recompute);
      return StepTime.of(
              model(), A100, layout, at(1), new ProgramTraits(false, false, false), Efficiency.A100)
          .total();
    }

    double error(Recompute recompute) {
      return Math.abs(predicted(recompute) / measured() - 1);
    }
  }

  /**
   * Reads the rows of a table of measurements.
   *
   * @param offset columns before the number of GPUs
   */
  private static List<Row> rows(String name, int offset) throws IOException {
    var rows = new ArrayList<Row>();
    try (var in =
        Objects.requireNonNull(MeasuredTest.class.getResourceAsStream("/vtrain/" + name))) {
      for (var line :
          new String(in.readAllBytes(), StandardCharsets.UTF_8).lines().skip(1).toList()) {
        var values = List.of(line.split(",")).stream().mapToDouble(Double::parseDouble).toArray();
        rows.add(new Row(values, offset));
      }
    }
    return rows;
  }

  private static double meanError(List<Row> rows, Recompute recompute) {
    return IntStream.range(0, rows.size())
        .filter(i -> i % 2 == 0)
        .mapToDouble(i -> rows.get(i).error(recompute))
        .average()
        .orElseThrow();
  }

  @Test
  void givenOneNode_whenPredicted_thenTheMeanErrorIsBelowSixPercent() throws IOException {
    assertThat(meanError(rows("one_node.csv", 0), Recompute.NOTHING)).isLessThan(0.06);
  }

  @Test
  void givenSeveralNodes_whenPredicted_thenTheMeanErrorIsBelowTenPercent() throws IOException {
    assertThat(meanError(rows("several_nodes.csv", 1), Recompute.ALL)).isLessThan(0.10);
  }

  /** The best is the fastest layout measured for the same model, batch and number of GPUs. */
  @Test
  void givenAModel_whenTheFastestLayoutIsChosen_thenItIsHardlySlowerThanTheBest()
      throws IOException {
    var jobs =
        rows("one_node.csv", 0).stream()
            .collect(Collectors.groupingBy(r -> List.of(r.at(0), r.at(1), r.at(3), r.at(5))));
    var slower = new ArrayList<Double>();
    for (var layouts : jobs.values()) {
      var chosen =
          layouts.stream().min(Comparator.comparingDouble(r -> r.predicted(Recompute.NOTHING)));
      double best = layouts.stream().mapToDouble(Row::measured).min().orElseThrow();
      slower.add(chosen.orElseThrow().measured() / best - 1);
    }
    double mean = slower.stream().mapToDouble(Double::doubleValue).average().orElseThrow();
    assertThat(mean).as("of %d choices", slower.size()).isLessThan(0.05);
    assertThat(slower).filteredOn(much -> much > 0.05).hasSizeLessThan(slower.size() / 4);
  }

  @Test
  void givenHalfOfTheSteps_whenLayersAreLearntFromThem_thenEachChoiceIsWithinFivePercent()
      throws IOException {
    var steps =
        rows("one_node.csv", 0).stream()
            .map(r ->
                new MeasuredSteps.Step(
                    r.model(), r.layout(Recompute.NOTHING), r.at(1), r.measured()))
            .toList();
    var all = new MeasuredSteps(steps, A100, new ProgramTraits(false, false, false));
    var taught = all.half(1).teach(Efficiency.A100);
    assertThat(Arrays.stream(all.half(0).errors(taught)).average().orElseThrow()).isLessThan(0.02);
    assertThat(Arrays.stream(all.half(0).regrets(taught)))
        .hasSizeGreaterThan(100)
        .allMatch(slower -> slower <= 0.05);
  }

  /**
   * Megatron-LM's table of ten models, which counts recomputed operations; then six rows of its
   * second table, which had no part in the fit.
   */
  @ParameterizedTest
  @CsvSource({
    "24, 2304, 24, 1, 1, 32, 512, 16, 1, 137",
    "30, 3072, 32, 2, 1, 32, 512, 16, 1, 138",
    "36, 4096, 32, 4, 1, 32, 512, 16, 1, 142",
    "40, 6144, 48, 8, 1, 32, 1024, 8, 1, 135",
    "48, 8192, 64, 8, 2, 32, 1536, 4, 1, 138",
    "60, 10240, 80, 8, 4, 32, 1792, 2, 3, 140",
    "80, 12288, 96, 8, 8, 24, 2304, 2, 2, 148",
    "96, 16384, 128, 8, 16, 15, 2160, 1, 2, 155",
    "105, 20480, 128, 8, 35, 9, 2520, 1, 3, 163",
    "128, 25600, 160, 8, 64, 6, 3072, 1, 1, 163",
    "96, 12288, 96, 8, 12, 4, 1536, 1, 1, 153",
    "96, 12288, 96, 8, 12, 8, 1536, 1, 1, 149",
    "96, 12288, 96, 8, 12, 16, 1536, 1, 1, 141",
    "105, 20480, 128, 8, 35, 2, 2240, 1, 1, 171",
    "105, 20480, 128, 8, 35, 4, 2240, 1, 1, 167",
    "105, 20480, 128, 8, 35, 8, 2240, 1, 1, 159"
  })
  void givenMegatronsModels_whenPredicted_thenWithinFivePercent(
      int layers,
      int hidden,
      int heads,
      int tensor,
      int stages,
      int data,
      int batch,
      int microBatch,
      int chunks,
      double measured) {
    var model = TransformerSpec.gpt("gpt", layers, hidden, heads, VOCABULARY, 2048);
    var layout = Layout.of(tensor, stages, data, microBatch, Recompute.ALL).interleaved(chunks);
    var time = StepTime.of(model, A100, layout, batch, ProgramTraits.EARLY, Efficiency.A100);
    double operations =
        96.0
            * batch
            * 2048
            * layers
            * hidden
            * hidden
            * (1 + 2048 / 6.0 / hidden + VOCABULARY / 16.0 / layers / hidden);
    double reached = operations / time.total() / layout.gpus() / 1e12;
    assertThat(reached / measured)
        .as("%.1f of %.0f: %s", reached, measured, time)
        .isBetween(0.95, 1.05);
  }
}
