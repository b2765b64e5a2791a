package dev.muster.benchmarks.command;

import dev.muster.benchmarks.console.ChromiumPage;
import dev.muster.benchmarks.console.Serving;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench console}. */
@Command(
    name = "console",
    description =
        "Measure the master's CPU cost of monitoring (files, JMX beans, dashboard"
            + " viewers) in percent of a core, and the dashboard's cost in a browser.",
    footer = {
      "",
      "The fleet is synthetic, with one rank per node and one lost every 20 s; the"
          + " rest is the real master's code. For the browser, reports the main thread's"
          + " busy time.",
      "",
      "Examples:",
      "  muster bench console",
      "  muster bench console --nodes 4000 --viewers 20 --results benchmarks/results"
    })
final class ConsoleCommand implements Callable<Integer> {
  private static final int SETTLE_SECONDS = 5; // the page is drawn for the first time

  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(names = "--nodes", paramLabel = "N", description = "Default: 1000.")
  private int nodes = 1000;

  @Option(names = "--viewers", paramLabel = "N", description = "Default: 5.")
  private int viewers = 5;

  @Option(names = "--days", paramLabel = "N", description = "Age of the run. Default: 60.")
  private int days = 60;

  @Option(
      names = "--seconds",
      paramLabel = "S",
      description = "Measurement time, with and without viewers. Default: 30.")
  private int seconds = 30;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also writes console_<cores>-cores_<date>.txt there, or adds to it.")
  private Path results;

  @Override
  public Integer call() throws IOException, InterruptedException {
    if (nodes < 1 || viewers < 1 || seconds < 1 || days < 1) {
      throw UserError.usage("needed are a node, a viewer, a second and a day");
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")));
        var serving = Serving.start(scratch.path().resolve("served"), nodes, days)) {
      serving.play(viewers, seconds); // compiles the code
      var fleet = "%d nodes, %d days".formatted(nodes, days);
      file.say("%s, nobody looks: %s".formatted(fleet, serving.play(0, seconds)));
      file.say("%s, %d viewers: %s".formatted(fleet, viewers, serving.play(viewers, seconds)));
      var browser = ChromiumPage.program();
      if (browser.isEmpty()) {
        file.say("no Chromium: what the page costs it was not measured");
      } else {
        var profile = scratch.path().resolve("browser");
        try (var page = ChromiumPage.open(browser.get(), profile, serving.url())) {
          page.await("#ranks li");
          page.watch(SETTLE_SECONDS);
          file.say("%s, in Chromium: %s".formatted(fleet, page.watch(seconds)));
        }
      }
    }
    file.keep(results);
    return ExitCodes.SUCCESS;
  }
}
