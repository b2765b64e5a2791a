package dev.muster.master.health;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster.GpuTime;
import dev.muster.protocol.message.ToMaster.GpusChecked;
import java.util.List;
import java.util.stream.IntStream;
import java.util.stream.Stream;
import org.junit.jupiter.api.Test;

class GpuComparisonTest {
  private static GpusChecked node(String model, double allReduceMs, double... ms) {
    var gpus =
        IntStream.range(0, ms.length)
            .mapToObj(at -> new GpuTime(at, "", model, (long) Math.abs(ms[at] * 1e6), ms[at] > 0));
    return new GpusChecked(new NodeId("n"), gpus.toList(), (long) (allReduceMs * 1e6));
  }

  private static List<String> verdicts(GpusChecked... checks) {
    var comparison = new GpuComparison(List.of(checks));
    return Stream.of(checks).map(check -> comparison.verdictOn(check).orElse("")).toList();
  }

  @Test
  void givenOneSlowGpu_thenItIsNamed_andUsualDifferencesAreNot() {
    assertThat(verdicts(node("H100", 1, 2, 2.2), node("H100", 1, 2.1, 3)))
        .containsExactly(
            "", "has a slow GPU: a matmul on GPU 1 (H100) takes 3.00 ms, and 2.10 ms elsewhere");
  }

  @Test
  void givenTwoModels_thenEachIsComparedWithItsOwn() {
    assertThat(verdicts(node("H100", 1, 2, 2), node("A100", 90, 5, 5))).containsOnly("");
  }

  @Test
  void givenNodeThatFallsBackToPcie_thenItIsNamed() {
    assertThat(verdicts(node("H100", 0.5, 2, 2), node("H100", 0.7, 2, 2), node("H100", 4, 2, 2)))
        .containsExactly(
            "",
            "",
            "has slow links: an all-reduce between its GPUs takes 4.00 ms, and 0.50 ms elsewhere");
  }

  @Test
  void givenSlowLinksOrAWrongProduct_thenTheNodeIsNamed() {
    assertThat(verdicts(node("H100", 8, 2, 2), node("H100", 40, 2, 2), node("H100", 8, 2, -2)))
        .containsExactly(
            "",
            "has slow links: an all-reduce between its GPUs takes 40.00 ms, and 8.00 ms elsewhere",
            "has a faulty GPU: a matmul on GPU 1 (H100) is wrong");
  }
}
