package dev.muster.master.jmx;

import java.util.List;
import java.util.Map;

/**
 * What a node's host says of itself. NaN and -1: it does not say.
 *
 * @param freeBytes host memory that programs could still allocate
 * @param clockOffsetSeconds by which its clock is ahead of the master's, less what a message takes
 * @param leaseLeftSeconds for which its ranks may go on without word from the master
 * @param workerBytes in memory, by worker
 */
public record HostRow(
    String node,
    long memoryBytes,
    long freeBytes,
    double clockOffsetSeconds,
    double leaseLeftSeconds,
    Map<String, Long> workerBytes,
    List<GpuRow> gpus) {
  /** Keeps what it was given. */
  public HostRow {
    workerBytes = Map.copyOf(workerBytes);
    gpus = List.copyOf(gpus);
  }

  /** Returns the row of a host that has not reported yet. */
  public static HostRow silent(String node, double leaseLeftSeconds) {
    return new HostRow(node, -1, -1, Double.NaN, leaseLeftSeconds, Map.of(), List.of());
  }

  /**
   * One GPU of the host.
   *
   * @param busyRatio share of the time in which it computes
   * @param eccErrors that could not be corrected, since its driver was loaded
   * @param xid newest error that the driver has logged, 0: none
   */
  public record GpuRow(
      int index,
      String name,
      double busyRatio,
      double celsius,
      long memoryBytes,
      long usedBytes,
      long eccErrors,
      int xid) {}
}
