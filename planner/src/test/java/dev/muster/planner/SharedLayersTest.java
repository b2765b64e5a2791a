package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.within;

import dev.muster.planner.Layout.Recompute;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Ranks that share experts or sequences, beside what was published; nothing of it was fitted. */
class SharedLayersTest {
  private static final ClusterSpec H100 = SpecCatalog.gpus("8xH100").kind();

  private static double reached(TransformerSpec model, Layout layout, int batch) {
    return reached(model, layout, batch, ProgramTraits.TODAY);
  }

  private static double reached(
      TransformerSpec model, Layout layout, int batch, ProgramTraits software) {
    var time = StepTime.of(model, H100, layout, batch, software, Efficiency.of(H100));
    return time.operationsPerGpu(model, layout, batch, false) / 1e12;
  }

  /** Megatron's own runs of Qwen3 with 128 experts, on 256 H100s. */
  @ParameterizedTest
  @CsvSource({"2, 8, 16, 1, 4, 32, NOTHING, 1, 245", "2, 1, 128, 4, 1, 8, ALL, 3, 276"})
  void givenExperts_whenSpreadOverRanks_thenAsMeasured(
      int tensor,
      int stages,
      int data,
      int micro,
      int chunks,
      int experts,
      Recompute recompute,
      int zero,
      double measured) {
    var layout = new Layout(tensor, stages, data, micro, chunks, recompute, true, zero, 1, experts);
    assertThat(reached(SpecCatalog.model("qwen3-235b"), layout, 2048) / measured)
        .isBetween(0.85, 1.15);
  }

  /**
   * "The Llama 3 herd of models": 430 and 400 TFLOP/s a GPU. Whether its ranks computed while they
   * summed parts of matrices is not known here, so both are held against it.
   */
  @ParameterizedTest
  @CsvSource({"64, 430", "128, 400"})
  void givenLlama3_whenPredicted_thenAsItsAuthorsMeasured(int data, double measured) {
    var layout = new Layout(8, 16, data, 1, 8, Recompute.NOTHING, true, 1);
    var model = SpecCatalog.model("llama3-405b");
    var waits = new ProgramTraits(true, true, false);
    assertThat(reached(model, layout, 2048, waits) / measured).isBetween(0.95, 1.0);
    assertThat(reached(model, layout, 2048) / measured).isBetween(1.0, 1.10);
  }

  @Test
  void givenLongSequences_whenSharedByRanks_thenEachHoldsItsPart() {
    var model = SpecCatalog.model("llama3-8b").over(131_072);
    var whole = new Layout(8, 1, 16, 1, 1, Recompute.NOTHING, true, 1);
    var shared = new Layout(8, 1, 1, 1, 1, Recompute.NOTHING, true, 1, 16, 1);
    assertThat(shared.gpus()).isEqualTo(whole.gpus());
    var all = Memory.of(model, H100, whole, 1, ProgramTraits.TODAY);
    var part = Memory.of(model, H100, shared, 1, ProgramTraits.TODAY);
    assertThat(part.activations()).isCloseTo(all.activations() / 16, within(1.0));
    assertThat(part.states()).isEqualTo(all.states());
  }

  @Test
  void givenASequenceThatFitsNoGpu_whenSearched_thenRanksShareIt() {
    var search =
        new Search(
            SpecCatalog.model("llama3-8b").over(1 << 20),
            Cluster.of(SpecCatalog.gpus("64xH100")),
            4);
    assertThat(search.best(3)).isNotEmpty().allMatch(choice -> choice.layout().context() > 1);
  }
}
