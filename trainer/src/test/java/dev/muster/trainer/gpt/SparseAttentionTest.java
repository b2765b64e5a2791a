package dev.muster.trainer.gpt;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.trainer.settings.InvalidSettingException;
import dev.muster.trainer.settings.Settings;
import java.util.ArrayDeque;
import java.util.Map;
import org.bytedeco.javacpp.PointerScope;
import org.bytedeco.pytorch.DoubleOptional;
import org.bytedeco.pytorch.Scalar;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorOptional;
import org.bytedeco.pytorch.global.torch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** Attention by blocks is dense attention that is told what not to look at. */
@Tag("slow")
@Tag("gate")
class SparseAttentionTest {
  private static final int HEADS = 2;
  private static final int WIDTH = 4;
  private static final int WINDOW = 24;

  /** Element by element, as the settings say it. */
  private static Tensor mask(Sparsity sparsity, int from, int time) {
    Tensor mask = torch.zeros(time, WINDOW);
    var memory = Torch.memory(mask);
    for (int query = 0; query < time; query++) {
      for (int key = 0; key < WINDOW; key++) {
        int own = (from + query) / sparsity.block();
        int other = key / sparsity.block();
        boolean near = other > own - sparsity.near();
        if (key > from + query || !near && other >= sparsity.first()) {
          memory.setAtIndex(JAVA_FLOAT, (long) query * WINDOW + key, Float.NEGATIVE_INFINITY);
        }
      }
    }
    return mask;
  }

  private static Tensor dense(Tensor queries, Tensor keys, Tensor values, Tensor mask) {
    return torch
        .scaled_dot_product_attention(
            queries,
            Layers.forAll(keys, queries),
            Layers.forAll(values, queries),
            new TensorOptional(mask),
            0.0,
            false,
            new DoubleOptional(),
            false)
        .transpose(1, 2);
  }

  private static Tensor random(long... shape) {
    return torch.randn(shape).requires_grad_(true);
  }

  private static void same(String what, Tensor actual, Tensor expected) {
    double most = expected.abs().max().item_float();
    assertThat(actual.sub(expected).abs().max().item_float() / most).as(what).isLessThan(1e-5f);
  }

  @ParameterizedTest
  @CsvSource({
    "1, 4, 0, 0, 24, 2",
    "1, 4, 1, 0, 24, 2",
    "2, 4, 1, 0, 24, 1", // one head of keys for all
    "2, 3, 2, 0, 24, 2",
    "2, 4, 1, 12, 12, 2", // the second half of shared windows
    "6, 4, 0, 0, 24, 2", // all blocks
    "100, 1, 100, 0, 24, 2"
  })
  void givenTheSameMask_whenComputed_thenLossAndGradientsAreThoseOfDenseAttention(
      int near, int block, int first, int from, int time, int answering) {
    var sparsity = new Sparsity(near, block, first);
    torch.manual_seed(7);
    try (var _ = new PointerScope();
        var sparse = new SparseAttention(sparsity, ComputeDevice.CPU)) {
      Tensor queries = random(3, HEADS, time, WIDTH);
      Tensor keys = random(3, answering, WINDOW, WIDTH);
      Tensor values = random(3, answering, WINDOW, WIDTH);
      Tensor wanted = torch.randn(3, time, HEADS, WIDTH);
      Tensor[] leaves = {queries, keys, values};

      // Twice, one after the other, as layers are.
      Tensor mask = mask(sparsity, from, time);
      Tensor once = dense(queries, keys, values, mask);
      Tensor expected = dense(once.transpose(1, 2), keys, values, mask).mul(wanted).sum();
      expected.backward();
      var gradients = new Tensor[3];
      for (int i = 0; i < 3; i++) {
        gradients[i] = leaves[i].grad().clone();
        leaves[i].mutable_grad().put(new Tensor());
      }

      sparse.turnTo(new ArrayDeque<>());
      Tensor before = sparse.mixed(queries, keys, values, from);
      Tensor loss = sparse.mixed(before.transpose(1, 2), keys, values, from).mul(wanted).sum();
      loss.backward();
      same("loss", loss, expected);
      for (int i = 0; i < 3; i++) {
        same("gradient " + i, leaves[i].grad(), gradients[i]);
      }
    }
  }

  /** Whatever is done with a number that is none gives none. */
  @Test
  void givenABlockOfNoNumbers_whenOthersDoNotLookAtIt_thenTheyNeverTouchIt() {
    try (var _ = new PointerScope();
        var sparse = new SparseAttention(new Sparsity(2, 4, 1), ComputeDevice.CPU)) {
      sparse.turnTo(new ArrayDeque<>());
      Tensor keys = torch.randn(1, 1, WINDOW, WIDTH);
      keys.narrow(2, 8, 4).fill_(new Scalar(Float.NaN)); // the third block
      keys.requires_grad_(true);
      Tensor queries = random(1, 1, WINDOW, WIDTH);
      Tensor out = sparse.mixed(queries, keys, keys, 0);
      assertThat(torch.isfinite(out.narrow(1, 0, 8)).all().item_bool()).isTrue();
      assertThat(torch.isfinite(out.narrow(1, 8, 8)).any().item_bool()).isFalse();
      assertThat(torch.isfinite(out.narrow(1, 16, 8)).all().item_bool()).isTrue();
    }
  }

  @Test
  void givenSizesThatDoNotFit_whenRead_thenASentenceSaysWhatWould() {
    refused(Map.of("sparse-attention", "4", "context", "100"))
        .hasMessageContaining("whole blocks of 16 bytes: context=100; set context=112 or")
        .hasMessageContaining("sparse-block=10");
    refused(Map.of("sparse-block", "8")).hasMessageContaining("set sparse-attention=4");
    refused(Map.of("sparse-attention", "-1")).hasMessageContaining("an integer from 0 to 65536");
  }

  private static org.assertj.core.api.AbstractThrowableAssert<?, ? extends Throwable> refused(
      Map<String, String> settings) {
    return assertThatThrownBy(() -> GptConfig.from(new Settings(settings)))
        .isInstanceOf(InvalidSettingException.class);
  }
}
