package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.RunChoice;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster checkpoints now}. */
@Command(
    name = "now",
    description = "Save a checkpoint to storage now, in addition to the periodic ones.",
    footer = {
      "",
      "Prints the step that will be saved and its place, without waiting. If none can be"
          + " saved, prints the reason and exits with code 1.",
      "",
      "Examples:",
      "  muster checkpoints now",
      "  muster checkpoints now llama"
    })
final class CheckpointsNowCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;
  @Spec private CommandSpec spec;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  @Override
  public Integer call() throws IOException {
    var found = choice.find(run);
    var refusal = "no checkpoint: run=" + found.name();
    try {
      var console =
          found.console().orElseThrow(() -> UserError.failed(refusal + " has no running master"));
      var answer = new ConsoleClient(console).order("checkpoint", "");
      if (!answer.accepted()) {
        throw UserError.failed(refusal + ": " + answer.message());
      }
      spec.commandLine().getOut().println(answer.message());
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(refusal + ": " + e.getMessage());
    }
  }
}
