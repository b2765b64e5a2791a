package dev.muster.cli.plan;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.catchThrowable;

import dev.muster.planner.Layout;
import dev.muster.planner.Layout.Recompute;
import dev.muster.planner.MeasuredSteps.Step;
import dev.muster.planner.SpecCatalog;
import java.util.List;
import java.util.Optional;
import java.util.SplittableRandom;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class StepTableTest {
  private static final String CLEAN = "batch,micro-batch,tp,pp,dp,ms\n64,2,1,4,8,1250.5\n";
  private static final Step STEP =
      new Step(SpecCatalog.model("gpt2-xl"), Layout.of(1, 4, 8, 2, Recompute.ALL), 64, 1.2505);

  private static List<Step> read(String text) {
    return new StepTable(Optional.of(STEP.model()), Recompute.ALL).read("t.csv", text);
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        CLEAN,
        "Our runs\r\n\r\nBatch;Micro Batch;TP;PP;DP;ms\r\n64;2;1;4;8;1250,5\r\n;;;;;\r\n",
        "ms\tnote\tglobal batch\tmicro_batch\ttp\tpp\tdp\n\"1250.5\"\ta, b\t64\t2\t1\t4\t 8.0"
      })
  void givenATableAsPeopleSaveIt_whenRead_thenItHasTheSameStep(String text) {
    assertThat(read(text)).containsExactly(STEP);
  }

  @ParameterizedTest
  @ValueSource(strings = {"\"1,250\"", "1250,5", "1.2 s", "", "-1"})
  void givenATimeInDoubt_whenRead_thenItsLineIsNamed(String time) {
    assertThatThrownBy(() -> read(CLEAN.replace("1250.5", time)))
        .hasMessageStartingWith("t.csv, line 2: ");
  }

  @Test
  void givenAnyDamage_whenRead_thenThereAreStepsOrASentence() {
    var signs = "0129,;.\"\t\n e-#";
    for (int seed = 0; seed < 1000; seed++) {
      var random = new SplittableRandom(seed);
      var text = new StringBuilder(CLEAN);
      for (int left = random.nextInt(1, 4); left > 0; left--) {
        text.setCharAt(random.nextInt(text.length()), signs.charAt(random.nextInt(signs.length())));
      }
      var thrown = catchThrowable(() -> read(text.toString()));
      if (thrown != null) {
        assertThat(thrown).as("seed=%d", seed).hasMessageStartingWith("t.csv");
      }
    }
  }
}
