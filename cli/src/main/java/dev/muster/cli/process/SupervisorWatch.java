package dev.muster.cli.process;

import dev.muster.cli.ExitCodes;
import dev.muster.os.ProcessExit;
import java.util.concurrent.locks.LockSupport;

/**
 * Ends the agent of a named run when its {@code muster run} is killed. Without that command the
 * agent would never learn of new masters, and would block the node's name when the line is run
 * again. Standard input cannot show this, because it belongs to the ranks.
 */
public final class SupervisorWatch {
  private static final String PROPERTY = "muster.supervisor";
  private static final long POLL_NS = 200_000_000L;
  private static final int WAIT_MS = 60_000;
  private static final int SIGKILL = 9;

  private SupervisorWatch() {}

  /** Returns the JVM flag for a child process that is to end with this one. */
  static String flag() {
    return "-D" + PROPERTY + "=" + ProcessHandle.current().pid();
  }

  /** Starts watching, if this process was started with that flag. */
  public static void start() {
    Long supervisor = Long.getLong(PROPERTY);
    if (supervisor != null) {
      Thread.ofPlatform().daemon().name("supervisor-watch").start(() -> watch(supervisor));
    }
  }

  /** A parent that cannot be looked up, as when file descriptors run out, proves nothing. */
  private static void watch(long supervisor) {
    while (ProcessHandle.current().parent().filter(p -> p.pid() != supervisor).isEmpty()) {
      LockSupport.parkNanos(POLL_NS); // An older kernel does not wait.
      ProcessExit.await(supervisor, WAIT_MS);
    }
    Runtime.getRuntime().halt(ExitCodes.signal(SIGKILL));
  }
}
