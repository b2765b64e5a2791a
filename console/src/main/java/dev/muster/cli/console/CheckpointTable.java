package dev.muster.cli.console;

import java.nio.file.Path;
import java.time.Duration;
import java.time.Instant;
import java.time.temporal.ChronoUnit;
import java.util.ArrayList;
import java.util.List;
import java.util.OptionalInt;

/** The screen of {@code muster checkpoints list}. Pure. */
public final class CheckpointTable {
  /**
   * One checkpoint.
   *
   * @param timeMs when it was committed, or last written to; since 1970
   * @param shards one of each rank that wrote, where the manifest tells
   * @param state one word, or why not
   * @param whyKept empty if that is not known
   */
  public record Row(
      long step, long timeMs, long sizeBytes, OptionalInt shards, String state, String whyKept) {}

  /**
   * Something that the user has changed about the run.
   *
   * @param step the last one before it
   */
  public record Change(long atMs, long step, String text) {}

  /** The state of a checkpoint that no run resumes from. */
  public static final String SET_ASIDE = "set aside";

  private static final String ROW = "%10s  %-20s  %7s  %8s  %6s  %-8s  %s";

  private CheckpointTable() {}

  /**
   * Returns the table. Its column "history" has the number of the newest change before a
   * checkpoint.
   *
   * @param changes the oldest first
   */
  public static List<String> lines(List<Row> rows, List<Change> changes, String place, long nowMs) {
    var lines = new ArrayList<String>();
    lines.add(Figures.format(ROW, "step", "time", "age", "size", "shards", "history", "state"));
    for (var row : rows) {
      long before = changes.stream().filter(change -> change.atMs <= row.timeMs).count();
      lines.add(
          Figures.format(
              ROW,
              row.step,
              time(row.timeMs),
              age(nowMs - row.timeMs),
              Figures.bytes(row.sizeBytes),
              row.shards.isPresent() ? row.shards.getAsInt() : "-",
              row.shards.isEmpty() || before == 0 ? "-" : "change " + before,
              row.state + (row.whyKept.isEmpty() ? "" : ": " + row.whyKept)));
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
    for (int at = 0; at < changes.size(); at++) {
      var change = changes.get(at);
      var text = change.text.replaceAll("\\p{C}", "?");
      lines.add(
          Figures.format(
              "change %d, %s, after step %d: %s", at + 1, time(change.atMs), change.step, text));
    }
    return lines;
  }

  private static Instant time(long epochMs) {
    return Instant.ofEpochMilli(epochMs).truncatedTo(ChronoUnit.SECONDS);
  }

  private static String age(long ms) {
    var age = Duration.ofMillis(Math.max(0, ms));
    if (age.toMinutes() < 120) {
      return age.toSeconds() < 120 ? age.toSeconds() + " s" : age.toMinutes() + " min";
    }
    return age.toHours() < 48 ? age.toHours() + " h" : age.toDays() + " d";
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
