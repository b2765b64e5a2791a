package dev.muster.cli;

import dev.muster.cli.attach.MasterConnection;
import dev.muster.cli.process.Pids;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.RunFiles;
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
      "Prints the step that will be saved, without waiting for it. If none can be"
          + " saved, prints the reason and exits with code 1.",
      "",
      "Examples:",
      "  muster checkpoints now",
      "  muster checkpoints now 20261121-093000-1f3a"
    })
final class CheckpointsNowCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Parameters(
      arity = "0..1",
      paramLabel = "RUN",
      description = "Run id or folder. Default: the newest.")
  private String run;

  @Override
  public Integer call() throws IOException {
    var folder = RunsDirectory.standard().findWithMaster(run);
    var master = RunFiles.read(folder.master(), MasterFile.class).orElse(null);
    if (master == null || !Pids.lives(master.pid(), master.startedEpochMillis())) {
      throw UserError.failed("no checkpoint: run=" + folder.run() + " has no running master");
    }
    try (var connection = MasterConnection.attach(master.pid())) {
      var answer = connection.checkpoint();
      if (!answer.accepted()) {
        throw UserError.failed("no checkpoint: run=" + folder.run() + ": " + answer.message());
      }
      spec.commandLine().getOut().println(answer.message());
      return ExitCodes.SUCCESS;
    } catch (IOException e) {
      throw UserError.failed(
          "no checkpoint: run=" + folder.run() + " pid=" + master.pid() + ": " + e.getMessage());
    }
  }
}
