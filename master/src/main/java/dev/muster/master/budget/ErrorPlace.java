package dev.muster.master.budget;

import java.util.Optional;
import java.util.regex.MatchResult;
import java.util.regex.Pattern;

/** Finds where in the user's code an error was raised. Pure. */
public final class ErrorPlace {
  private static final Pattern PYTHON = Pattern.compile("File \"([^\"\n]+)\", line (\\d+)");
  private static final Pattern JAVA = Pattern.compile("\n\tat (?!java)\\S+\\((\\S+):(\\d+)\\)");
  private static final Pattern LIBRARY =
      Pattern.compile("/(site|dist)-packages/|/lib/python3[^/]*/|/python/muster/|^<");

  private ErrorPlace() {}

  /** Returns the innermost frame of a trace that is in no library, as {@code train.py:17}. */
  public static Optional<String> in(String trace) {
    return PYTHON
        .matcher(trace)
        .results()
        .filter(frame -> !LIBRARY.matcher(frame.group(1)).find())
        .reduce((_, inner) -> inner)
        .or(() -> JAVA.matcher(trace).results().findFirst())
        .map(ErrorPlace::text);
  }

  private static String text(MatchResult frame) {
    var file = frame.group(1);
    return file.substring(file.lastIndexOf('/') + 1) + ":" + frame.group(2);
  }
}
