package dev.muster.cli.console;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.nio.charset.StandardCharsets;
import java.util.Random;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** What ranks print, in a file and on a terminal. */
class ScreenTest {
  private static final long LATER_NS = TimeUnit.SECONDS.toNanos(1);

  private final ByteArrayOutputStream out = new ByteArrayOutputStream();
  private final StreamLineBuffer zero = new StreamLineBuffer();
  private final StreamLineBuffer one = new StreamLineBuffer();

  private Screen screen(int columns) {
    return new Screen(new PrintStream(out, true), columns);
  }

  private static void say(Screen screen, StreamLineBuffer voice, String prefix, String text) {
    var bytes = text.getBytes(StandardCharsets.ISO_8859_1);
    screen.say(voice, prefix, bytes, bytes.length, 0);
  }

  private String shown() {
    var shown = out.toString(StandardCharsets.ISO_8859_1);
    return shown.replace("\r\u001b[2K", "<").replace("\u001b[1A\u001b[2K", "^");
  }

  @Test
  void givenAFile_whenBytesOfAnyKindCome_thenTheyAreThereAsTheyWerePrinted() {
    var screen = screen(0);
    say(screen, zero, "0 ", "broken ±ÿ\0 bytes\r\n\ncut â");
    screen.look(zero, "0 ", LATER_NS);
    say(screen, zero, "0 ", "\202¬ euro\nlast words");
    screen.end(zero, "0 ");
    assertThat(shown()).isEqualTo("0 broken ±ÿ\0 bytes\r\n0 \n0 cut â\202¬ euro\n0 last words\n");
  }

  @Test
  void givenWordsOfOthersInOurOwn_whenShown_thenTheySteerNoTerminal() {
    for (int columns : new int[] {0, 40}) {
      out.reset();
      screen(columns).line("rank 0 failed: \u001b[2J\u001b]0;title\u0007no\nsuch \u009bfile");
      assertThat(shown()).isEqualTo("rank 0 failed: no\nsuch  file\n");
    }
    screen(40).live("forming: \u001b[31mred\r\n");
    assertThat(shown()).endsWith("forming: red  ");
  }

  @Test
  void givenAFile_whenALineIsNotFinished_thenItWaitsForItsEnd_butAQuestionIsSeen() {
    var screen = screen(0);
    say(screen, zero, "0 ", "half ");
    say(screen, one, "1 ", "whole\n");
    assertThat(shown()).isEqualTo("1 whole\n");
    say(screen, zero, "0 ", "a line\nname? ");
    screen.look(zero, "0 ", LATER_NS);
    assertThat(shown()).isEqualTo("1 whole\n0 half a line\n0 name? ");
    assertThat(screen.midLine()).isTrue();
    say(screen, zero, "0 ", "Ada\nage? ");
    screen.look(zero, "0 ", LATER_NS);
    screen.line("node lost");
    say(screen, zero, "0 ", "\nbye\n");
    assertThat(shown())
        .isEqualTo("1 whole\n0 half a line\n0 name? Ada\n0 age? \nnode lost\n0 bye\n");
  }

  @Test
  void givenAFile_whenProgressIsWrittenOverItself_thenEachStateComesAtOnce() {
    var screen = screen(0);
    for (int percent = 10; percent <= 30; percent += 10) {
      say(screen, zero, "0 ", "\r" + percent + "%");
      screen.look(zero, "0 ", LATER_NS);
    }
    assertThat(shown()).isEqualTo("\r0 10%\r0 20%\r0 30%");
    say(screen, one, "1 ", "hello\n");
    say(screen, zero, "0 ", "\r40%\n");
    assertThat(shown()).endsWith("30%\n1 hello\n\r0 40%\n");
  }

