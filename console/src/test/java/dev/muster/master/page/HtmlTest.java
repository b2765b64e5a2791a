package dev.muster.master.page;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What becomes markup. */
class HtmlTest {
  @Test
  void givenTextOfOthers_whenPutIntoATemplate_thenItStaysText() {
    assertThat(new Html().add("<a title=\"{}\">{}</a>{}", "\"'", "a<b>&{}", 2.25).toString())
        .isEqualTo("<a title=\"&quot;&#39;\">a&lt;b&gt;&amp;{}</a>2.3");
  }

  @ParameterizedTest
  @CsvSource({
    "0, 0",
    "12, 12",
    "12.04, 12",
    "12.06, 12.1",
    "-0.3, -0.3",
    "-7.96, -8",
    "1e9, 1000000000"
  })
  void givenACoordinate_whenWritten_thenATenthIsEnough(double value, String text) {
    assertThat(Html.px(value)).isEqualTo(text);
  }
}
