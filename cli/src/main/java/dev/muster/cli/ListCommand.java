package dev.muster.cli;

import dev.muster.cli.console.RunsTable;
import dev.muster.cli.process.Pids;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Spec;

/** {@code muster list}. */
@Command(
    name = "list",
    description =
        "List the runs of this working directory, newest first, including those"
            + " started with --run-dir.")
final class ListCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Override
  public Integer call() {
    var rows = RunsDirectory.standard().all().stream().map(ListCommand::row).toList();
    RunsTable.lines(rows).forEach(spec.commandLine().getOut()::println);
    return ExitCodes.SUCCESS;
  }

  private static RunsTable.Row row(RunFolder run) {
    var name = RunsDirectory.nameOf(run);
    long startedMs = RunsDirectory.startedMillis(run);
    try {
      var result = RunFiles.read(run.result(), Result.class);
      if (result.isPresent()) {
        return new RunsTable.Row(
            name, startedMs, word(result.get().state()), result.get().steps(), 0);
      }
      var progress = RunFiles.read(run.progress(), Progress.class).orElse(Progress.NONE);
      var master = RunFiles.read(run.master(), MasterFile.class);
      boolean lives =
          master.isPresent() && Pids.lives(master.get().pid(), master.get().startedEpochMillis());
      return new RunsTable.Row(
          name,
          startedMs,
          lives ? word(progress.state()) : "master gone",
          progress.step(),
          progress.steps());
    } catch (IOException unreadable) {
      return new RunsTable.Row(name, startedMs, "unreadable", 0, 0);
    }
  }

  private static String word(Enum<?> state) {
    return state.name().toLowerCase(Locale.ROOT);
  }
}
