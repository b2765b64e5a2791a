package dev.muster.benchmarks.command;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.MusterCommand;
import dev.muster.cli.build.Releases;
import dev.muster.protocol.job.JobSpecReader;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.MethodSource;
import picocli.CommandLine;
import picocli.CommandLine.Range;

/**
 * Command lines and configurations that a released version understood are understood. Its {@code
 * flags.txt} has a line for each flag: command, flag, fewest and most values.
 */
class ReleasedFlagsTest {
  static List<String> releases() {
    return Releases.ALL;
  }

  @ParameterizedTest
  @MethodSource("releases")
  void givenReleasedFlags_whenLookedUp_thenEachIsThereAndTakesWhatItTook(String release)
      throws IOException {
    var muster = MusterCommand.commandLine("bench");
    var missing =
        Releases.lines(release, "flags.txt").stream()
            .filter(line -> !understood(muster, line))
            .toList();
    assertThat(missing).as("flags of " + release + " that are no longer understood").isEmpty();
  }

  @Test
  void givenAFlagThatNeverWas_whenLookedUp_thenItIsMissed() {
    var line = MusterCommand.commandLine("bench");
    assertThat(understood(line, "muster run --workers 1 1")).isTrue();
    assertThat(understood(line, "muster run --workers 0 0")).isFalse();
    assertThat(understood(line, "muster run --wrokers 1 1")).isFalse();
    assertThat(understood(line, "muster walk --workers 1 1")).isFalse();
  }

  @ParameterizedTest
  @MethodSource("releases")
  void givenItsExampleConfiguration_whenRead_thenEveryKeyIsKnown(
      String release, @TempDir Path folder) throws Exception {
    var file = Files.write(folder.resolve("job.conf"), Releases.bytes(release, "application.conf"));
    assertThat(JobSpecReader.read(List.of(file), Map.of()).job().workers()).isPositive();
  }

  /** {@code line}: {@code muster run --workers 1 1}. */
  private static boolean understood(CommandLine muster, String line) {
    var words = List.of(line.split(" "));
    var command = muster;
    for (var name : words.subList(1, words.size() - 3)) {
      command = command.getSubcommands().get(name);
      if (command == null) {
        return false;
      }
    }
    var option = command.getCommandSpec().findOption(words.get(words.size() - 3));
    var took = Range.valueOf(words.get(words.size() - 2) + ".." + words.getLast());
    return option != null
        && option.arity().min() <= took.min()
        && took.max() <= option.arity().max();
  }
}
