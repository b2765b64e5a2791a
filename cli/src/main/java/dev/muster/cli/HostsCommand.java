package dev.muster.cli;

import dev.muster.cli.hosts.TestHosts;
import dev.muster.os.Signals;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import picocli.CommandLine.Command;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Parameters;
import picocli.CommandLine.ScopeType;
import picocli.CommandLine.Spec;

/** {@code muster hosts}: several hosts on this machine, for trying things by hand. */
@Command(
    name = "hosts",
    description = {
      "Emulate several hosts on this machine for testing.",
      "Each has its own"
          + " address, name, process tree, /dev/shm, /tmp and runs/, in Linux"
          + " namespaces. Requires root, iproute2 and util-linux.",
      "The hosts share the rest of the file system and are isolated from this"
          + " machine's network."
    },
    footer = {
      "",
      "Example:",
      "  muster hosts up 3",
      "  muster hosts run a muster master --listen a:7400 --run-dir runs/r1 --workers 4",
      "  muster hosts power-off c",
      "  muster hosts down"
    })
final class HostsCommand implements Runnable {
  private static final String SET = "hand";
  private static final String MADE = "runs";

  @Option(
      names = {"-h", "--help"},
      usageHelp = true,
      scope = ScopeType.INHERIT,
      description = "Show this help and exit.")
  private boolean help;

  @Spec private CommandSpec spec;

  @Override
  public void run() {
    spec.commandLine().usage(spec.commandLine().getOut());
  }

  @Command(name = "up", description = "Start hosts a, b, c … on one virtual switch.")
  int up(
      @Parameters(paramLabel = "N", description = "Number of hosts.") int count,
      @Option(
              names = "--disk",
              paramLabel = "FOLDER",
              description = "Give each host a private version of this folder as well. Repeatable.")
          List<Path> more)
      throws IOException {
    if (count < 1 || count > TestHosts.COUNT_MAX) {
      throw UserError.usage(
          "bad number of hosts: expected=1.." + TestHosts.COUNT_MAX + " actual=" + count);
    }
    TestHosts.missing()
        .ifPresent(why -> {
          throw UserError.failed(why);
        });
    if (TestHosts.find(SET).isPresent()) {
      throw UserError.usage("the hosts are up already; stop them with muster hosts down");
    }
    var here = Path.of("").toAbsolutePath();
    var disks =
        new ArrayList<>(List.of(Path.of("/tmp"), Files.createDirectories(here.resolve(MADE))));
    if (more != null) {
      for (var disk : more) {
        disks.add(Files.createDirectories(disk.toAbsolutePath().normalize()));
      }
    }
    var hosts = TestHosts.up(SET, count, null, disks, List.of(here));
    for (var name : hosts.names()) {
      say(name + "  " + TestHosts.address(name) + "  " + TestHosts.address6(name));
    }
    return ExitCodes.SUCCESS;
  }

  @Command(
      name = "run",
      description = "Run a command on a host, in the current directory, and return its exit code.")
  int runOn(
      @Parameters(index = "0", paramLabel = "HOST", description = "a, b, c …") String host,
      @Parameters(
              index = "1..*",
              arity = "1..*",
              paramLabel = "COMMAND",
              description = "Program and arguments.")
          List<String> command)
      throws IOException, InterruptedException {
    var process =
        new ProcessBuilder(started(host).command(host, Path.of(""), command)).inheritIO().start();
    Signals.onEach(signal -> passOn(signal, process));
    return process.waitFor();
  }

  /** A Ctrl-C reaches the command by itself, like all processes of the terminal. */
  private static void passOn(int signal, Process process) {
    if (signal != Signals.number("INT") || System.console() == null) {
      process.children().forEach(child -> signal(signal, child.pid()));
    }
  }

  private static void signal(int signal, long pid) {
    try {
      new ProcessBuilder("kill", "-" + signal, "" + pid).start();
    } catch (IOException gone) {
      // so is the command, soon
    }
  }

  @Command(
      name = "cut",
      description = "Disconnect a host from the network: packets are dropped silently.")
  int cut(
      @Parameters(index = "0", paramLabel = "HOST", description = "a, b, c …") String host,
      @Parameters(
              index = "1",
              arity = "0..1",
              paramLabel = "OTHER",
              description = "Drop only the traffic between the two hosts. Requires nftables.")
          String other)
      throws IOException {
    if (other == null) {
      started(host).unplug(host);
    } else {
      pair(host, other).part(host, other);
    }
    return ExitCodes.SUCCESS;
  }

  @Command(name = "join", description = "Reconnect a host to the network.")
  int join(
      @Parameters(index = "0", paramLabel = "HOST", description = "a, b, c …") String host,
      @Parameters(
              index = "1",
              arity = "0..1",
              paramLabel = "OTHER",
              description = "Undo a cut between two hosts. Name them in the same order.")
          String other)
      throws IOException {
    if (other == null) {
      started(host).plug(host);
    } else {
      pair(host, other).unite(host, other);
    }
    return ExitCodes.SUCCESS;
  }

  private static TestHosts pair(String host, String other) {
    if (host.equals(other)) {
      throw UserError.usage("cannot cut a host off from itself: name=" + host);
    }
    started(host);
    return started(other);
  }

  @Command(
      name = "power-off",
      description = "Power a host off: its network link, processes, memory and disks are lost.")
  int powerOff(@Parameters(paramLabel = "HOST", description = "a, b, c …") String host)
      throws IOException {
    started(host).powerOff(host);
    return ExitCodes.SUCCESS;
  }

  @Command(name = "down", description = "Stop all hosts and delete their files.")
  int down() throws IOException {
    started().close();
    return ExitCodes.SUCCESS;
  }

  private static TestHosts started() {
    return TestHosts.find(SET)
        .orElseThrow(() -> UserError.usage("no hosts are up; start some with muster hosts up 3"));
  }

  private static TestHosts started(String host) {
    var hosts = started();
    if (!hosts.names().contains(host)) {
      throw UserError.usage(
          "no such host: name=" + host + " expected=" + String.join("|", hosts.names()));
    }
    return hosts;
  }

  private void say(String line) {
    spec.commandLine().getOut().println(line);
    spec.commandLine().getOut().flush();
  }
}
