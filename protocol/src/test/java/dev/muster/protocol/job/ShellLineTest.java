package dev.muster.protocol.job;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

class ShellLineTest {
  @ParameterizedTest
  @ValueSource(
      strings = {"", "my runs/r1", "it's", "\"a\"", "$HOME", "~", "*", "a\\b", "[::1]:7400", "a&b"})
  void givenAnyArgument_whenTheShellReadsIt_thenItIsOneUnchangedWord(String word) throws Exception {
    var shell = new ProcessBuilder("sh", "-c", "printf '<%s>' " + ShellLine.quoted(word)).start();
    assertThat(new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
        .isEqualTo("<" + word + ">");
  }

  @Test
  void givenPlainAndSpecialArguments_whenShown_thenOnlyTheSpecialOnesAreQuoted() {
    assertThat(ShellLine.muster("agent", "--join", "a:1,b:2", "--slots", 2, "my runs"))
        .endsWith("muster agent --join a:1,b:2 --slots 2 'my runs'");
  }
}
