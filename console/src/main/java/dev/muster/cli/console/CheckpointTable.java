package dev.muster.cli.console;

import java.nio.file.Path;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;

/** The screen of {@code muster checkpoints list}. Pure. */
public final class CheckpointTable {
  /**
   * @param timeMs when it was committed, or last written to; since 1970
   * @param shards one of each rank that wrote, where the manifest tells
   * @param state one word, or why not
   */
  public record Row(long step, long timeMs, long sizeBytes, OptionalInt shards, String state) {}

  /** The state of a checkpoint that no run resumes from. */
  public static final String SET_ASIDE = "set aside";

  private CheckpointTable() {}

  public static List<String> lines(List<Row> rows, String place) {
    var lines = new ArrayList<String>();
    lines.add(
        Figures.format("%10s  %-20s  %8s  %6s  %s", "step", "time", "size", "shards", "state"));
    for (var row : rows) {
      lines.add(
          Figures.format(
              "%10d  %-20s  %8s  %6s  %s",
              row.step,
              Instant.ofEpochMilli(row.timeMs).truncatedTo(ChronoUnit.SECONDS),
              Figures.bytes(row.sizeBytes),
              row.shards.isPresent() ? row.shards.getAsInt() : "-",
              row.state));
    }
    long complete = rows.stream().filter(r -> r.shards.isPresent()).count();
    var aside = rows.stream().filter(row -> row.state.equals(SET_ASIDE)).toList();
    long other = rows.size() - complete - aside.size();
    lines.add(
        Figures.count(complete, "checkpoint", "checkpoints")
            + (other > 0 ? ", " + other + " other" : "")
            + " in "
            + place);
    if (!aside.isEmpty()) {
      long bytes = aside.stream().mapToLong(Row::sizeBytes).sum();
      lines.add(setAside(aside.size(), bytes) + "; muster checkpoints prune deletes them");
    }
    return lines;
  }

  /** The total of the checkpoints that were set aside. */
  public static String setAside(int count, long bytes) {
    return count + " set aside, with " + Figures.bytes(bytes);
  }

  /** One line, for a file that was written from a checkpoint. */
  public static String exported(long step, int tensors, long bytes, Path file) {
    return "step "
        + step
        + ": "
        + Figures.count(tensors, "tensor", "tensors")
        + ", "
        + Figures.bytes(bytes)
        + " in "
        + file;
  }
}
