package dev.muster.master.page;

import static org.assertj.core.api.Assertions.assertThat;

import org.junit.jupiter.api.Test;

/** What programs print, as readers get it. */
class PlainTextTest {
  private static final String RED = "\u001b[31mred\u001b[0m";

  @Test
  void givenWhatSteersATerminal_whenInALine_thenItsWordsAreLeft() {
    var controls = "a\u001b[2J\u001b]0;title\u0007 " + RED + "\u009b2Jb\r\nc\u007f"; // CSI, DEL
    assertThat(PlainText.line(controls)).isEqualTo("a red 2Jb  c ");
    var turned = "invoice\u202egnp.exe \u2066x"; // right to left, isolated
    assertThat(PlainText.line(turned)).isEqualTo("invoice gnp.exe  x");
    var others = "10\u202f%\tzwölf – 十二 🙂";
    assertThat(PlainText.line(others)).isEqualTo(others);
  }

  @Test
  void givenProgressThatWritesOverItself_whenPrinted_thenItsLastWordCounts() {
    assertThat(PlainText.printed("one\r\n 10 %\r 20 %\r 30 %\n" + RED + "\n\nend"))
        .isEqualTo("one\n 30 %\nred\n\nend");
    assertThat(PlainText.printed(" 40 %\r")).isEqualTo(" 40 %");
  }
}
