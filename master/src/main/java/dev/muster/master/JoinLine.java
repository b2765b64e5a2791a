package dev.muster.master;

import dev.muster.protocol.job.ShellLine;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;

/** Decides whether the command line with which hosts join is printed with its token. */
public final class JoinLine {
  private JoinLine() {}

  /**
   * Returns whether standard output is a terminal; anything else may be kept as a log. {@link
   * System#console} would also require standard input to be one, which a restarted master's is not.
   */
  public static boolean mayShowToken() {
    try {
      var output = Files.readSymbolicLink(Path.of("/proc/self/fd/1")).toString();
      return output.startsWith("/dev/pts/") || output.startsWith("/dev/tty");
    } catch (IOException unknown) {
      return false;
    }
  }

  /** Returns what is printed instead of the token. */
  public static String whereToGetToken(RunFolder folder) {
    return "the token is not printed into logs; get it on this host with: "
        + ShellLine.muster("token", folder.root().toAbsolutePath());
  }
}
