package dev.muster.cli;

import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.LeaderConsole;
import dev.muster.cli.attach.RendezvousRun;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.process.Interrupts;
import dev.muster.master.console.ConsoleAddress;
import dev.muster.master.console.ConsoleProxy;
import dev.muster.master.console.RunPage;
import dev.muster.master.console.RunRecord;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.run.ConsoleFile;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.StoredJob;
import java.io.IOException;
import java.net.BindException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.concurrent.Callable;
import java.util.concurrent.TimeUnit;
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
      "Open a run's dashboard in the browser.",
      "The master serves it during the run; afterwards it is served from the run folder.",
      "Without a desktop, prints the dashboard's address.",
      "For a named run, or a master on another host, serves it on this host's loopback address"
          + " until Ctrl-C."
    },
    footer = {"", "Examples:", "  muster console", "  muster console llama"})
final class ConsoleCommand implements Callable<Integer> {
  private static final String REDIRECT_PAGE = "console.html";
  private static final long POLL_NS = TimeUnit.SECONDS.toNanos(2);

  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;

  @Spec private CommandSpec spec;

  @Option(names = "--no-browser", description = "Only print the dashboard's address.")
  private boolean noBrowser;

  @Option(
      names = "--port",
      paramLabel = "PORT",
      description = "Serve the dashboard at this port of 127.0.0.1, for a fixed ssh -L.")
  private int port;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  @Override
  public Integer call() throws Exception {
    var found = choice.find(run);
    var console = found.console();
    if (console.isEmpty()) {
      var page = report(found);
      say(page.toString());
      browse(page);
    } else if (port == 0 && found.localMaster().isPresent()) {
      var folder = found.folder().orElseThrow();
      show(RunFiles.read(folder.console(), ConsoleFile.class).orElseThrow(), folder.root());
    } else {
      serve(found, console.get());
    }
    return ExitCodes.SUCCESS;
  }

  private void serve(FoundRun found, ConsoleAddress console)
      throws IOException, InterruptedException {
    var interrupts = Interrupts.install();
    var temporary = Files.createTempDirectory("muster-console-");
    try (var proxy = new ConsoleProxy(port, new LeaderConsole(found, console))) {
      show(proxy.where(), temporary);
      say("serving until the run ends; press Ctrl-C to stop");
      while (interrupts.await(POLL_NS) == 0) {
        if (found.result().isPresent()) {
          say("the run has ended; repeat this command for its report");
          return;
        }
      }
    } catch (BindException | IllegalArgumentException e) {
      throw UserError.usage(
          "cannot listen: port=%d cause=%s; choose another --port".formatted(port, e.getMessage()));
    } finally {
      Files.deleteIfExists(temporary.resolve(REDIRECT_PAGE));
      Files.delete(temporary);
    }
  }

  private void show(ConsoleFile where, Path folder) throws IOException {
    say(where.url());
    if (System.getenv("SSH_CONNECTION") != null) {
      say(
          "from your own machine: ssh -L %d:127.0.0.1:%d …, then open the same address"
              .formatted(where.port(), where.port()));
    }
    browse(redirectPage(folder, where.url()));
  }

  /** Other users can see the browser's arguments, so the secret address is passed in a file. */
  private static Path redirectPage(Path folder, String url) throws IOException {
    var redirectPage = folder.resolve(REDIRECT_PAGE);
    RunFiles.writeText(
        redirectPage,
        "<!doctype html><meta http-equiv=\"refresh\" content=\"0;url=" + url + "\">\n");
    return redirectPage;
  }

  private static Path report(FoundRun found)
      throws IOException, JobSpecException, InterruptedException {
    var stored =
        found instanceof RendezvousRun named ? named.storedReport() : Optional.<Path>empty();
    if (stored.isPresent()) {
      return stored.get();
    }
    var folder = found.folder();
    if (folder.isEmpty()) {
      throw UserError.failed("nothing to show on this host: " + found.whyNoMaster());
    }
    return report(folder.get());
  }

  /** Returns the final report, or else writes one from the files of a run without a master. */
  private static Path report(RunFolder folder)
      throws IOException, JobSpecException, InterruptedException {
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
