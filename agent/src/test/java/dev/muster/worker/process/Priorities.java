package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.Posix;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.Callable;
import java.util.concurrent.locks.LockSupport;

/** The priorities of real processes, as the kernel shows them. */
public final class Priorities {
  private Priorities() {}

  /** Returns whether a process's session or main thread yields to this process. */
  public static boolean isLow(long pid) throws IOException {
    var session = Path.of("/proc/" + pid + "/autogroup");
    return Posix.priority(pid) > Posix.priority(0)
        || Files.exists(session) && Files.readString(session).contains("nice " + LowPriority.NICE);
  }

  /** Waits until the condition holds, or the test's time limit is over. */
  public static void await(Callable<Boolean> condition) throws Exception {
    while (!condition.call()) {
      LockSupport.parkNanos(5_000_000);
      assertThat(Thread.interrupted()).isFalse();
    }
  }
}
