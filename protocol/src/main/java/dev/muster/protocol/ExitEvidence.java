package dev.muster.protocol;

import java.util.Locale;

/**
 * What an agent finds on its host when a worker process fails.
 *
 * @param printedProgress the last step or epoch counter that the node's ranks printed, as one
 *     number that grows with both; -1 if they printed none
 * @param outOfMemory whether the kernel's OOM kill count rose just before the exit
 * @param oomKills the kernel's OOM kill count; -1 if it cannot be read
 * @param memoryLimitBytes the lowest limit of the cgroup and its parents; 0 if none is visible
 * @param cgroup the cgroup that sets the limit, or else the worker's cgroup; empty if the count is
 *     the host's
 * @param resumable whether a rank of the host has noted that a restart would resume from saved
 *     state
 */
public record ExitEvidence(
    long printedProgress,
    boolean outOfMemory,
    long oomKills,
    long memoryLimitBytes,
    String cgroup,
    boolean resumable) {
  /** The agent saw the exit, and its host tells nothing about it. */
  public static final ExitEvidence NONE = new ExitEvidence(-1, false, -1, 0, "", false);

  /** The memory figures for a message; empty if there are none. */
  public String memory() {
    if (oomKills < 0 && memoryLimitBytes == 0) {
      return "";
    }
    String limit =
        memoryLimitBytes == 0
            ? "no visible memory limit"
            : "a memory limit of " + size(memoryLimitBytes);
    return (cgroup.isEmpty() ? "the host has " : "cgroup " + cgroup + " has " + limit + " and ")
        + (oomKills < 0 ? "no OOM kill count" : "an OOM kill count of " + oomKills);
  }

  /** What to append to the description of the exit; empty unless memory ran out. */
  public String remark() {
    return outOfMemory ? " (out of memory: " + memory() + ")" : "";
  }

  private static String size(long bytes) {
    return bytes < 1L << 30
        ? (bytes >> 20) + " MiB"
        : String.format(Locale.ROOT, "%.1f GiB", bytes / (double) (1L << 30));
  }
}
