package dev.muster.benchmarks.size;

import static dev.muster.benchmarks.harness.Figures.format;

import java.util.ArrayList;
import java.util.Collections;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/** Compares Muster's medians with the devices, with DCP, and with a smaller state's medians. */
public final class SizeReport {
  private static final double DEVICE_SHARE_MIN = 0.8;
  private static final double CONNECTIONS_MIN = 8;

  /** The devices that the bytes of each operation must pass. */
  private static final Map<Figure, List<Figure>> DEVICES =
      Map.of(
          Figure.SNAPSHOT, List.of(Figure.MEMORY_COPY),
          Figure.FIRST_COPY, List.of(Figure.MEMORY_COPY, Figure.LINK),
          Figure.COPY, List.of(Figure.MEMORY_COPY, Figure.LINK),
          Figure.DISK_SHARD, List.of(Figure.MEMORY_COPY, Figure.DISK_WRITE),
          Figure.DISK_CHECKPOINT, List.of(Figure.MEMORY_COPY, Figure.DISK_WRITE),
          Figure.DISK_RESTORE, List.of(Figure.FRESH_MEMORY, Figure.DISK_READ));

  private static final Map<Figure, Figure> DCP =
      Map.of(
          Figure.SNAPSHOT, Figure.DCP_STAGE,
          Figure.DISK_CHECKPOINT, Figure.DCP_SAVE,
          Figure.DISK_RESTORE, Figure.DCP_LOAD);

  private static final List<Figure> HOST_LOSSES =
      List.of(Figure.HOST_LOSS, Figure.HOST_LOSS_FIRST_STEP, Figure.HOST_LOSS_RESTARTED);
  private static final List<Figure> ON_BUCKET =
      List.of(Figure.BUCKET_CHECKPOINT, Figure.BUCKET_RESTORE);

  private SizeReport() {}

  /** Returns the report on these sizes, the smallest first, without unmeasured figures. */
  public static List<String> lines(List<Samples> sizes) {
    var lines = new ArrayList<String>();
    for (var size : sizes) {
      lines.add("");
      lines.add(
          format(
              "A state of %d MB: medians, ranges, and the rate of each host with its share of %.0f"
                  + " MB",
              size.stateMb(), size.shareMb()));
      size.values().keySet().forEach(figure -> lines.add(row(size, figure)));
    }
    if (sizes.size() > 1) {
      lines.addAll(growth(sizes.getFirst(), sizes.getLast()));
    }
    return lines;
  }

  private static String row(Samples size, Figure figure) {
    if (figure.unit == Figure.Unit.SHARES) {
      return format("  %-34s %7.2f shares", figure.label, size.median(figure));
    }
    var values = size.values().get(figure);
    var range = format("(%.3f to %.3f)", Collections.min(values), Collections.max(values));
    var row = format("  %-34s %7.3f s %-20s", figure.label, size.median(figure), range);
    if (HOST_LOSSES.contains(figure)) {
      return row.stripTrailing();
    }
    return row + format(" %5.0f MB/s", size.mbPerSecond(figure)) + comparisons(size, figure);
  }

  private static String comparisons(Samples size, Figure figure) {
    var text = new StringBuilder();
    if (DEVICES.containsKey(figure) && DEVICES.get(figure).stream().allMatch(size::has)) {
      var slowest = Collections.max(DEVICES.get(figure), Comparator.comparing(size::median));
      double share = size.median(slowest) / size.median(figure);
      text.append(
          format(
              "; %.0f %% of the rate of the %s: %s",
              100 * share, slowest.label, verdict(share >= DEVICE_SHARE_MIN)));
    }
    if (ON_BUCKET.contains(figure) && size.has(Figure.CONNECTION)) {
      double times = size.median(Figure.CONNECTION) / size.median(figure);
      text.append(
          format(
              "; %.1f times one connection's rate: %s", times, verdict(times >= CONNECTIONS_MIN)));
    }
    if (DCP.containsKey(figure) && size.has(DCP.get(figure))) {
      text.append(
          format("; %.2f times DCP's time", size.median(figure) / size.median(DCP.get(figure))));
    }
    return text.toString();
  }

  private static List<String> growth(Samples small, Samples large) {
    double stateGrowth = (double) large.stateMb() / small.stateMb();
    var lines =
        new ArrayList<>(List.of("", format("Growth, for %.1f times the state", stateGrowth)));
    Stream.of(Figure.values())
        .filter(figure -> small.has(figure) && large.has(figure))
        .forEach(figure -> {
          double growth = large.median(figure) / small.median(figure);
          growth *= figure.unit == Figure.Unit.SHARES ? stateGrowth : 1;
          var row = format("  %-34s %7.1f times", figure.label, growth);
          // Compared as printed: memory that is proportional to the state must not miss by a page.
          boolean met = Math.round(10 * growth) <= Math.round(10 * stateGrowth);
          lines.add(figure.isMusters() ? row + ": " + verdict(met) : row);
        });
    return lines;
  }

  private static String verdict(boolean met) {
    return met ? "met" : "missed";
  }
}
