package dev.muster.protocol.job;

import java.nio.file.Files;
import java.nio.file.Path;
import java.util.regex.Pattern;
import java.util.stream.Collectors;
import java.util.stream.Stream;

/** Command lines that messages show for the user to paste into a shell. */
public final class ShellLine {
  /** Characters that neither sh, bash nor zsh treats specially. Zsh expands a leading "=". */
  private static final Pattern PLAIN = Pattern.compile("(?!=)[A-Za-z0-9_./:@%+=,-]+");

  private ShellLine() {}

  /**
   * Returns a call of the command with these arguments, each one quoted if it has to be. An
   * installation's command is {@code muster}; a clone's is on no PATH and is {@code ./muster}.
   */
  public static String muster(Object... arguments) {
    return Stream.concat(
            Stream.of(installed() ? "muster" : "./muster"),
            Stream.of(arguments).map(argument -> quoted(argument.toString())))
        .collect(Collectors.joining(" "));
  }

  /** Returns the text as one word of a shell. */
  public static String quoted(String text) {
    return PLAIN.matcher(text).matches() ? text : "'" + text.replace("'", "'\\''") + "'";
  }

  private static boolean installed() {
    var home = System.getProperty("muster.home");
    return home != null && Files.exists(Path.of(home, "bin", "muster"));
  }
}
