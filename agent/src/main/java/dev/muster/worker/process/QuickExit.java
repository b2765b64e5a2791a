package dev.muster.worker.process;

import dev.muster.os.Posix;
import java.util.List;

/**
 * Ends a JVM that has closed what it must. {@link System#exit} waits 300 ms for threads in native
 * code, and the poller of virtual threads never leaves it; the end of every run would wait too.
 */
public final class QuickExit {
  /** By these, profilers and recorders get into the JVM; they write their files when it exits. */
  private static final List<String> TOOLS = List.of("JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS");

  private QuickExit() {}

  /** Does not return. No shutdown hook runs, unless a tool may need one. */
  public static void exit(int code) {
    if (TOOLS.stream().allMatch(name -> System.getenv(name) == null)) {
      System.out.flush();
      System.err.flush();
      Posix.exit(code);
    }
    System.exit(code);
  }
}
