package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.attach.Status;
import dev.muster.cli.attach.StatusTable;
import dev.muster.cli.process.ForkParents;
import dev.muster.master.page.PlainText;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster status}. */
@Command(
    name = "status",
    description = {
      "Show a run's state, nodes and ranks.",
      "Asks the master, or reads the run's files once it has ended."
    },
    footer = {"", "Examples:", "  muster status", "  muster status --json llama"})
final class StatusCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;
  @Spec private CommandSpec spec;

  @Option(names = "--json", description = "Print one JSON object with stable field names.")
  private boolean json;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  @Override
  public Integer call() throws Exception {
    var found = choice.find(run);
    var result = found.result();
    if (result.isPresent()) {
      show(result.get(), found);
    } else {
      show(status(found));
    }
    return ExitCodes.SUCCESS;
  }

  private static Status status(FoundRun found) throws IOException {
    var master = found.localMaster();
    try {
      var view = new ConsoleClient(found.requireConsole()).view();
      return Status.of(
          view, master.isEmpty() ? List.of() : ForkParents.of(found.folder().orElseThrow()));
    } catch (IOException e) {
      throw UserError.failed(
          "cannot read the master: run=%s%s; %s"
              .formatted(
                  found.name(), master.map(m -> " pid=" + m.pid()).orElse(""), e.getMessage()));
    }
  }

  private void show(Status status) throws IOException {
    if (json) {
      print(new String(RunJson.bytes(status), StandardCharsets.UTF_8));
    } else {
      StatusTable.lines(status).stream().map(PlainText::printed).forEach(this::print);
    }
  }

  private void show(Result result, FoundRun found) throws IOException {
    if (json) {
      print(new String(RunJson.bytes(result), StandardCharsets.UTF_8));
    } else {
      var folder = found.folder();
      print("run " + folder.map(files -> files.run().name()).orElse(found.name()) + " has ended");
      boolean managed = folder.map(StatusCommand::managed).orElse(true);
      found.summary(result, managed).stream().map(PlainText::printed).forEach(this::print);
    }
  }

  /** A result can be shown even if the job's file is gone or unreadable. */
  private static boolean managed(RunFolder folder) {
    try {
      return JobFile.started(folder).spec().worker().managed();
    } catch (RuntimeException unreadable) {
      return true;
    }
  }

  private void print(String line) {
    spec.commandLine().getOut().println(line);
  }
}
