package dev.muster.cli;

import dev.muster.protocol.job.NearestKey;
import java.util.ArrayList;
import java.util.Comparator;
import java.util.List;
import java.util.Optional;
import picocli.CommandLine;

/** One clear message for a wrong command line, with the nearest known flag or command. Pure. */
final class UsageMessage {
  private UsageMessage() {}

  static String of(CommandLine.ParameterException error, String[] arguments) {
    if (error instanceof CommandLine.UnmatchedArgumentException unmatched) {
      return unmatched(unmatched);
    }
    return firstLine(error.getMessage()).replace("option option", "option");
  }

  private static String unmatched(CommandLine.UnmatchedArgumentException error) {
    var word = error.getUnmatched().getFirst();
    var name = word.contains("=") ? word.substring(0, word.indexOf('=')) : word;
    boolean flag = name.startsWith("-");
    var known = flag ? flags(error.getCommandLine()) : commands(error.getCommandLine());
    return "unknown "
        + (flag ? "flag: " : known.isEmpty() ? "argument: " : "command: ")
        + name
        + nearest(name.replace('_', '-'), known)
            .map(near -> "; did you mean " + near + "?")
            .orElse("");
  }

  private static List<String> flags(CommandLine command) {
    var names = new ArrayList<String>();
    for (var option : command.getCommandSpec().options()) {
      if (!option.hidden()) {
        names.addAll(List.of(option.names()));
      }
    }
    return names;
  }

  private static List<String> commands(CommandLine command) {
    return List.copyOf(command.getSubcommands().keySet());
  }

  /** The known word with the fewest edits, unless even that one is mostly different. */
  static Optional<String> nearest(String word, List<String> known) {
    return known.stream()
        .min(
            Comparator.comparingInt((String k) -> NearestKey.distance(word, k))
                .thenComparing(k -> k))
        .filter(k -> NearestKey.distance(word, k) <= Math.max(2, word.length() / 2));
  }

  private static String firstLine(String text) {
    return text == null ? "bad command line" : text.lines().findFirst().orElse("bad command line");
  }
}
