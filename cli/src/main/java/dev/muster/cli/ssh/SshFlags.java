package dev.muster.cli.ssh;

import dev.muster.cli.Tokens;
import dev.muster.cli.UserError;
import dev.muster.cli.console.Screen;
import dev.muster.os.UserEnvironment;
import dev.muster.protocol.job.NonUtf8Arguments;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Option;
import picocli.CommandLine.Spec;

/** The flags of {@code muster run} that start it on other hosts. */
public final class SshFlags {
  /** The flag by which a rewritten line of another launcher gives one host a variable. */
  public static final String HOST_VARIABLE = "--host-variable";

  /** The variable that tells a node of a named run how many hosts were started with it. */
  public static final String HOST_COUNT = "MUSTER_SSH_HOSTS";

  @Option(
      names = "--hosts",
      paramLabel = "[USER@]HOST[:N],...",
      description =
          "Start the run on these hosts over ssh, with N ranks each. Default for N:"
              + " --nproc-per-node, else one per GPU, else 1.")
  private String hosts;

  @Option(
      names = "--hostfile",
      paramLabel = "FILE",
      description = "Read --hosts from a file with lines HOST, HOST:N or HOST slots=N.")
  private Path hostfile;

  @Option(
      names = "--ssh",
      paramLabel = "PROGRAM",
      description = "How to call ssh, as typed in a shell, such as 'ssh -p 2222'. Default: ssh.")
  private String ssh;

  @Option(
      names = "--forward",
      paramLabel = "NAME[=VALUE]",
      description =
          "Give the hosts this variable. Repeatable. They always get "
              + ForwardedVariables.LIST
              + ".")
  private List<String> forwarded = List.of();

  @Option(names = HOST_VARIABLE, hidden = true, description = "INDEX:NAME=VALUE for one host.")
  private List<String> ofOneHost = List.of();

  @Spec(Spec.Target.MIXEE)
  private CommandSpec spec;

  /** Returns whether the line has one of these flags, so that {@link #launch} must run it. */
  public boolean given() {
    return hosts != null || hostfile != null || ssh != null || !forwarded.isEmpty();
  }

  /** Runs the line on its hosts and returns the run's exit code. */
  public int launch(List<String> command, Screen screen) throws IOException, InterruptedException {
    if ((hosts == null) == (hostfile == null)) {
      throw UserError.usage("name the hosts with either --hosts or --hostfile");
    }
    var words = spec.commandLine().getParseResult().expandedArgs();
    if (words.stream().anyMatch(NonUtf8Arguments::raw)) {
      throw UserError.usage("an argument is not UTF-8, so it cannot be sent to other hosts");
    }
    var own = words.subList(words.getFirst().equals("run") ? 1 : 0, words.size() - command.size());
    var lines =
        new HostLines(hosts == null ? Host.read(hostfile) : Host.parse(hosts), flags(own), command);
    var environments = new ArrayList<Map<String, String>>();
    for (int index = 0; index < lines.hosts().size(); index++) {
      environments.add(environment(index));
    }
    return new SshRun(ssh == null ? "ssh" : ssh, lines, environments, screen).run();
  }

  private Map<String, String> environment(int index) {
    var users = new HashMap<>(System.getenv());
    UserEnvironment.restore(users);
    Optional.ofNullable(System.getenv("MUSTER_INTERPRETER"))
        .ifPresent(python -> users.put("MUSTER_INTERPRETER", python));
    users.remove(Tokens.VARIABLE); // it may name a file that only this machine has
    Optional.ofNullable(Tokens.given()).ifPresent(own -> users.put(Tokens.VARIABLE, own.text()));
    var added = new ArrayList<>(forwarded);
    var mark = index + ":";
    ofOneHost.stream()
        .filter(word -> word.startsWith(mark))
        .forEach(word -> added.add(word.substring(mark.length())));
    return ForwardedVariables.of(users, added);
  }

  /** Reads words that picocli has accepted. */
  private List<HostLines.Flag> flags(List<String> words) {
    var flags = new ArrayList<HostLines.Flag>();
    for (int i = 0; i < words.size() && !words.get(i).equals("--"); i++) {
      var word = words.get(i);
      var pair = word.split("=", 2);
      var option = spec.optionsMap().get(pair[0]);
      if (option == null) { // -Dkey=value, -t3 and --no-preload are complete as they stand
        flags.add(new HostLines.Flag(word, null));
      } else {
        var value = pair.length == 2 ? pair[1] : option.arity().min() > 0 ? words.get(++i) : null;
        flags.add(new HostLines.Flag(option.longestName().replace('_', '-'), value));
      }
    }
    return flags;
  }
}
