package dev.muster.worker.actor;

/** Monotonic time in ns; {@link #SYSTEM} in production, a counter in tests and drills. */
@FunctionalInterface
public interface Clock {
  Clock SYSTEM = System::nanoTime;

  /**
   * Goes on where another one has stopped, perhaps that of another host: what was noted by it
   * neither lies in the future nor long ago.
   */
  static Clock after(long lastNs) {
    long aheadNs = lastNs - System.nanoTime();
    return () -> System.nanoTime() + aheadNs;
  }

  long nowNs();
}
