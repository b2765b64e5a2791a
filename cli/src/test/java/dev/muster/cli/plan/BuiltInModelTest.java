package dev.muster.cli.plan;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.trainer.gpt.GptConfig;
import dev.muster.trainer.settings.Settings;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class BuiltInModelTest {
  /** The final norm is no part of any layer. */
  @ParameterizedTest
  @ValueSource(strings = {"layers=4", "width=64", "context=32", "layers=2"})
  void givenSettings_whenReadForThePlanner_thenItHasTheParametersThatAreTrained(String setting) {
    var settings = Map.of(setting.split("=")[0], setting.split("=")[1]);
    var config = GptConfig.from(new Settings(settings));
    assertThat(BuiltInModel.of(settings).card().parameters())
        .isEqualTo(config.layout().parameters() - 2L * config.width());
  }

  @Test
  void givenNoSettings_whenRead_thenAStepHasTheSamplesThatItHasInARun() {
    assertThat(BuiltInModel.of(Map.of()).batch()).isEqualTo(GptConfig.BATCH);
    assertThat(BuiltInModel.of(Map.of("batch", "8", "experts", "4")))
        .satisfies(model -> assertThat(model.batch()).isEqualTo(8))
        .satisfies(model -> assertThat(model.card().experts()).isEqualTo(4));
  }
}
