package dev.muster.cli;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.FoundRun;
import dev.muster.cli.attach.LeaderConsole;
import dev.muster.cli.attach.RunChoice;
import dev.muster.cli.console.AlternateScreen;
import dev.muster.cli.console.TopKeys;
import dev.muster.cli.console.TopScreen;
import dev.muster.master.page.PlainText;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.Spec;

/** {@code muster top}. */
@Command(
    name = "top",
    description = {
      "Monitor and control a running job in the terminal.",
      "Keys: arrows select, Tab switches between ranks, nodes and events, t shows"
          + " a rank's stack traces, k kills its worker, d drains a node, s saves a"
          + " checkpoint, p pauses or resumes the run, x stops it, q quits."
    },
    footer = {"", "Examples:", "  muster top", "  muster top --once --json llama"})
final class TopCommand implements Callable<Integer> {
  private static final long EVERY_MS = 1000;

  @Mixin private HelpOption help;
  @Mixin private RunChoice choice;

  @Spec private CommandSpec spec;

  @Option(names = "--once", description = "Print once and exit.")
  private boolean once;

  @Option(
      names = "--json",
      description =
          "With --once: print one JSON object with the field names of muster status --json.")
  private boolean json;

  @Parameters(arity = "0..1", paramLabel = "RUN", description = RunChoice.RUN)
  private String run;

  @Override
  public Integer call() throws Exception {
    if (json && !once) {
      throw UserError.usage("--json requires --once");
    }
    var found = choice.find(run);
    if (showsEnd(found)) {
      return ExitCodes.SUCCESS;
    }
    if (!once && !AlternateScreen.isAvailable()) {
      throw UserError.usage("muster top needs a terminal; add --once to print to a file or a pipe");
    }
    var client = new ConsoleClient(new LeaderConsole(found, found.requireConsole()));
    try {
      if (once) {
        once(client);
      } else {
        watch(client);
      }
    } catch (IOException gone) {
      if (!showsEnd(found)) {
        throw UserError.failed(
            "the master does not answer: %s; muster console shows what the run left"
                .formatted(gone.getMessage()));
      }
    }
    return ExitCodes.SUCCESS;
  }

  /** Prints how the run has ended, if it has. A result is not the object that --json promises. */
  private boolean showsEnd(FoundRun found) throws IOException {
    var result = found.result().filter(_ -> !json);
    if (result.isPresent()) {
      var out = spec.commandLine().getOut();
      found.summary(result.get(), true).stream().map(PlainText::printed).forEach(out::println);
      out.flush();
    }
    return result.isPresent();
  }

  private void once(ConsoleClient client) throws IOException, InterruptedException {
    var view = client.view();
    var out = spec.commandLine().getOut();
    if (json) {
      out.println(new String(RunJson.bytes(view), StandardCharsets.UTF_8));
    } else {
      new TopScreen().lines(view, AlternateScreen.PAPER).forEach(out::println);
    }
    out.flush();
  }

  private static void watch(ConsoleClient client) throws IOException, InterruptedException {
    var screen = new TopScreen();
    try (var window = AlternateScreen.open()) {
      while (!screen.left()) {
        var view = client.view();
        long untilNs = System.nanoTime() + EVERY_MS * 1_000_000;
        window.show(screen.lines(view, window.size()));
        for (var key = window.key(untilNs); key != TopKeys.NONE; key = window.key(untilNs)) {
          var order = screen.pressed(key, view);
          if (order.isPresent()) {
            var o = order.get();
            if (o.act().equals(TopScreen.STACK)) {
              screen.shows(client.stack(o.target()));
            } else {
              screen.says(client.order(o.act(), o.target(), view.job().generation()).message());
            }
          }
          if (screen.left()) {
            return;
          }
          window.show(screen.lines(view, window.size()));
        }
      }
    }
  }
}