  /** However the ranks' output is split and interleaved, no byte is lost or shown twice. */
  @Test
  void givenRandomPieces_whenShown_thenEachRankSaidWhatItSaid() {
    for (int seed = 0; seed < 300; seed++) {
      out.reset();
      var random = new Random(seed);
      var screen = screen(0);
      var voices = new StreamLineBuffer[] {new StreamLineBuffer(), new StreamLineBuffer()};
      var said = new StringBuilder[] {new StringBuilder(), new StringBuilder()};
      for (int i = 0; i < 60; i++) {
        int who = random.nextInt(2);
        var text = new StringBuilder();
        for (int length = random.nextInt(6); length >= 0; length--) {
          text.append(random.nextInt(4) == 0 ? '\n' : (char) ('a' + 2 * random.nextInt(9) + who));
        }
        said[who].append(text);
        say(screen, voices[who], "#" + who, text.toString());
        if (random.nextBoolean()) {
          screen.look(voices[who], "#" + who, LATER_NS);
        }
      }
      for (int who = 0; who < 2; who++) {
        screen.end(voices[who], "#" + who);
        var own = "#" + who;
        var lines = shown().lines().filter(line -> line.startsWith(own)).toList();
        assertThat(String.join("", lines).replace(own, ""))
            .as("seed " + seed)
            .isEqualTo(said[who].toString().replace("\n", ""));
      }
      assertThat(shown().lines()).as("seed " + seed).allMatch(line -> line.startsWith("#"));
    }
  }

  @Test
  void givenATerminal_whenRanksShowProgress_thenTheirBarsStandAboveTheState() {
    var screen = screen(40);
    screen.live("step 1");
    say(screen, zero, "0 ", "\r10%");
    say(screen, one, "1 ", "\r 5%");
    screen.look(zero, "0 ", LATER_NS);
    screen.look(one, "1 ", LATER_NS);
    assertThat(shown()).isEqualTo("<step 1<0 10%\nstep 1<^0 10%\n1  5%\nstep 1");
    out.reset();
    say(screen, zero, "0 ", "\r99%\r100%\n");
    assertThat(shown()).as("the newest alone").isEqualTo("<^^0 100%\n1  5%\nstep 1");
  }

  @Test
  void givenATerminal_whenARankAsks_thenTheCursorIsBehindTheQuestion() {
    var screen = screen(40);
    screen.live("running 0:01");
    say(screen, zero, "0 ", "name? ");
    screen.look(zero, "0 ", LATER_NS);
    screen.live("running 0:02");
    assertThat(shown()).isEqualTo("<running 0:01<0 name? ");
    say(screen, zero, "0 ", "Ada\n");
    assertThat(shown()).endsWith("<0 name? Ada\nrunning 0:02");
  }

  @ParameterizedTest
  @CsvSource(
      ignoreLeadingAndTrailingWhitespace = false,
      value = {
        "plain,plain",
        "ESC[31mredESC[0m,ESC[31mredESC[0m",
        "ESC[1mboldESC[2J!,ESC[1mbold!ESC[0m",
        "ESC[3Aup ESC[Kclear ESC]0;titleBELtext,up clear text",
        "ESC[?25lhiddenESC(B,hidden",
        "12%BSBSBS13%,13%",
        "oldCRnewCR,new",
        "a\u0085b,ab",
        "cut ESC[3,cut ",
      })
  void givenControlCharacters_whenOnATerminal_thenOnlyColoursAreLeft(String line, String text) {
    assertThat(TerminalText.of(control(line), "").text()).isEqualTo(control(text));
  }

  private static String control(String text) {
    return text.replace("ESC", "\u001b")
        .replace("BEL", "\u0007")
        .replace("BS", "\b")
        .replace("CR", "\r");
  }

  @Test
  void givenColoursOverLines_whenOnATerminal_thenTheyGoOnAndDoNotLeak() {
    var first = TerminalText.of(control("ESC[31mred"), "");
    assertThat(first.text()).isEqualTo(control("ESC[31mredESC[0m"));
    assertThat(TerminalText.of("still", first.style()).text())
        .isEqualTo(control("ESC[31mstillESC[0m"));
  }

  @Test
  void givenWideCharacters_whenFitted_thenTheyTakeTwoColumns() {
    assertThat(TerminalText.fit("损失 0.5", 20)).isEqualTo("损失 0.5");
    assertThat(TerminalText.fit("损失损失", 6)).isEqualTo("损失");
    assertThat(TerminalText.fit(control("ESC[31mabcdef"), 5))
        .isEqualTo(control("ESC[31mabcdESC[0m"));
  }
}
