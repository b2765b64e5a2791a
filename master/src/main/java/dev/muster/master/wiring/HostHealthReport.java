package dev.muster.master.wiring;

import dev.muster.master.jmx.HostRow;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayDeque;
import java.util.HashMap;

/** What one host said of itself last, and how far its clock is off. */
final class HostHealthReport {
  private static final int CLOCKS = 8;
  private static final double MILLIS_PER_SECOND = 1e3;

  private final ArrayDeque<Long> aheadMillis = new ArrayDeque<>();
  private ToMaster.HostFigures newest; // null before the first

  /** Told just now. */
  void told(ToMaster.HostFigures figures, long nowEpochMillis) {
    newest = figures;
    aheadMillis.addLast(figures.epochMillis() - nowEpochMillis);
    if (aheadMillis.size() > CLOCKS) {
      aheadMillis.removeFirst();
    }
  }

  /** The message that was the fastest says most of the clock. */
  private double clockOffsetSeconds() {
    return aheadMillis.stream().mapToLong(ms -> ms).max().orElseThrow() / MILLIS_PER_SECOND;
  }

  HostRow row(String node, double leaseLeftSeconds) {
    if (newest == null) {
      return HostRow.silent(node, leaseLeftSeconds);
    }
    var bytes = new HashMap<String, Long>();
    newest.workers().forEach(worker -> bytes.put(worker.worker().toString(), worker.bytes()));
    return new HostRow(
        node,
        newest.memoryBytes(),
        newest.freeBytes(),
        clockOffsetSeconds(),
        leaseLeftSeconds,
        bytes,
        newest.gpus().stream().map(HostHealthReport::gpu).toList());
  }

  private static HostRow.GpuRow gpu(ToMaster.Gpu gpu) {
    return new HostRow.GpuRow(
        gpu.index(),
        gpu.name(),
        gpu.busy(),
        gpu.celsius(),
        gpu.memoryBytes(),
        gpu.usedBytes(),
        gpu.eccErrors(),
        gpu.xid());
  }
}
