package dev.muster.cli.launchers;

import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.TorchrunFlags;
import dev.muster.worker.link.OwnAddress;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Set;
import java.util.function.Consumer;
import java.util.stream.Stream;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * Rewrites a line of {@code muster run} that holds another launcher's line. That launcher is either
 * the command ({@code muster run deepspeed --num_gpus 2 train.py}), or its flags stand among
 * Muster's ({@code muster run --num_gpus 2 train.py}). Where both set a flag, Muster's own wins.
 */
public final class LaunchLine {
  private static final String WORKERS = "--workers";
  private static final Set<String> MODULE = Set.of("-m", Launch.MODULE);
  private static final Set<String> SCRIPT_FLAGS = Set.of("--deepspeed", "--deepspeed-config");

  private final CommandSpec run;
  private final Map<String, String> environment;
  private final Consumer<String> console;
  private final List<Launcher> launchers;

  /**
   * Reads lines in this environment.
   *
   * @param run the flags of {@code muster run}
   * @param console gets the notes on what Muster does differently
   */
  public LaunchLine(CommandSpec run, Map<String, String> environment, Consumer<String> console) {
    this.run = run;
    this.environment = environment;
    this.console = console;
    this.launchers =
        List.of(
            new TorchrunLine(run, environment),
            new AccelerateLine(environment),
            new DeepSpeedLine(environment, OwnAddress::isOwn));
  }

  /**
   * Returns the line with Muster's own flags only. A line without a launcher stays as it is.
   *
   * @param words the words after {@code muster run}
   * @throws UserError if the launcher's line is wrong, or asks for an unsupported feature
   */
  public List<String> translate(List<String> words) {
    var own = new ArrayList<Flag>();
    int next = 0;
    for (; next < words.size() && isOwn(words.get(next)); next += own.getLast().words().size()) {
      own.add(ownFlag(words, next));
    }
    if (next == words.size() || find(own, "--help", "-h").isPresent()) {
      return words;
    }
    if (Flag.is(words.get(next))) {
      return markedBy(words.get(next)).map(launcher -> mixed(launcher, words)).orElse(words);
    }
    var command = words.subList(words.get(next).equals("--") ? next + 1 : next, words.size());
    boolean module = find(own, "-m", Launch.MODULE).isPresent();
    if (command.isEmpty()) {
      return words;
    }
    return asModule(own, command, module)
        .or(() ->
            Stream.concat(launchers.stream(), FrontEndLine.of(command, run, environment))
                .filter(launcher -> !module && starts(launcher, command))
                .findFirst()
                .map(launcher -> nested(launcher, own, command)))
        .orElseGet(() -> module ? words : unlessOtherLauncher(words, own, command));
  }

  /**
   * Reads {@code python -m torch.distributed.run} and its like.
   *
   * @param module whether Muster's own {@code -m} takes the place of {@code python -m}
   */
  private Optional<List<String>> asModule(List<Flag> own, List<String> command, boolean module) {
    int name = module ? 0 : command.indexOf("-m") + 1;
    var python = String.join(" ", command.subList(0, name));
    if (!module && (name == command.size() || !python.matches("(.*/)?python[\\d.]* (-u )?-m"))) {
      return Optional.empty();
    }
    var interpreter =
        module
            ? Interpreter.of(null, environment)
            : environment.getOrDefault("PYTHON_EXEC", command.getFirst());
    var others = perNode(own).stream().filter(flag -> !MODULE.contains(flag.name())).toList();
    var launcherWords = command.subList(name + 1, command.size());
    return TorchrunLine.ofModule(command.get(name), run, environment)
        .map(launcher -> rewritten(launcher, interpreter, others, launcherWords));
  }

  /** A user who asks for a single rank in all gets one copy of any launcher. */
  private static List<String> unlessOtherLauncher(
      List<String> words, List<Flag> own, List<String> command) {
    boolean single =
        find(own, Launch.RANKS, WORKERS).filter(count -> "1".equals(count.value())).isPresent()
            && find(own, Launch.NODES, Launch.HOSTS, "--hostfile").isEmpty();
    var launcher = OtherLaunchers.in(command);
    if (launcher.isPresent() && !single) {
      throw UserError.usage(
          ("%s starts ranks itself, and Muster would start it once for each rank; leave it and its"
                  + " flags out: muster run --nproc-per-node N train.py ARGUMENTS. A line of"
                  + " torchrun, accelerate launch or deepspeed may also follow muster run directly,"
                  + " and srun goes before muster run")
              .formatted(launcher.get()));
    }
    return words;
  }

  private Optional<Launcher> markedBy(String word) {
    if (SCRIPT_FLAGS.contains(Flag.name(word))) {
      throw UserError.usage(
          word.split("=")[0]
              + " is an argument of the script, so put it after the script's name: muster run"
              + " --nproc-per-node N train.py "
              + word
              + " ...");
    }
    return launchers.stream().filter(each -> each.isMarkedBy(Flag.name(word))).findFirst();
  }

  private static boolean starts(Launcher launcher, List<String> command) {
    var program = launcher.program();
    return command.size() >= program.size()
        && ("/" + command.getFirst()).endsWith("/" + program.getFirst())
        && command.subList(1, program.size()).equals(program.subList(1, program.size()));
  }

  /** Rewrites a line in which the launcher is the command. */
  private List<String> nested(Launcher launcher, List<Flag> own, List<String> command) {
    var launcherWords = command.subList(launcher.program().size(), command.size());
    var python = Interpreter.of(command.getFirst(), environment);
    return rewritten(launcher, python, perNode(own), launcherWords);
  }

