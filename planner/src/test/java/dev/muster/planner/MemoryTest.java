package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.planner.Layout.Recompute;
import dev.muster.planner.Offload.Kept;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

/** The figures that papers and programs print, to the digit. */
class MemoryTest {
  private static final double GIB = 1L << 30;
  private static final ClusterSpec A100 = SpecCatalog.gpus("8xA100").kind();
  private static final ProgramTraits UNFUSED = new ProgramTraits(false, false, false);
  private static final TransformerSpec GPT_22B =
      TransformerSpec.gpt("22B", 48, 6144, 64, 51_200, 2048);
  private static final TransformerSpec GPT_175B =
      TransformerSpec.gpt("175B", 96, 12_288, 96, 51_200, 2048);

  private static double activations(TransformerSpec model, Layout layout) {
    return Memory.ofStage(model, A100, layout, 64, UNFUSED, 0).activations() / GIB;
  }

  @Test
  void givenTheModelsOfKorthikanti_whenActivationsAreCounted_thenAsPublished() {
    var small = new Layout(8, 1, 1, 4, 1, Recompute.NOTHING, false, 0);
    assertThat(activations(GPT_22B, small)).isEqualTo(59.25);
    assertThat(activations(GPT_22B, new Layout(8, 1, 1, 4, 1, Recompute.SCORES, true, 0)))
        .isEqualTo(9.5625);
    var large = new Layout(8, 8, 1, 1, 3, Recompute.NOTHING, false, 0);
    assertThat(activations(GPT_175B, large)).isCloseTo(66.84375, within(1e-9));
    assertThat(activations(GPT_175B, new Layout(8, 8, 1, 1, 3, Recompute.SCORES, true, 0)))
        .isCloseTo(12.3515625, within(1e-9));
  }

  @Test
  void givenZero_whenStatesAreShared_thenAsItsPaperCounts() {
    double[] shares = {120.0, 31.4, 16.6, 1.88};
    for (int zero = 0; zero < 4; zero++) {
      assertThat(Precision.HALF.bytes(7.5e9, 64, zero) / 1e9).isCloseTo(shares[zero], within(0.05));
    }
    assertThat(Precision.HALF.bytes(1e12, 1024, 3) / 1e9).isCloseTo(15.6, within(0.05));
    assertThat(Precision.HALF.bytes(128e9, 64, 1) / 1e9).isCloseTo(536, within(0.5));
    assertThat(Precision.HALF.bytes(128e9, 64, 2) / 1e9).isEqualTo(284);
    assertThat(Precision.HALF.bytes(128e9, 64, 3) / 1e9).isEqualTo(32);
    assertThat(Precision.HALF.bytes(1e12, 64, 3) / 1e9).isEqualTo(250);
  }

  /** DeepSpeed trains as many on one V100 of 32 GB, with 290 GiB in the host. */
  @Test
  void givenThirteenBillionParametersAndOneSmallGpu_whenPlanned_thenTheyFitWithTheHost() {
    var search =
        new Search(SpecCatalog.model("gpt3-13b"), Cluster.of(SpecCatalog.gpus("1xV100")), 32);
    assertThat(search.best(1)).isEmpty();
    var memory = search.with(Kept.OPTIMIZER).best(1).getFirst().memory();
    assertThat(memory.total() / GIB).isBetween(24.0, 32.0);
    assertThat(memory.host() / GIB).isCloseTo(290, within(5.0));
  }

