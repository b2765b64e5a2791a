package dev.muster.planner.run;

import java.util.ArrayList;
import java.util.Comparator;
import java.util.HashSet;
import java.util.List;
import java.util.Locale;
import java.util.function.IntFunction;
import java.util.function.IntPredicate;
import java.util.function.IntToDoubleFunction;

/**
 * What a run that has lost ranks should go on with: by the steps that it would make in the next
 * hour.
 *
 * @param all ranks that it had
 * @param left that could train now, spares included; at most all
 * @param fits whether a number of ranks can share the batch and the model
 * @param stepsPerHour that a number of ranks would make, or all as before
 * @param regroupSeconds that a change of the group costs
 * @param replacedSeconds until all can train again; infinite: never
 */
public record WorldSizeAfterFailure(
    int all,
    int left,
    IntPredicate fits,
    IntToDoubleFunction stepsPerHour,
    double regroupSeconds,
    double replacedSeconds) {
  private static final double HOUR = 3600;

  /** How long a group of warm processes takes to form again, when no measurement exists. */
  public static final double REGROUP_SECONDS = 1;

  /**
   * Creates the estimate for a run that loses {@code node}.
   *
   * @param whole the run's step profile before the loss
   * @param spares warm spares on other nodes
   */
  public static WorldSizeAfterFailure of(
      StepProfile whole,
      String node,
      int spares,
      IntPredicate fits,
      double regroupSeconds,
      double replacedSeconds) {
    int all = whole.ranks().size();
    int gone = (int) whole.ranks().stream().filter(rank -> rank.node().equals(node)).count();
    var others = gone == 0 || gone == all ? whole : whole.without(node);
    return new WorldSizeAfterFailure(
        all,
        Math.min(all, all - gone + spares),
        fits,
        ranks -> (ranks == all ? whole : others.on(ranks)).stepsPerHour(),
        regroupSeconds,
        replacedSeconds);
  }

  /**
   * One way to go on.
   *
   * @param ranks with which it trains until all can again; 0: it waits
   * @param steps in the next hour
   */
  public record Way(int ranks, double steps) {}

  /** All ways, the best first. */
  public List<Way> ways() {
    var ways = new ArrayList<Way>();
    ways.add(new Way(0, until(replacedSeconds, 0))); // first: of equal ways it is the simplest
    if (left == all) {
      ways.add(new Way(all, (HOUR - regroupSeconds) * perSecond(all)));
    }
    for (int ranks = Math.min(left, all - 1); ranks > 0; ranks--) {
      if (fits.test(ranks)) {
        ways.add(new Way(ranks, until(replacedSeconds, perSecond(ranks))));
      }
    }
    ways.sort(Comparator.comparingDouble(Way::steps).reversed());
    return ways;
  }

  private double perSecond(int ranks) {
    return stepsPerHour.applyAsDouble(ranks) / HOUR;
  }

  /** At this rate until all can train again, as before from then on. */
  private double until(double seconds, double perSecond) {
    double smaller = Math.min(seconds, HOUR);
    double again = Math.max(0, HOUR - smaller - regroupSeconds);
    return Math.max(0, smaller - regroupSeconds) * perSecond + again * perSecond(all);
  }

  /** What to do and why, in half a sentence. */
  public String words() {
    return words(_ -> "");
  }

  /**
   * The same of a run that may go on in another layout.
   *
   * @param layout by the number of ranks; empty: the run's own
   */
  public String words(IntFunction<String> layout) {
    var ways = ways();
    var best = ways.getFirst();
    var kinds = new HashSet<>(List.of(kind(best, layout)));
    var text = new StringBuilder(best.ranks() == 0 ? "wait for replacements" : goOn(best, layout));
    text.append(", which makes ").append(number(best.steps())).append(" steps in the next hour");
    for (var way : ways) { // the best of each kind
      if (kinds.add(kind(way, layout))) {
        text.append("; ")
            .append(
                way.ranks() == 0 ? "waiting" : "continuing with " + way.ranks() + in(way, layout))
            .append(' ')
            .append(number(way.steps()));
      }
    }
    return text.toString();
  }

  /** Waiting, going on as before, or in another layout. */
  private static int kind(Way way, IntFunction<String> layout) {
    return way.ranks() == 0 ? 0 : layout.apply(way.ranks()).isEmpty() ? 1 : 2;
  }

  private String goOn(Way way, IntFunction<String> layout) {
    return way.ranks() == all
        ? "spares take over"
        : "continue with %d of %d ranks%s".formatted(way.ranks(), all, in(way, layout));
  }

  private static String in(Way way, IntFunction<String> layout) {
    var other = layout.apply(way.ranks());
    return other.isEmpty() ? "" : " in the layout " + other;
  }

  private static String number(double value) {
    return String.format(Locale.ROOT, "%,.0f", value);
  }
}