  /** Drops the flags that ask for one copy of the launcher per node, since it sets the ranks. */
  private static List<Flag> perNode(List<Flag> own) {
    var counts = Set.of(Launch.RANKS, WORKERS);
    return own.stream()
        .filter(flag -> !flag.name().equals(Launch.NO_PYTHON))
        .filter(flag -> !(counts.contains(flag.name()) && "1".equals(flag.value())))
        .toList();
  }

  /** Rewrites a line in which the launcher's flags stand among Muster's. */
  private List<String> mixed(Launcher launcher, List<String> words) {
    var own = new ArrayList<Flag>();
    var launcherWords = new ArrayList<String>();
    int next = 0;
    while (next < words.size() && (isOwn(words.get(next)) || Flag.is(words.get(next)))) {
      var word = words.get(next);
      Flag flag;
      if (isOwn(word) && !(Flag.is(word) && launcher.claims(Flag.name(word)))) {
        flag = ownFlag(words, next);
        own.add(flag);
      } else {
        flag = Flag.at(words, next, launcher.takesValue(Flag.name(word)));
        launcherWords.addAll(flag.words());
      }
      next += flag.words().size();
    }
    if (find(own, "--help", "-h").isPresent()) {
      return List.of("--help");
    }
    boolean delimiter = next < words.size() && words.get(next).equals("--");
    launcherWords.addAll(words.subList(delimiter ? next + 1 : next, words.size()));
    return rewritten(launcher, Interpreter.of(null, environment), own, launcherWords);
  }

  private List<String> rewritten(
      Launcher launcher, String python, List<Flag> own, List<String> launcherWords) {
    var count = find(own, Launch.RANKS).or(() -> find(own, WORKERS));
    int ranks =
        count.map(Flag::value).filter(n -> n.matches("\\d{1,6}")).map(Integer::parseInt).orElse(0);
    boolean managed = find(own, "--elastic", "--managed").isPresent();
    var launch = launcher.read(new Launcher.Request(launcherWords, python, ranks, managed));
    if (find(own, Launch.HOSTS, "--hostfile").isPresent()) {
      leaveRanksToHosts(launch, launcher);
    }
    count.ifPresent(flag -> giveWay(launch, flag, launcher));
    own.forEach(flag -> launch.flags.remove(longName(flag)));
    if (!launch.flags.containsKey(Launch.NO_PYTHON)) {
      launch.flags.put(TorchrunFlags.INTERPRETER, python);
    }
    launch.notes.forEach(console);

    var line = new ArrayList<String>();
    launch.flags.forEach((name, value) -> line.add(value == null ? name : name + "=" + value));
    line.addAll(launch.repeated);
    launch.environment.forEach(
        (name, value) -> line.add("-Dmuster.worker.environment." + name + "=" + value));
    own.forEach(flag -> line.addAll(flag.words()));
    line.add("--");
    line.addAll(launch.command);
    return line;
  }

  /** A launcher that knows nothing of Muster's hosts has counted the GPUs of this machine. */
  private static void leaveRanksToHosts(Launch launch, Launcher launcher) {
    boolean oneNode = launch.flags.getOrDefault(Launch.NODES, "1").equals("1");
    if (launcher instanceof DeepSpeedLine || launcher instanceof AccelerateLine && oneNode) {
      throw UserError.usage(
          "the line of %s does not know Muster's hosts; %s"
              .formatted(
                  String.join(" ", launcher.program()),
                  launcher instanceof DeepSpeedLine
                      ? "list them in a --hostfile after the word deepspeed"
                      : "set --num_machines and --main_process_ip"));
    }
    if (launcher instanceof FrontEndLine frontEnd) {
      if (oneNode && frontEnd.fixesWorldSize()) {
        throw UserError.usage(
            "the line of fabric run does not know Muster's hosts; set --num-nodes");
      }
      launch.flags.keySet().removeAll(FrontEndLine.RENDEZVOUS);
    }
    if (!(launcher instanceof AccelerateLine) && !launch.ranksTyped) {
      launch.flags.remove(Launch.RANKS);
    }
  }

  /** Muster's own number of ranks replaces a default or a file's, but not one that was typed. */
  private static void giveWay(Launch launch, Flag count, Launcher launcher) {
    if (launch.flags.containsKey(Launch.HOSTS)) {
      throw UserError.usage(
          count.name() + " cannot change the slots of DeepSpeed's hostfile; use --num_gpus");
    }
    boolean oneNode = launch.flags.getOrDefault(Launch.NODES, "1").equals("1");
    if (count.name().equals(WORKERS) && !oneNode) {
      return;
    }
    var launcherRanks = launch.flags.remove(Launch.RANKS);
    if (launch.ranksTyped && !launcherRanks.equals(count.value())) {
      throw UserError.usage(
          "%s %s contradicts the line of %s, which starts %s per node; leave out %1$s"
              .formatted(
                  count.name(),
                  count.value(),
                  String.join(" ", launcher.program()),
                  launcherRanks));
    }
  }

  private boolean isOwn(String word) {
    return word.startsWith("@") || Flag.is(word) && option(Flag.name(word)) != null;
  }

  private Flag ownFlag(List<String> words, int index) {
    var word = words.get(index);
    return Flag.at(words, index, Flag.is(word) && option(Flag.name(word)).arity().min() > 0);
  }

  private OptionSpec option(String name) {
    return run.optionsMap().getOrDefault(name, run.negatedOptionsMap().get(name));
  }

  private String longName(Flag flag) {
    return flag.name().isEmpty() ? "" : option(flag.name()).longestName();
  }

  private static Optional<Flag> find(List<Flag> flags, String... names) {
    return flags.stream().filter(flag -> List.of(names).contains(flag.name())).findFirst();
  }
}
