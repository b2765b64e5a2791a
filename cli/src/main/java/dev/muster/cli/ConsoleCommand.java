package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.process.RunsDirectory;
import dev.muster.master.console.RunPage;
import dev.muster.master.console.RunRecord;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster console}. */
@Command(
    name = "console",
    description = {
      "Open a run's dashboard in the browser. The master serves it during the run;"
          + " afterwards it is served from the run folder.",
      "Without a desktop, prints the dashboard's address."
    },
    footer = {"", "Examples:", "  muster console", "  muster console 20261121-093000-1f3a"})
final class ConsoleCommand implements Callable<Integer> {
  @Mixin private HelpOption help;

  @Spec private CommandSpec spec;

  @Option(names = "--no-browser", description = "Only print the dashboard's address.")
  private boolean noBrowser;

  @Parameters(
      arity = "0..1",
      paramLabel = "RUN",
      description = "Run id or folder. Default: the newest.")
  private String run;

  @Override
  public Integer call() throws Exception {
    var folder = RunsDirectory.standard().findWithMaster(run);
    var living = ConsoleClient.find(folder);
    if (living.isEmpty()) {
      var page = report(folder);
      say(page.toString());
      browse(page);
      return ExitCodes.SUCCESS;
    }
    var where = living.get();
    say(where.url());
    if (System.getenv("SSH_CONNECTION") != null) {
      say(
          "from your own machine: ssh -L %d:127.0.0.1:%d …, then open the same address"
              .formatted(where.port(), where.port()));
    }
    browse(door(folder, where.url()));
    return ExitCodes.SUCCESS;
  }

  /** Other users see what a process is started with, so the address is in a file. */
  private static Path door(RunFolder folder, String url) throws IOException {
    var door = folder.root().resolve("console.html");
    RunFiles.writeText(
        door, "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=" + url + "\">\n");
    return door;
  }

  /** That of its end, or one made of what a run without a master has left. */
  private static Path report(RunFolder folder) throws IOException, JobSpecException {
    boolean ended = RunFiles.read(folder.result(), Result.class).isPresent();
    if (ended && Files.exists(folder.report())) {
      return folder.report();
    }
    if (!Files.exists(folder.events())) {
      throw UserError.failed(
          "nothing to show yet: run=" + folder.run() + " has reported no events");
    }
    var record = RunRecord.of(folder, StoredJob.inForce(folder, Map.of()).job());
    var view = record.view(MasterSnapshot.embedded(folder.run(), 0));
    RunFiles.writeText(folder.report(), RunPage.report(record, view, folder));
    return folder.report();
  }

  private void browse(Path page) throws IOException {
    boolean desktop = System.getenv("DISPLAY") != null || System.getenv("WAYLAND_DISPLAY") != null;
    if (noBrowser || !desktop) {
      return;
    }
    try {
      new ProcessBuilder("xdg-open", page.toString())
          .redirectOutput(ProcessBuilder.Redirect.DISCARD)
          .redirectError(ProcessBuilder.Redirect.DISCARD)
          .start();
    } catch (IOException none) {
      say("no browser was found: xdg-open is missing");
    }
  }

  private void say(String text) {
    spec.commandLine().getOut().println(text);
  }
}
