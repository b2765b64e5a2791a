package dev.muster.benchmarks.gpukills;

import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Locale;
import java.util.Random;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** The kills of one run, in their order. */
public record KillPlan(Layout layout, int steps, List<Kill> kills) {
  /** Steps between snapshots; more than one, so that a lost shard can roll steps back. */
  static final int SNAPSHOT_EVERY = 2;

  /** Keeps the steps of two kills apart, also when the first one's step commits. */
  private static final int STEPS_PER_KILL = 2 * SNAPSHOT_EVERY;

  /** A part of training. Set-up and restore are those that follow the kill before. */
  public enum Moment {
    SET_UP,
    RESTORE,
    BACKWARD,
    UPDATE,
    SNAPSHOT,
    LAST_STEP;

    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT).replace('_', '-');
    }
  }

  /**
   * One SIGKILL.
   *
   * @param step counted from 0; ignored for set-up and restore
   * @param fraction how far into the moment, from 0 to 1
   */
  public record Kill(Moment moment, int rank, int step, double fraction) {}

  /** Steps enough for this many kills. */
  public static int stepsFor(int kills) {
    return (kills + 1) * STEPS_PER_KILL;
  }

  /** The last kill is in the last step; the others are spread evenly over the other moments. */
  public static KillPlan random(Layout layout, int steps, int count, Random random) {
    var moments = new ArrayList<Moment>();
    for (int next = random.nextInt(Moment.LAST_STEP.ordinal()); moments.size() < count - 1; ) {
      moments.add(Moment.values()[next++ % Moment.LAST_STEP.ordinal()]);
    }
    Collections.shuffle(moments, random);
    if (count > 0) {
      moments.add(Moment.LAST_STEP);
    }
    var kills = new ArrayList<Kill>();
    for (var moment : moments) {
      int saved = (kills.size() + 1) * STEPS_PER_KILL - 1; // a snapshot follows this step
      int step =
          switch (moment) {
            case SNAPSHOT -> saved;
            case LAST_STEP -> steps - 1;
            default -> saved - random.nextInt(SNAPSHOT_EVERY);
          };
      kills.add(new Kill(moment, random.nextInt(layout.ranks()), step, random.nextDouble()));
    }
    return new KillPlan(layout, steps, List.copyOf(kills));
  }

  /**
   * The ranks that must reach the code after their training. Once the last step is committed,
   * Muster replaces no rank but rank 0.
   */
  public Set<Integer> finishers() {
    var ranks = IntStream.range(0, layout.ranks()).boxed().collect(Collectors.toSet());
    if (!kills.isEmpty() && kills.getLast().rank() != 0) {
      ranks.remove(kills.getLast().rank());
    }
    return ranks;
  }

  /** As the script reads it. */
  List<String> lines() {
    var lines = new ArrayList<>(List.of(layout + " " + steps));
    for (var kill : kills) {
      lines.add(kill.moment() + " " + kill.rank() + " " + kill.step() + " " + kill.fraction());
    }
    return lines;
  }
}
