package dev.muster.benchmarks.command;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.MusterCommand;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;

/** The help of every command. The test is in this module because only it has all of them. */
@Tag("slow")
@Tag("gate")
class HelpTest {
  static Stream<List<String>> commands() {
    return below(List.of());
  }

  private static Stream<List<String>> below(List<String> path) {
    var command = MusterCommand.commandLine(path.toArray(String[]::new));
    for (var name : path) {
      command = command.getSubcommands().get(name);
    }
    return Stream.concat(
        Stream.of(path),
        command.getSubcommands().keySet().stream().flatMap(name -> below(with(path, name))));
  }

  private static List<String> with(List<String> path, String word) {
    return Stream.concat(path.stream(), Stream.of(word)).toList();
  }

  @Test
  void givenTheCommandTree_whenWalked_thenNestedCommandsAreReached() {
    assertThat(commands())
        .contains(List.of("hosts", "up"), List.of("bench", "abort"), List.of("drill", "run"));
  }

  @ParameterizedTest
  @MethodSource("commands")
  void givenAnyCommand_whenAskedForHelp_thenItPrintsItsUsageWithoutPlaceholders(List<String> path) {
    var arguments = with(path, "--help").toArray(String[]::new);
    var out = new StringWriter();
    var err = new StringWriter();
    int exitCode =
        MusterCommand.commandLine(arguments)
            .setOut(new PrintWriter(out))
            .setErr(new PrintWriter(err))
            .execute(arguments);
    assertThat(err.toString()).isEmpty();
    assertThat(exitCode).isZero();
    assertThat(out.toString())
        .contains(("Usage: muster " + String.join(" ", path)).strip())
        .doesNotContainPattern("(?<!/dev/)\\bnull\\b")
        .doesNotContain("$$", "%n", "%%", "./muster");
  }
}
