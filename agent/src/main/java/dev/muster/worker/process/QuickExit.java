package dev.muster.worker.process;

import dev.muster.os.Posix;
import java.util.List;

/**
 * Ends a JVM at once, after the caller has closed its resources. {@link System#exit} waits 300 ms
 * for threads in native code, and the poller of virtual threads never leaves native code, so every
 * run would end 300 ms later.
 */
public final class QuickExit {
  /** These variables load profilers and recorders, which write their files when the JVM exits. */
  private static final List<String> TOOL_VARIABLES =
      List.of("JDK_JAVA_OPTIONS", "JAVA_TOOL_OPTIONS");

  private QuickExit() {}

  /** Does not return. No shutdown hook runs, unless a profiler or a recorder may be loaded. */
  public static void exit(int code) {
    if (TOOL_VARIABLES.stream().allMatch(name -> System.getenv(name) == null)) {
      System.out.flush();
      System.err.flush();
      Posix.exit(code);
    }
    System.exit(code);
  }
}
