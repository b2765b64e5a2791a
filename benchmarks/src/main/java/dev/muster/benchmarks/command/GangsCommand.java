package dev.muster.benchmarks.command;

import dev.muster.benchmarks.gangs.Dispatch;
import dev.muster.cli.ExitCodes;
import dev.muster.cli.HelpOption;
import dev.muster.cli.UserError;
import dev.muster.worker.gang.threads.Hosts;
import java.io.IOException;
import java.nio.file.Path;
import java.util.Locale;
import java.util.concurrent.Callable;
import picocli.CommandLine.Command;
import picocli.CommandLine.Mixin;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** {@code muster bench gangs}. */
@Command(
    name = "gangs",
    description =
        "Measure the dispatch overhead of gang-scheduled programs, with threads and"
            + " with processes.",
    footer = {
      "",
      "Each program is one gang of all devices, which do nothing, or form a group and wait for each"
          + " other.",
      "Threads and processes are measured in turns; the first round of each only warms up.",
      "",
      "Example:",
      "  muster bench gangs --hosts 2 --devices 2"
    })
final class GangsCommand implements Callable<Integer> {
  @Mixin private HelpOption help;
  @Spec private CommandSpec spec;

  @Option(names = "--hosts", paramLabel = "N", description = "Default: 2.")
  private int hosts = 2;

  @Option(names = "--devices", paramLabel = "N", description = "Devices per host. Default: 2.")
  private int devices = 2;

  @Option(
      names = "--programs",
      paramLabel = "N",
      description = "Programs of each kind. Default: 500.")
  private int programs = 500;

  @Option(names = "--rounds", paramLabel = "N", description = "Default: 3.")
  private int rounds = 3;

  @Option(
      names = "--results",
      paramLabel = "DIR",
      description = "Also save the output in this folder.")
  private Path results;

  @Override
  public Integer call() throws IOException {
    if (hosts < 1 || devices < 1 || programs < 1 || rounds < 1) {
      throw UserError.usage("needed are a host, a device, a program and a round");
    }
    var file = new ResultFile(spec);
    file.sayCommand();
    Machine.lines().forEach(file::say);
    file.say("                until all devices started       programs a second");
    file.say("hosts are          median        99 %      alone    in a group");
    try (var threads = new Dispatch(Hosts.THREADS, hosts, devices);
        var processes = new Dispatch(Hosts.PROCESSES, hosts, devices)) {
      threads.measure(programs);
      processes.measure(programs);
      for (int round = 0; round < rounds; round++) {
        say(file, Hosts.THREADS, threads);
        say(file, Hosts.PROCESSES, processes);
      }
    }
    file.keep(results);
    return ExitCodes.SUCCESS;
  }

  private void say(ResultFile file, Hosts where, Dispatch dispatch) {
    file.say(
        String.format("%-12s", where.name().toLowerCase(Locale.ROOT)) + dispatch.measure(programs));
  }
}
