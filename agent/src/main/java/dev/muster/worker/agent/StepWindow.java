package dev.muster.worker.agent;

/** Durations of the newest steps, ns; tells their 99th percentile. Not thread-safe. */
final class StepWindow {
  private final long[] durations = new long[128];
  private long count;

  void add(long durationNs) {
    durations[(int) (count++ % durations.length)] = durationNs;
  }

  /** 0 while fewer than 3 steps are known. */
  long p99Ns() {
    int n = (int) Math.min(count, durations.length);
    if (n < 3) {
      return 0;
    }
    long longest = 0;
    long second = 0;
    for (int i = 0; i < n; i++) {
      second = Math.max(second, Math.min(longest, durations[i]));
      longest = Math.max(longest, durations[i]);
    }
    return n < 100 ? longest : second;
  }
}
