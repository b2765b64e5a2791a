package dev.muster.cli;

import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.Stack;
import java.util.stream.Stream;
import picocli.CommandLine.IParameterPreprocessor;
import picocli.CommandLine.Model.ArgSpec;
import picocli.CommandLine.Model.CommandSpec;
import picocli.CommandLine.Model.OptionSpec;

/**
 * The words that follow {@code muster run} in a job that another command writes. Values are passed
 * on unchecked, because they describe the job's nodes and not this machine.
 *
 * @param flags the flags of {@code muster run}, with their values
 * @param command the user's program and its arguments
 */
record RunLine(List<String> flags, List<String> command) {
  private static final String END_OF_FLAGS = "--";
  private static final CommandSpec RUN = CommandSpec.forAnnotatedObject(RunCommand.class);

  /** These flags describe a run that its nodes do not find by its name. */
  private static final List<String> REFUSED =
      List.of(
          "--resume",
          "--standalone",
          "--node-rank",
          "--master-addr",
          "--rdzv-endpoint",
          "--agents",
          "--apart",
          "--hosts",
          "--hostfile",
          "--run-dir");

  /**
   * Lets a command's own flags stand among the flags of {@code muster run}. All other words become
   * its positional parameters, from which {@link #of} makes the line.
   */
  static final class Splitter implements IParameterPreprocessor {
    @Override
    public boolean preprocess(
        Stack<String> arguments, CommandSpec spec, ArgSpec none, Map<String, Object> info) {
      var words = List.copyOf(arguments.reversed());
      var own = new ArrayList<String>();
      var passed = new ArrayList<String>();
      int next = 0;
      while (next < words.size() && isFlag(words.get(next))) {
        var word = words.get(next);
        var option = find(spec, word);
        var flag = flagAt(words, next, option.or(() -> find(RUN, word)));
        (option.isPresent() ? own : passed).addAll(flag);
        next += flag.size();
      }
      own.add(END_OF_FLAGS);
      own.addAll(passed);
      own.addAll(words.subList(next, words.size()));
      arguments.clear();
      arguments.addAll(own.reversed());
      return false;
    }
  }

  /**
   * Splits the words at the first one that is no flag.
   *
   * @throws UserError if {@code muster run} lacks one of the flags, or a value is missing
   */
  static RunLine of(List<String> words) {
    int next = 0;
    while (next < words.size() && isFlag(words.get(next))) {
      var word = words.get(next);
      var option =
          find(RUN, word)
              .orElseThrow(() ->
                  UserError.usage(
                      "unknown flag " + name(word) + "; see --help and muster run --help"));
      next += length(word, option);
      if (next > words.size()) {
        throw UserError.usage(word + " needs a value");
      }
    }
    int first = next < words.size() && words.get(next).equals(END_OF_FLAGS) ? next + 1 : next;
    return new RunLine(
        List.copyOf(words.subList(0, next)), List.copyOf(words.subList(first, words.size())));
  }

  /** Throws a usage error if a flag contradicts a named run under this scheduler. */
  void requireNamedRun(String scheduler) {
    for (var flag : REFUSED) {
      if (value(flag).isPresent()) {
        throw UserError.usage(
            "%s does not apply under %s, where nodes find and resume a run by its --name"
                .formatted(flag, scheduler));
      }
    }
  }

  /** Returns the cap of {@code --replace-nodes}; 0 without that flag. */
  int replacedNodes() {
    int cap = count("--replace-nodes");
    if (count("--queued-spares") > cap) {
      throw UserError.usage("--queued-spares count toward --replace-nodes, so raise that");
    }
    return cap;
  }

  private int count(String flag) {
    var text = value(flag).orElse("0");
    if (!text.matches("\\d{1,4}") || Integer.parseInt(text) > 1024) {
      throw UserError.usage("%s must be a number from 0 to 1024: actual=%s".formatted(flag, text));
    }
    return Integer.parseInt(text);
  }

  /** Returns the last value of a flag, which is the empty text for a flag that takes none. */
  Optional<String> value(String name) {
    Optional<String> value = Optional.empty();
    for (int next = 0; next < flags.size(); ) {
      var word = flags.get(next);
      var flag = flagAt(flags, next, find(RUN, word));
      if (name(word).equals(name)) {
        var attached = word.contains("=") ? word.substring(word.indexOf('=') + 1) : "";
        value = Optional.of(flag.size() == 2 ? flag.getLast() : attached);
      }
      next += flag.size();
    }
    return value;
  }

  /** Returns the line with this flag, unless it has the flag already. */
  RunLine withDefault(String name, String value) {
    return value(name).isPresent()
        ? this
        : new RunLine(Stream.concat(Stream.of(name, value), flags.stream()).toList(), command);
  }

  /** Returns the line with this configuration key, unless it sets the key already. */
  RunLine withDefaultKey(String key, String value) {
    return flags.stream().anyMatch(word -> word.replaceFirst("^-D", "").startsWith(key + "="))
        ? this
        : new RunLine(
            Stream.concat(Stream.of("-D" + key + "=" + value), flags.stream()).toList(), command);
  }

  /** Returns the line with only these flags, and with no key that concerns checkpoints. */
  RunLine only(List<String> names) {
    var kept = new ArrayList<String>();
    for (int next = 0; next < flags.size(); ) {
      var flag = flagAt(flags, next, find(RUN, flags.get(next)));
      boolean isStorage = String.join("", flag).startsWith("-Dmuster.checkpoint.");
      if (names.contains(name(flag.getFirst())) && !isStorage) {
        kept.addAll(flag);
      }
      next += flag.size();
    }
    return new RunLine(List.copyOf(kept), command);
  }

  /** Returns all words that follow {@code muster run}. */
  List<String> words() {
    var words = new ArrayList<>(flags);
    if (!command.isEmpty() && command.getFirst().startsWith("-")) {
      words.add(END_OF_FLAGS);
    }
    words.addAll(command);
    return words;
  }

  private static boolean isFlag(String word) {
    return word.startsWith("-") && word.length() > 1 && !word.equals(END_OF_FLAGS);
  }

  private static String name(String word) {
    return word.startsWith("--") ? word.split("=", 2)[0].replace('_', '-') : word.substring(0, 2);
  }

  private static Optional<OptionSpec> find(CommandSpec spec, String word) {
    return Optional.ofNullable(spec.optionsMap().get(name(word)))
        .or(() -> Optional.ofNullable(spec.negatedOptionsMap().get(name(word))));
  }

  private static List<String> flagAt(List<String> words, int at, Optional<OptionSpec> option) {
    int length = option.map(known -> length(words.get(at), known)).orElse(1);
    return words.subList(at, Math.min(words.size(), at + length));
  }

  private static int length(String word, OptionSpec option) {
    boolean attached = word.startsWith("--") ? word.contains("=") : word.length() > 2;
    return option.arity().min() > 0 && !attached ? 2 : 1;
  }
}
