package dev.muster.cli.ssh;

import dev.muster.cli.UserError;
import dev.muster.cli.ssh.NodeMessages.Facts;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.Set;

/** Turns a line with {@code --hosts} into the line of each host. Pure. */
final class HostLines {
  private static final String RANKS = "--nproc-per-node";
  private static final String NODES = "--nnodes";
  private static final String WORKERS = "--workers";
  private static final String ADDRESS = "--master-addr";
  private static final String PORT = "--master-port";
  private static final List<String> REFUSED =
      List.of("--standalone", "--agents", "--apart", "--listen", "--rdzv-endpoint");
  private static final Set<String> REPLACED =
      Set.of(
          "--hosts",
          "--hostfile",
          "--ssh",
          "--forward",
          SshFlags.HOST_VARIABLE,
          "--node-rank",
          RANKS,
          NODES,
          WORKERS,
          ADDRESS,
          PORT);

  /** A flag by its long name with dashes; the value of a switch is null. */
  record Flag(String name, String value) {}

  private final List<Host> hosts;
  private final List<Flag> flags;
  private final List<String> command;

  /**
   * Checks the line.
   *
   * @throws UserError if its flags contradict the hosts
   */
  HostLines(List<Host> listed, List<Flag> flags, List<String> command) {
    this.hosts = listed.stream().filter(host -> host.slots() != 0).toList();
    this.flags = flags;
    this.command = command;
    require(!hosts.isEmpty(), "no host has a slot for a rank");
    for (var name : REFUSED) {
      require(!has(name), name + " cannot be combined with --hosts or --hostfile; leave it out");
    }
    require(
        fewestNodes() <= hosts.size(),
        "--nnodes needs %d hosts, but %d are listed".formatted(fewestNodes(), hosts.size()));
    int ranks = 0;
    for (int index = 0; has(WORKERS) && index < hosts.size(); index++) {
      var own = ranks(index, 0);
      require(own.matches("[1-9]\\d*"), "--workers does not fit the hosts; use " + RANKS);
      ranks += Integer.parseInt(own);
    }
    require(
        !has(WORKERS) || ranks == number(WORKERS),
        "--workers contradicts the hosts, which have %d ranks; leave it out".formatted(ranks));
  }

  List<Host> hosts() {
    return hosts;
  }

  /** Returns whether the run has a name, and so needs no first node and no token from here. */
  boolean named(Facts first) {
    return has("--name") || has("--resume") && first.named();
  }

  /** Returns the number of hosts without which the run cannot train. */
  int fewestNodes() {
    return value(NODES)
        .map(range -> Integer.parseInt(range.split(":")[0]))
        .orElse(has("--min-workers") ? 1 : hosts.size());
  }

  /** Returns the file that every host must have, or an empty text if the line names none. */
  String script() {
    boolean file = !command.isEmpty() && command.getFirst().endsWith(".py") && !has("--module");
    return file ? command.getFirst() : "";
  }

  /** Returns the run that the line resumes if it exists, or an empty text. */
  String folderOfRun() {
    return value("--resume").or(() -> value("--run-dir")).orElse("");
  }

  /** Returns the words after {@code muster run} for one host. */
  List<String> words(int index, List<Facts> facts) {
    var words = new ArrayList<String>();
    words.add(NODES + "=" + value(NODES).orElse("" + hosts.size()));
    words.add(RANKS + "=" + ranks(index, facts.get(index).gpus()));
    if (!named(facts.getFirst()) && hosts.size() > 1) {
      words.add("--node-rank=" + index);
      words.add(ADDRESS + "=" + value(ADDRESS).orElse(facts.getFirst().address()));
      words.add(PORT + "=" + value(PORT).orElse("" + facts.getFirst().port()));
    }
    for (var flag : flags) {
      if (!REPLACED.contains(flag.name())) {
        // Joined to its flag, a value that begins with @ or a dash stays a value.
        words.add(flag.value() == null ? flag.name() : flag.name() + "=" + flag.value());
      }
    }
    if (!command.isEmpty()) {
      words.add("--");
      words.addAll(command);
    }
    return words;
  }

  /** A hostfile describes machines for many jobs, so the flag overrides it, but not --hosts. */
  private String ranks(int index, int gpus) {
    int slots = hosts.get(index).slots();
    if (slots > 0 && (has("--hosts") || !has(RANKS))) {
      return "" + slots;
    }
    if (has(WORKERS) && !has(RANKS)) {
      return "" + (number(WORKERS) + hosts.size() - 1 - index) / hosts.size();
    }
    return value(RANKS).orElse("" + Math.max(1, gpus));
  }

  private Optional<String> value(String name) {
    return flags.reversed().stream()
        .filter(flag -> flag.name().equals(name))
        .findFirst()
        .map(Flag::value);
  }

  private int number(String name) {
    return Integer.parseInt(value(name).orElseThrow());
  }

  private boolean has(String name) {
    return flags.stream().anyMatch(flag -> flag.name().equals(name));
  }

  private static void require(boolean holds, String problem) {
    if (!holds) {
      throw UserError.usage(problem);
    }
  }
}
