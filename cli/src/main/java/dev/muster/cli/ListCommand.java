package dev.muster.cli;

import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.console.RunsTable;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code muster list}. */
@Command(
    name = "list",
    description = {
      "List the runs of this working directory, newest first.",
      "Includes those started with --run-dir."
    })
final class ListCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Override
  public Integer call() {
    var rows = RunsDirectory.standard().all().parallelStream().map(ListCommand::row).toList();
    RunsTable.lines(rows).forEach(spec.commandLine().getOut()::println);
    return ExitCodes.SUCCESS;
  }

  static RunsTable.Row row(RunFolder run) {
    var name = RunsDirectory.nameOf(run);
    long startedMs = RunsDirectory.startedMillis(run);
    try {
      var found = RunChoice.of(run);
      var result = found.result().orElse(null);
      if (result == null) {
        return found.row(startedMs);
      }
      // A start that fails to resume has committed no step, but the saved step remains.
      long step = Math.max(result.steps(), result.checkpointStep());
      var state = FoundRun.word(result.state(), result.inDoubt());
      return new RunsTable.Row(name, startedMs, state, step, 0);
    } catch (IOException | UserError unreadable) {
      return new RunsTable.Row(name, startedMs, "unreadable", 0, 0);
    }
  }
}
