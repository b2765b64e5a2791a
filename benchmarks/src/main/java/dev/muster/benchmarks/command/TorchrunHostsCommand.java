package dev.muster.benchmarks.command;

import dev.muster.benchmarks.failover.ScriptOnHosts;
import dev.muster.benchmarks.failover.ScriptOnHosts.Launcher;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.cli.hosts.TestHosts;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.EnumMap;
import java.util.List;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench torchrun-hosts}. */
@Command(
    name = "torchrun-hosts",
    description =
        "Compare the time to the next step under torchrun and Muster when all"
            + " processes of a host die, for one DDP script on three hosts with two ranks"
            + " each.",
    footer = {
      "",
      "The hosts are Linux namespaces (needs root). The host that is lost does not"
          + " serve torchrun's rendezvous, without which torchrun ends. Its line is"
          + " typed again before the next turn.",
      "",
      "Examples:",
      "  muster bench torchrun-hosts --python /usr/bin/python3"
    })
final class TorchrunHostsCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(
      names = "--losses",
      paramLabel = "N",
      description = "Host losses per launcher. Default: 5.")
  private int losses = 5;

  @Option(names = "--python", paramLabel = "PROGRAM", description = "Default: python3.")
  private String python = "python3";

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException {
    final var version = PyTorch.version(python);
    TestHosts.missing()
        .ifPresent(why -> {
          throw UserError.failed(why);
        });
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    file.say("PyTorch " + version + ", gloo, 3 hosts of 2 ranks, all of one host killed");
    var taken = new EnumMap<Launcher, List<Double>>(Launcher.class);
    for (var launcher : Launcher.values()) {
      taken.put(launcher, measure(launcher, file));
    }
    taken.forEach((launcher, seconds) -> file.say(summary(launcher, seconds)));
    file.keep(results);
    return taken.get(Launcher.MUSTER).size() == losses ? ExitCodes.SUCCESS : ExitCodes.FAILED;
  }

  private List<Double> measure(Launcher launcher, ResultFile file) throws IOException {
    var seconds = new ArrayList<Double>();
    try (var scratch = ScratchFolder.in(Files.createDirectories(Path.of("runs")));
        var script = new ScriptOnHosts(launcher, python, scratch.path().toAbsolutePath())) {
      for (int loss = 0; loss < losses; loss++) {
        var taken = script.lose();
        if (taken.isEmpty()) {
          file.say("  %s does not train on".formatted(name(launcher)));
          break;
        }
        file.say(String.format(Locale.ROOT, "  %-8s %6.2f s", name(launcher), taken.getAsDouble()));
        seconds.add(taken.getAsDouble());
      }
    }
    return seconds;
  }

  private static String name(Launcher launcher) {
    return launcher.name().toLowerCase(Locale.ROOT);
  }

  private String summary(Launcher launcher, List<Double> seconds) {
    var sorted = seconds.stream().sorted().toList();
    return sorted.isEmpty()
        ? name(launcher) + ": none"
        : String.format(
            Locale.ROOT,
            "%-8s %d of %d, median %.2f s, %.2f to %.2f s",
            name(launcher),
            sorted.size(),
            losses,
            sorted.get((sorted.size() - 1) / 2),
            sorted.getFirst(),
            sorted.getLast());
  }
}
