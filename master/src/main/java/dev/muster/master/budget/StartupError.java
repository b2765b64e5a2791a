package dev.muster.master.budget;

import java.util.Locale;
import java.util.Set;
import java.util.regex.Pattern;

/**
 * Recognizes failures which show that a program cannot start: its source is wrong, a module or a
 * file is missing, or its arguments are refused. The next start would read the same source with the
 * same arguments. An error of the machine or the network (a port, a device, a disk, a peer) may be
 * transient, and is retried. Pure.
 */
final class StartupError {
  private static final int USAGE = 2;
  private static final int NOT_EXECUTABLE = 126;
  private static final int NOT_FOUND = 127;

  /** Python's built-in errors, by class name; what a user's own classes mean is unknown. */
  private static final Set<String> ERRORS =
      Set.of(
          "SyntaxError",
          "IndentationError",
          "TabError",
          "ImportError",
          "ModuleNotFoundError",
          "NameError",
          "FileNotFoundError",
          "NotADirectoryError",
          "IsADirectoryError");

  /**
   * Matches usage errors from argparse, click and getopt, Python's error for a script that it
   * cannot open, and a shell's syntax error.
   */
  private static final Pattern REFUSED =
      Pattern.compile("\\busage:|: can't open file |syntax error", Pattern.CASE_INSENSITIVE);

  /** {@code python -m} reports a missing module without a trace. */
  private static final Pattern NO_MODULE = Pattern.compile("^\\S*: No module named ");

  /** As in {@code muster_launchers.py}. */
  private static final String HIDDEN_LAUNCHER = "each rank starts a launcher of its own";

  private StartupError() {}

  /** Whether the command has turned out to be a launcher, of which each rank runs a copy. */
  static boolean isLauncher(Failure failure) {
    return failure.error().startsWith(HIDDEN_LAUNCHER);
  }

  static boolean is(Failure failure) {
    int code = failure.exit().code();
    String line = Failure.headline(failure.error());
    return ERRORS.contains(Failure.errorClass(line))
        || NO_MODULE.matcher(line).find()
        || code == USAGE && REFUSED.matcher(failure.error()).find()
        || (code == NOT_FOUND || code == NOT_EXECUTABLE) && ofShell(failure.error());
  }

  /** A process that the agent could not start does not match: its error may be transient. */
  private static boolean ofShell(String error) {
    var words = error.toLowerCase(Locale.ROOT);
    return words.contains("not found") || words.contains("permission denied");
  }
}
