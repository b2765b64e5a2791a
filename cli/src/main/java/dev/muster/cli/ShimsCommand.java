package dev.muster.cli;

import dev.muster.cli.launchers.Shims;
import dev.muster.protocol.job.UserFolders;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.concurrent.Callable;
import java.util.stream.Stream;
import picocli.CommandLine;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster shims}. */
@Command(
    name = "shims",
    description = {
      "Print a folder for PATH in which torchrun, accelerate launch and deepspeed start Muster.",
      "Use it for programs and shell scripts that call a launcher themselves."
    },
    footer = {
      "",
      "Examples:",
      "  PATH=$(muster shims):$PATH ./run_train.sh",
      "  PATH=$(muster shims --elastic):$PATH make train"
    })
final class ShimsCommand implements Callable<Integer> {
  private static final String USE = "PATH=$(muster shims):$PATH PROGRAM";

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      arity = "0..*",
      paramLabel = "FLAG",
      description = "Flags of muster run to add to each launch. They override the launcher's.")
  private List<String> flags = List.of();

  @Override
  public Integer call() {
    requireFlagsOfRun();
    var run = new ArrayList<>(List.of(Installation.command().toString(), "run"));
    run.addAll(flags);
    var parent = UserFolders.own().cache().resolve("shims");
    if (parent.toString().contains(":")) {
      throw UserError.usage(
          "a folder on PATH cannot have a colon: folder=" + parent + "; set XDG_CACHE_HOME");
    }
    try {
      var folder = Shims.write(parent, run, System.getenv("MUSTER_INTERPRETER"));
      if (!Files.isExecutable(folder.resolve("torchrun"))) {
        throw new IOException("its file system does not run programs");
      }
      spec.commandLine().getOut().println(folder);
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "cannot write the shims: folder=" + parent + " cause=" + e + "; set XDG_CACHE_HOME");
    }
  }

  /** A mistake is reported now, not when a front end has prepared its data for an hour. */
  private void requireFlagsOfRun() {
    var words = Stream.concat(Stream.of("run"), flags.stream()).toArray(String[]::new);
    try {
      var parsed = MusterCommand.commandLine().parseArgs(words).subcommand();
      if (!parsed.matchedPositionals().isEmpty() || flags.contains("--")) {
        throw UserError.usage("muster shims takes only flags and runs nothing; type " + USE);
      }
    } catch (CommandLine.ParameterException e) {
      throw UserError.usage(UsageMessage.of(e, words));
    }
  }
}
