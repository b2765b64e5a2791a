package dev.muster.worker.process;

import dev.muster.os.Posix;
import dev.muster.os.ProcessStat;
import java.io.FileOutputStream;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.CompletableFuture;
import java.util.concurrent.TimeUnit;

/**
 * Makes a process that leads a session yield to the ranks, only in ways that can be undone.
 *
 * <p>Outside a CPU cgroup, Linux shares the cores among sessions (autogroups), and any user may
 * move a session's nice value both ways. Inside a CPU cgroup, the nice values of threads count, and
 * restoring those values needs a privilege. Any thread.
 */
public final class LowPriority {
  /** A third of a rank's weight. At 19 a spare would take minutes on a host without a free core. */
  public static final int NICE = 5;

  private static final long RETRY_MS = 20;
  private static final int ATTEMPTS_MAX = 500;

  private final long pid;
  private final long startTicks;
  private boolean wanted = true;
  private boolean threadsLow;
  private boolean sessionLow;

  /**
   * Whether this process may restore a thread's priority, probed on a thread that is not used
   * again.
   */
  private static final class Threads {
    static final int USUAL = Posix.priority(0);
    static final boolean CAN_RETURN = canReturn(USUAL);
  }

  /** Lowers the priority, as soon as the process has its own session. */
  public LowPriority(long pid) {
    this.pid = pid;
    this.startTicks = ProcessStat.of(pid).map(ProcessStat::startTicks).orElse(-1L);
    apply(1);
  }

  /** Restores the priority. */
  public synchronized void end() {
    wanted = false;
    apply(1);
  }

  private synchronized void apply(int attempt) {
    var process = ProcessStat.of(pid).filter(now -> now.startTicks() == startTicks);
    if (process.isEmpty()) {
      return;
    }
    boolean leads = process.get().group() == pid;
    if (leads && threadsLow != wanted && Threads.CAN_RETURN) {
      Posix.setGroupPriority(pid, Threads.USUAL + (wanted ? NICE : 0));
      threadsLow = wanted;
    }
    if (leads && sessionLow != wanted && setSession(wanted ? NICE : 0)) {
      sessionLow = wanted;
    }
    if (sessionLow != wanted && attempt < ATTEMPTS_MAX) {
      CompletableFuture.delayedExecutor(RETRY_MS, TimeUnit.MILLISECONDS)
          .execute(() -> apply(attempt + 1));
    }
  }

  /**
   * Returns false if the change is to be tried again: a host takes ten unprivileged changes a
   * second.
   */
  private boolean setSession(int nice) {
    var file = Path.of("/proc", Long.toString(pid), "autogroup");
    if (!Files.isWritable(file)) {
      return true;
    }
    try (var out = new FileOutputStream(file.toFile())) { // NIO does not report EAGAIN
      if (Files.readString(file).equals(Files.readString(Path.of("/proc/self/autogroup")))) {
        return false; // setsid has not returned yet
      }
      out.write(Integer.toString(nice).getBytes(StandardCharsets.US_ASCII));
      return true;
    } catch (IOException refused) {
      return false;
    }
  }

  private static boolean canReturn(int usual) {
    return CompletableFuture.supplyAsync(
            () -> {
              Posix.setPriority(0, usual + NICE);
              Posix.setPriority(0, usual);
              return Posix.priority(0) == usual;
            },
            Thread.ofPlatform().daemon().name("priority-probe")::start)
        .join();
  }
}
