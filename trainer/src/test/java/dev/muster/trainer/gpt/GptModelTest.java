package dev.muster.trainer.gpt;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import dev.muster.trainer.Completed;
import dev.muster.trainer.Gradients;
import dev.muster.trainer.optimizer.Layout;
import dev.muster.trainer.optimizer.ModelState;
import dev.muster.trainer.settings.Settings;
import dev.muster.trainer.text.Windows;
import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import java.nio.charset.StandardCharsets;
import java.util.Arrays;
import java.util.HashMap;
import java.util.List;
import org.bytedeco.pytorch.global.torch;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.condition.DisabledIf;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

@Tag("slow")
@Tag("gate")
class GptModelTest {
  private static final int CONTEXT = 6;
  private static final GptConfig CONFIG = new GptConfig(2, 2, 8, CONTEXT, "cpu");
  private static final int SEED = 11;

  private static Windows text(String text) {
    return new Windows(text.getBytes(StandardCharsets.US_ASCII), CONTEXT);
  }

  @Test
  void givenAnotherLaterByte_whenScored_thenEarlierPositionsHaveTheSameBits() {
    try (Arena arena = Arena.ofConfined();
        GptModel model = new GptModel(CONFIG, ModelState.initial(CONFIG.layout(), SEED, arena))) {
      float[] scores = model.scores(text("abcdefg"), new long[] {0});
      float[] changed = model.scores(text("abcdzfg"), new long[] {0}); // position 4
      int before = 4 * GptConfig.BYTES;
      assertThat(Arrays.copyOf(changed, before)).containsExactly(Arrays.copyOf(scores, before));
      for (int position = 4; position < CONTEXT; position++) {
        int from = position * GptConfig.BYTES;
        assertThat(Arrays.copyOfRange(changed, from, from + GptConfig.BYTES))
            .isNotEqualTo(Arrays.copyOfRange(scores, from, from + GptConfig.BYTES));
      }
    }
  }