  @Test
  void givenOffloading_whenDeepSpeedEstimates_thenTheSame() {
    var alone = Offload.stage2(13e9, 1, 1, true); // 13B on one V100
    assertThat(alone.hostBytes() / GIB).isCloseTo(290.57, within(0.005));
    assertThat(alone.gpuBytes() / GIB).isCloseTo(24.21, within(0.005));
    var t5 = Offload.stage2(2.851e9, 1, 8, false); // as its code counts; its page is older
    assertThat(t5.hostBytes() / GIB).isCloseTo(127.45, within(0.005));
    assertThat(t5.gpuBytes() / GIB).isCloseTo(11.28, within(0.005));
    var both = Offload.stage3(175e9, 1.2e9, 16, 8, Kept.OPTIMIZER_AND_WEIGHTS);
    assertThat(both.hostBytes() / GIB).isCloseTo(275.03, within(0.005));
    assertThat(both.gpuBytes() / GIB).isCloseTo(4.47, within(0.005));
    var none = Offload.stage3(175e9, 1.2e9, 16, 8, Kept.NOTHING);
    assertThat(none.hostBytes() / GIB).isCloseTo(53.64, within(0.005));
    assertThat(none.gpuBytes() / GIB).isCloseTo(27.39, within(0.005));
  }

  @Test
  void givenEachWayToSaveActivations_whenCompared_thenAsKorthikantisChart() {
    assertThat(percents(GPT_22B))
        .containsExactly(new double[] {66.8, 49.4, 16.1, 7.6}, within(0.05));
    assertThat(percents(GPT_175B))
        .containsExactly(new double[] {62.0, 56.5, 18.5, 8.7}, within(0.05));
  }

  private static double[] percents(TransformerSpec model) {
    double all = activations(model, Layout.of(8, 1, 1, 1, Recompute.NOTHING));
    return Stream.of(
            new Layout(8, 1, 1, 1, 1, Recompute.NOTHING, true, 0),
            Layout.of(8, 1, 1, 1, Recompute.SCORES),
            new Layout(8, 1, 1, 1, 1, Recompute.SCORES, true, 0),
            Layout.of(8, 1, 1, 1, Recompute.ALL))
        .mapToDouble(layout -> 100 * activations(model, layout) / all)
        .toArray();
  }

  /** The paper leaves out biases and norms, 13 numbers for each of a layer's width. */
  @Test
  void givenAStageInTheMiddle_whenItsStatesAreCounted_thenAsPublished() {
    var memory =
        Memory.ofStage(GPT_175B, A100, Layout.of(8, 8, 1, 1, Recompute.ALL), 64, UNFUSED, 3);
    assertThat((memory.states() - 18.0 * 12 * 13 * 12_288 / 8) / GIB).isEqualTo(45.5625);
  }

  @Test
  void givenATrillionParameters_whenCutAsDeepSpeedDid_thenEachGpuHoldsWhatItsBlogSays() {
    assertThat(Precision.HALF.bytes(1e12 / 8 / 64, 8, 0) / GIB).isCloseTo(29.1, within(0.05));
    double parameters = TransformerSpec.gpt("1T", 298, 17_408, 128, 50_257, 2048).parameters();
    assertThat(Precision.HALF.bytes(parameters / 800, 1, 0) / 1e9).isCloseTo(21.7, within(0.05));
  }

  @Test
  void givenAnOutputWithItsOwnMatrix_whenStagesAreAddedUp_thenEachParameterCountsOnce() {
    var model = SpecCatalog.model("llama3-8b");
    for (int stages : new int[] {1, 2, 5}) {
      var layout = Layout.of(1, stages, 1, 1, Recompute.ALL);
      var states =
          IntStream.range(0, stages)
              .mapToDouble(
                  stage -> Memory.ofStage(model, A100, layout, 64, UNFUSED, stage).states());
      assertThat(states.sum()).isEqualTo(18.0 * model.parameters());
    }
  }

  @Test
  void givenManyWords_whenLayersKeepLittle_thenTheLastStageHoldsMost() {
    var memory =
        Memory.of(
            SpecCatalog.model("llama3-8b"),
            A100,
            Layout.of(1, 4, 1, 1, Recompute.ALL),
            64,
            UNFUSED);
    assertThat(memory.output()).isEqualTo(4.0 * 8192 * 128_256);
  }
}
