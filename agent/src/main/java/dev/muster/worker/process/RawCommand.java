package dev.muster.worker.process;

import dev.muster.protocol.job.NonUtf8Arguments;
import java.util.ArrayList;
import java.util.List;

/**
 * Starts programs with arguments that are not UTF-8, which a JVM cannot pass on: a shell makes the
 * bytes and becomes the program. Pure.
 */
final class RawCommand {
  private RawCommand() {}

  /** The command itself when all of it can be passed on. */
  static List<String> startable(List<String> command) {
    if (command.stream().noneMatch(NonUtf8Arguments::raw)) {
      return command;
    }
    var made = new StringBuilder();
    var exec = new StringBuilder("exec");
    for (int i = 0; i < command.size(); i++) {
      if (NonUtf8Arguments.raw(command.get(i))) { // the dot keeps line ends at the end of a word
        made.append(
            "muster_%d=$(printf %s.); ".formatted(i, NonUtf8Arguments.printf(command.get(i))));
        exec.append(" \"${muster_%d%%.}\"".formatted(i));
      } else {
        exec.append(" \"${%d}\"".formatted(i + 1));
      }
    }
    var words = new ArrayList<>(List.of("sh", "-c", made.toString() + exec, "sh"));
    command.forEach(word -> words.add(NonUtf8Arguments.raw(word) ? "" : word));
    return words;
  }
}
