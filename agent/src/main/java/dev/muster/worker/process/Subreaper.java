package dev.muster.worker.process;

import dev.muster.os.Posix;
import dev.muster.os.ProcessStat;
import java.util.HashSet;
import java.util.Set;
import java.util.concurrent.ConcurrentHashMap;
import java.util.concurrent.TimeUnit;
import java.util.stream.Collectors;

/**
 * Reaps orphaned descendants of this process. As a subreaper, which forked ranks need, it inherits
 * all orphans and has to reap them, or they would stay zombies. Code that starts a process here
 * claims it, which leaves the wait for its exit to Java.
 */
public final class Subreaper {
  private static final long LOOK_MS = TimeUnit.SECONDS.toMillis(2);

  private static final Set<Long> CLAIMED = ConcurrentHashMap.newKeySet();
  private static boolean adopting;

  private Subreaper() {}

  /**
   * Makes this process inherit its orphaned descendants. A second call does nothing.
   *
   * @return whether the system allows it
   */
  public static synchronized boolean adopt() {
    if (!adopting && Posix.becomeSubreaper()) {
      adopting = true;
      Thread.ofPlatform().daemon().name("orphans").start(Subreaper::reapOrphans);
    }
    return adopting;
  }

  /** Leaves the process's exit to Java, however late Java's thread gets a core. */
  static void leave(Process process) {
    claim(process.pid());
    process.onExit().thenAccept(ended -> release(ended.pid()));
  }

  /** Keeps a process from being reaped here, because other code waits for its exit. */
  static void claim(long pid) {
    CLAIMED.add(pid);
  }

  static void release(long pid) {
    CLAIMED.remove(pid);
  }

  private static void reapOrphans() {
    long self = ProcessHandle.current().pid();
    Set<Long> ended = new HashSet<>();
    while (true) {
      try {
        Thread.sleep(LOOK_MS);
      } catch (InterruptedException e) {
        return;
      }
      var before = ended;
      ended =
          Posix.anyEnded()
              ? ProcessStat.childrenOf(self).stream()
                  .filter(ProcessStat::zombie)
                  .map(ProcessStat::pid)
                  .filter(pid -> !CLAIMED.contains(pid))
                  .collect(Collectors.toSet())
              : Set.of();
      ended.stream().filter(before::contains).forEach(Posix::waitFor);
    }
  }
}
