package dev.muster.master.console;

import dev.muster.master.jmx.HostRow;
import dev.muster.master.jmx.HostRow.GpuRow;
import dev.muster.master.page.Words;
import java.util.List;
import java.util.Locale;
import java.util.Optional;
import java.util.stream.Collectors;

/**
 * What hosts say of themselves, in words that stay the same while all is well, so that the page
 * need not change. Pure.
 */
final class HostHealthText {
  private static final int OFF_THE_BUS = 79; // an Xid
  private static final double GIB = 1L << 30;
  private static final double CLOCK_SECONDS = 0.5; // what certificates and logs do not notice
  private static final int PERCENT_STEP = 5;
  private static final String UNKNOWN = "–";

  private HostHealthText() {}

  static String lease(HostRow host) {
    return Double.isFinite(host.leaseLeftSeconds())
        ? Words.duration(1e9 * Math.ceil(host.leaseLeftSeconds()))
        : UNKNOWN;
  }

  static String clock(HostRow host) {
    double offset = host.clockOffsetSeconds();
    if (!Double.isFinite(offset)) {
      return UNKNOWN;
    }
    return Math.abs(offset) < CLOCK_SECONDS
        ? "in sync"
        : Words.duration(1e9 * Math.abs(offset)) + (offset > 0 ? " ahead" : " behind");
  }

  static String memory(HostRow host) {
    if (host.memoryBytes() <= 0) {
      return UNKNOWN;
    }
    long used = host.memoryBytes() - host.freeBytes();
    return "%s of %s GiB".formatted(whole(used), whole(host.memoryBytes()));
  }

  private static String whole(long bytes) {
    return Long.toString(Math.round(bytes / GIB));
  }

  /** Formats a worker's memory use; empty if unknown. */
  static String worker(long bytes) {
    return bytes <= 0 ? "" : String.format(Locale.ROOT, "%.1f GiB", bytes / GIB);
  }

  /** All of a host in one line: how many, the busiest, the hottest, and what is wrong. */
  static String gpus(List<GpuRow> gpus) {
    if (gpus.isEmpty()) {
      return UNKNOWN;
    }
    var words = new StringBuilder(gpus.size() + " × " + gpus.getFirst().name());
    gpus.stream()
        .mapToDouble(GpuRow::busyRatio)
        .filter(Double::isFinite)
        .average()
        .ifPresent(busy ->
            words
                .append(", ")
                .append(PERCENT_STEP * Math.round(100 * busy / PERCENT_STEP))
                .append(" % busy"));
    gpus.stream()
        .mapToDouble(GpuRow::celsius)
        .filter(Double::isFinite)
        .max()
        .ifPresent(hottest ->
            words
                .append(", ")
                .append(PERCENT_STEP * Math.round(hottest / PERCENT_STEP))
                .append(" °C"));
    trouble(gpus).ifPresent(text -> words.append("; ").append(text));
    return words.toString();
  }

  /** What their drivers complain of; empty: nothing. */
  static Optional<String> trouble(List<GpuRow> gpus) {
    var all =
        gpus.stream()
            .filter(gpu -> gpu.xid() > 0 || gpu.eccErrors() > 0)
            .map(gpu ->
                "GPU "
                    + gpu.index()
                    + (gpu.xid() == OFF_THE_BUS ? " is lost and" : "")
                    + (gpu.xid() > 0 ? " reports Xid " + gpu.xid() : "")
                    + (gpu.xid() > 0 && gpu.eccErrors() > 0 ? " and" : "")
                    + (gpu.eccErrors() > 0 ? " has ECC errors: " + gpu.eccErrors() : ""))
            .collect(Collectors.joining(", "));
    return all.isEmpty() ? Optional.empty() : Optional.of(all);
  }
}
