package dev.muster.benchmarks.failover;

import static dev.muster.benchmarks.harness.Figures.format;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.Collectors;

/**
 * What came of one loss.
 *
 * @param pauseSeconds longest time without a committed step, from the loss until another master has
 *     taken over and the group trains
 * @param groups that were formed because of it
 * @param lostSteps committed ones that are made again
 * @param awaitedLease whether a lease had to expire because no survivor knew the last step
 * @param milestones seconds after the loss, in order: who leads, how the group ends, and the next
 */
public record Turn(
    Loss loss,
    double pauseSeconds,
    int groups,
    long lostSteps,
    boolean awaitedLease,
    List<Milestone> milestones) {

  /** An event that the masters reported, with its time after the loss. */
  public record Milestone(String what, double atSeconds) {}

  /** For people. */
  @Override
  public String toString() {
    return format(
        "%s: %.2f s to the next committed step, groups formed: %d, steps lost: %d%s%s",
        loss,
        pauseSeconds,
        groups,
        lostSteps,
        awaitedLease ? "; waited for a lease" : "",
        milestones.stream()
            .map(each -> format("; %s %.2f", each.what, each.atSeconds))
            .collect(Collectors.joining()));
  }

  /** Median and worst of those of one kind; those that waited for a lease are of their own. */
  public static List<String> summary(Loss loss, List<Turn> all) {
    var lines = new ArrayList<String>();
    var ours = all.stream().filter(turn -> turn.loss == loss).toList();
    for (boolean awaited : new boolean[] {false, true}) {
      var sorted =
          ours.stream()
              .filter(turn -> turn.awaitedLease == awaited)
              .mapToDouble(Turn::pauseSeconds)
              .sorted()
              .toArray();
      if (sorted.length > 0) {
        lines.add(
            format(
                "%s%s: %d times, to the next committed step p50 %.2f s, worst %.2f s",
                loss,
                awaited ? ", and a lease was waited for" : "",
                sorted.length,
                sorted[(sorted.length - 1) / 2],
                sorted[sorted.length - 1]));
      }
    }
    if (!ours.isEmpty()) {
      lines.add(
          "%s: groups formed %d, committed steps lost %d"
              .formatted(
                  loss,
                  ours.stream().mapToInt(Turn::groups).sum(),
                  ours.stream().mapToLong(Turn::lostSteps).sum()));
    }
    return lines;
  }
}
