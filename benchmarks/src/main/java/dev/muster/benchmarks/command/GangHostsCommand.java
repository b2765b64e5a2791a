package dev.muster.benchmarks.command;

import dev.muster.benchmarks.gangs.GangHosts;
import dev.muster.benchmarks.harness.BenchmarkCommand;
import dev.muster.benchmarks.harness.Namespaces;
import dev.muster.benchmarks.harness.Python;
import dev.muster.cli.UserError;
import java.io.IOException;
import java.nio.file.Path;
import picocli.CommandLine.Command;
import picocli.CommandLine.Option;

/** {@code muster bench gang-hosts}. */
@Command(
    name = "gang-hosts",
    description =
        "Run gangs on the agents of three hosts: time their dispatch beside Ray's actors, check"
            + " the shares of two clients, and train a pipelined model while a host loses power.",
    footer = {
      "",
      "The hosts are network namespaces with two devices each, so this needs root.",
      "",
      "Example:",
      "  muster bench gang-hosts --python ray/bin/python"
    })
final class GangHostsCommand extends BenchmarkCommand {
  @Option(
      names = "--python",
      paramLabel = "FILE",
      description = "Python of an environment with Ray. Default: no comparison.")
  private Path python;

  @Option(names = "--programs", paramLabel = "N", description = "In each round. Default: 2000.")
  private int programs = 2000;

  @Option(names = "--rounds", paramLabel = "N", description = "Default: 3.")
  private int rounds = 3;

  @Override
  protected boolean measure() throws IOException {
    if (programs < 1 || rounds < 1) {
      throw UserError.usage("--programs and --rounds must be at least 1");
    }
    Namespaces.require();
    if (python != null) {
      Python.versions(python.toAbsolutePath().toString(), "ray");
    }
    sayHeading();
    say("                until all devices started       programs a second");
    say("                   median        99 %      alone    in a group");
    var hosts = new GangHosts(scratch(), rounds, programs, line -> say(line));
    if (python != null) {
      hosts.runRay(python.toAbsolutePath());
    }
    return hosts.runMuster();
  }
}
