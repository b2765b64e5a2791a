package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.MusterCommand;
import dev.muster.cli.process.Programs;
import dev.muster.cli.torchrun.PetDefaults;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/** Muster takes every flag of the installed torchrun, so that a new one is noticed. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
@Tag("gate")
@Tag("newest")
class InstalledTorchrunFlagsTest {
  /** Prints each spelling with its number of values. */
  private static final String LIST_FLAGS =
      """
      from torch.distributed.run import get_args_parser
      for action in get_args_parser()._actions:
          for name in action.option_strings:
              print(name, 0 if action.nargs == 0 else 1)
      """;

  private final CommandSpec run =
      MusterCommand.commandLine("run").getSubcommands().get("run").getCommandSpec();

  @Test
  void givenTheParserOfTorchrun_whenItsFlagsAreListed_thenMusterTakesEachSpelling() {
    var flags =
        Programs.output(List.of(Torch.python(), "-c", LIST_FLAGS), Await.LONG)
            .orElseThrow()
            .lines()
            .filter(line -> line.startsWith("-"))
            .toList();
    assertThat(flags).contains("--nproc_per_node 1", "-m 0");
    assertThat(run.options().stream().filter(this::isOfTorchrun).flatMap(this::spellings))
        .as("a new flag of torchrun belongs in TorchrunFlags and docs/guides/torchrun.md")
        .containsAll(flags);
  }

  /** A flag of Muster's own with the same name would mean something else. */
  private boolean isOfTorchrun(OptionSpec option) {
    var withDashes = run.findOption(option.longestName().replace('_', '-'));
    return withDashes.usageHelp() || PetDefaults.torchruns(withDashes);
  }

  private Stream<String> spellings(OptionSpec option) {
    return Stream.of(option.names()).map(name -> name + " " + option.arity().min());
  }
}
