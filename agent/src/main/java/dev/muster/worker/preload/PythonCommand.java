package dev.muster.worker.preload;

import java.nio.file.Path;
import java.util.List;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * The command line of a Python script or module, as far as it matters for a fork. Pure.
 *
 * @param problem why its ranks cannot be forked; empty: they can
 * @param beginning all words before the arguments
 * @param program the script, or the module behind {@code -m}
 * @param module whether it is a module
 * @param arguments what the script finds behind its own name
 */
record PythonCommand(
    String problem,
    List<String> beginning,
    String program,
    boolean module,
    List<String> arguments) {
  private static final Pattern INTERPRETER = Pattern.compile("python[0-9.]*[a-z]*");
  private static final String LAUNCHER = "muster._launch";
  private static final String WITH_VALUE = "WX";

  /** Python's options that ignore PYTHONPATH or sitecustomize, and so rule out preloading. */
  private static final String ISOLATING = "EIS";

  private static final String NO_SCRIPT = "chV?i";
  private static final Set<String> LONG_WITH_VALUE = Set.of("--check-hash-based-pycs");

  static PythonCommand of(List<String> words) {
    if (words.isEmpty()
        || !INTERPRETER.matcher(Path.of(words.getFirst()).getFileName().toString()).matches()) {
      return not(words.isEmpty() ? "there is no command" : words.getFirst() + " is no Python");
    }
    int at = 1;
    while (at < words.size() && words.get(at).startsWith("-")) {
      var word = words.get(at);
      if (word.equals("-") || word.equals("--")) {
        return not("its program is no file");
      }
      if (word.startsWith("--")) {
        at += LONG_WITH_VALUE.contains(word) ? 2 : 1;
        continue;
      }
      for (int i = 1; i < word.length(); i++) {
        char option = word.charAt(i);
        boolean last = i == word.length() - 1;
        if (ISOLATING.indexOf(option) >= 0) {
          return not("Python is started with -" + option);
        }
        if (NO_SCRIPT.indexOf(option) >= 0) {
          return not("its program is no file");
        }
        if (option == 'm') {
          int name = last ? at + 1 : at;
          return name < words.size()
              ? ofModule(words, name, last ? words.get(name) : word.substring(i + 1))
              : not("its program is no file");
        }
        if (WITH_VALUE.indexOf(option) >= 0) {
          var value = last && at + 1 < words.size() ? words.get(at + 1) : word.substring(i + 1);
          if (value.startsWith("importtime")) {
            return not("Python is started with -X importtime");
          }
          at += last ? 1 : 0;
          break;
        }
      }
      at++;
    }
    return at < words.size()
        ? found(words, at, words.get(at), false)
        : not("its program is no file");
  }

  /** Muster's launcher runs the program that follows it, whose imports are what counts. */
  private static PythonCommand ofModule(List<String> words, int at, String module) {
    if (!module.equals(LAUNCHER) || at + 1 == words.size()) {
      return found(words, at, module, true);
    }
    boolean isModule = words.get(at + 1).equals("-m") && at + 2 < words.size();
    int program = isModule ? at + 2 : at + 1;
    return found(words, program, words.get(program), isModule);
  }

  /** Whether Muster's launcher runs it, which sets torchrun's variables after the fork. */
  boolean launched() {
    return beginning.contains(LAUNCHER);
  }

  private static PythonCommand not(String problem) {
    return new PythonCommand(problem, List.of(), "", false, List.of());
  }

  private static PythonCommand found(List<String> words, int at, String program, boolean module) {
    return new PythonCommand(
        "",
        List.copyOf(words.subList(0, at + 1)),
        program,
        module,
        List.copyOf(words.subList(at + 1, words.size())));
  }

  boolean forkable() {
    return problem.isEmpty();
  }

  /**
   * What tells apart commands that may import different things: numbers and paths among their
   * arguments do not.
   */
  String kind() {
    var kind = new StringBuilder(String.join("\0", beginning));
    arguments.stream()
        .filter(word -> word.indexOf('/') < 0)
        .forEach(word -> kind.append('\0').append(word.replaceAll("[0-9]+", "0")));
    return kind.toString();
  }
}