  private static GptConfig config(String settings) {
    var map = new HashMap<String, String>();
    for (var setting : ("layers=2 heads=2 width=8 device=cpu " + settings).split(" ")) {
      map.put(setting.split("=")[0], setting.split("=")[1]);
    }
    map.put("context", "" + CONTEXT);
    return GptConfig.from(new Settings(map));
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "family=gpt2",
        "activation=swiglu",
        "blocks=parallel",
        "attention=multi-query",
        "positions=rotary",
        "embeddings=untied",
        "biases=no",
        "sparse-attention=1 sparse-block=2",
        "family=palm",
        "family=palm embeddings=untied biases=yes"
      })
  void givenEveryParameter_whenMovedAlongItsGradient_thenTheLossMovesAsTheGradientSays(
      String settings) {
    GptConfig config = config(settings);
    Windows windows = text("the quick brown fox jumps");
    long[] samples = {0, 1, 3};
    try (Arena arena = Arena.ofConfined()) {
      ModelState state = ModelState.initial(config.layout(), SEED, arena);
      enlarge(state);
      try (GptModel model = new GptModel(config, state)) {
        MemorySegment flat = arena.allocate(4L * config.layout().floats(), 64);
        List<MemorySegment> gradients =
            config.layout().slots().stream().map(slot -> ModelState.slice(flat, slot)).toList();
        var completed = new Completed(gradients);
        double mean =
            model.gradients(completed.gradients(), windows, samples, 1.0 / samples.length);
        completed.assertEachWasComplete();
        assertThat(completed.order()).endsWith(config.style().rotary() ? 0 : 1);
        assertThat(completed.untouchedAtFirst()).isGreaterThan(gradients.size() / 3);
        assertThat(mean).isCloseTo(model.loss(windows, samples), within(1e-5));
        for (int s = 0; s < gradients.size(); s++) {
          check(model, state, gradients.get(s), config.layout().slots().get(s), windows, samples);
        }
      }
    }
  }

  /** As after some training, so that no branch is too small to be seen in the loss. */
  private static void enlarge(ModelState state) {
    for (Layout.Slot slot : state.layout().slots()) {
      MemorySegment memory = ModelState.slice(state.parameters(), slot);
      for (int i = 0; slot.decayed() && i < slot.count(); i++) {
        memory.setAtIndex(JAVA_FLOAT, i, 10 * memory.getAtIndex(JAVA_FLOAT, i));
      }
    }
  }

  /** What crowded experts add to the gradients is not in the loss: it reaches all but the last. */
  @ParameterizedTest
  @ValueSource(strings = {"experts=2", "experts=4 family=palm"})
  void givenTheLastExperts_whenMovedAlongTheirGradient_thenTheLossMovesAsTheGradientSays(
      String settings) {
    GptConfig config = config(settings);
    Windows windows = text("the quick brown fox jumps");
    try (Arena arena = Arena.ofConfined()) {
      ModelState state = ModelState.initial(config.layout(), SEED, arena);
      enlarge(state);
      try (GptModel model = new GptModel(config, state)) {
        MemorySegment flat = arena.allocate(4L * config.layout().floats(), 64);
        var slots = config.layout().slots();
        var gradients = slots.stream().map(slot -> ModelState.slice(flat, slot)).toList();
        long[] samples = {0, 2};
        model.gradients(Gradients.of(gradients), windows, samples, 0.5);
        for (int s = 0; s < slots.size(); s++) {
          if (slots.get(s).name().startsWith("blocks.1.experts.")) {
            check(model, state, gradients.get(s), slots.get(s), windows, samples);
          }
        }
      }
    }
  }

  /** Directional derivative along the gradient itself equals its squared length. */
  private static void check(
      GptModel model,
      ModelState state,
      MemorySegment gradient,
      Layout.Slot slot,
      Windows windows,
      long[] samples) {
    float[] g = gradient.toArray(JAVA_FLOAT);
    MemorySegment memory = ModelState.slice(state.parameters(), slot);
    float[] w = memory.toArray(JAVA_FLOAT);
    double squares = 0;
    for (float value : g) {
      squares += (double) value * value;
    }
    assertThat(Math.sqrt(squares)).as(slot.name()).isGreaterThan(0.002); // more than the error
    // Steps of 0.004: activations start at 0.02, so longer ones leave the straight part. Float32
    // then leaves an error of some 1e-4 of the gradient's length.
    double length = 0.004 / Math.sqrt(squares);
    double slope =
        (moved(model, memory, w, g, length, windows, samples)
                - moved(model, memory, w, g, -length, windows, samples))
            / (2 * length);
    MemorySegment.copy(w, 0, memory, JAVA_FLOAT, 0, w.length);
    assertThat(slope)
        .as(slot.name())
        .isCloseTo(squares, within(0.03 * squares + 2e-4 * Math.sqrt(squares)));
  }

  private static double moved(
      GptModel model,
      MemorySegment memory,
      float[] w,
      float[] g,
      double by,
      Windows windows,
      long[] samples) {
    for (int i = 0; i < w.length; i++) {
      memory.setAtIndex(JAVA_FLOAT, i, (float) (w[i] + by * g[i]));
    }
    return model.loss(windows, samples);
  }

  @Test
  @DisabledIf("cudaIsThere")
  void givenNoGpu_whenCudaIsDemanded_thenItSaysSo() {
    GptConfig demanding = new GptConfig(1, 1, 8, CONTEXT, "cuda");
    try (Arena arena = Arena.ofConfined()) {
      ModelState state = ModelState.initial(demanding.layout(), SEED, arena);
      assertThatThrownBy(() -> new GptModel(demanding, state)).hasMessageContaining("device=cuda");
    }
  }

  static boolean cudaIsThere() {
    return torch.cuda_is_available();
  }
}
