package dev.muster.planner;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;
import static org.assertj.core.api.Assertions.within;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

class SpecCatalogTest {
  /** The models have as many billions of parameters as their authors state. */
  @ParameterizedTest
  @CsvSource({
    "gpt2-xl, 1.558",
    "gpt3-175b, 175",
    "bert-large, 0.335",
    "vit-huge, 0.632",
    "swin-base, 0.0878",
    "swin-large, 0.1965",
    "t5-11b, 11.3",
    "switch-c, 1571",
    "palm-540b, 540",
    "llama2-7b, 6.74",
    "llama3-8b, 8.03",
    "llama3-70b, 70.6",
    "llama3-405b, 406",
    "qwen2.5-72b, 72.7",
    "mixtral-8x7b, 46.7",
    "mixtral-8x22b, 141"
  })
  void givenAKnownModel_whenItsParametersAreCounted_thenAsItsAuthorsSay(
      String name, double billions) {
    assertThat(SpecCatalog.model(name).parameters() / 1e9 / billions).isCloseTo(1, within(0.01));
  }

  @Test
  void givenNamesAsPeopleWriteThem_whenLookedUp_thenTheyAreFound() {
    assertThat(SpecCatalog.model("Llama-3-70B").hidden()).isEqualTo(8192);
    assertThat(SpecCatalog.gpus("64 x H100 SXM").number()).isEqualTo(64);
    assertThat(SpecCatalog.gpus("64xh100").kind().gpusPerNode()).isEqualTo(8);
  }

  @Test
  void givenATypingError_whenLookedUp_thenTheNearestIsNamed() {
    assertThatThrownBy(() -> SpecCatalog.model("lama3-70b"))
        .hasMessageContaining("did you mean llama3-70b?");
    assertThatThrownBy(() -> SpecCatalog.gpus("64xH10"))
        .hasMessageContaining("did you mean H100 or H20?");
    assertThatThrownBy(() -> SpecCatalog.gpus("64"))
        .hasMessage("expected NUMBERxKIND, such as 64xH100: 64");
  }

  @Test
  void givenAnImpossibleModel_whenMade_thenOneSentenceSaysWhy() {
    assertThatThrownBy(() -> TransformerSpec.gpt("mine", 12, 1000, 12, 50_000, 1024))
        .hasMessage("mine: a width of 1000 does not divide into 12 heads");
  }
}
