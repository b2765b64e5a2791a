package dev.muster.simulator.drill;

import java.util.List;

/**
 * What a drill expects of each seed. A limit of {@link #NONE} is not looked at.
 *
 * @param goodput least share of the horizon in which steps that count were computed
 * @param weightedGoodput the same, each step counted by the share of the workers that made it
 * @param stepsRedone most of one seed
 * @param failures least and most that may strike
 * @param never names of things that must not happen
 */
public record Expect(
    double goodput,
    double weightedGoodput,
    Limits recover,
    Limits detect,
    long stepsRedone,
    Range failures,
    List<Never> never) {
  public static final long NONE = -1;

  public Expect {
    never = List.copyOf(never);
  }

  /** Both ends belong to it. */
  public record Range(long least, long most) {
    static final Range ANY = new Range(0, Long.MAX_VALUE);

    boolean has(long count) {
      return least <= count && count <= most;
    }

    /** As it is written. */
    @Override
    public String toString() {
      if (equals(ANY)) {
        return "any";
      }
      return least == most ? "" + least : least + ".." + most;
    }
  }

  /** Longest durations at three percentiles over the recoveries of a seed, ns. */
  public record Limits(long p50Ns, long p90Ns, long p99Ns) {
    boolean any() {
      return p50Ns != NONE || p90Ns != NONE || p99Ns != NONE;
    }
  }

  /** What a drill may forbid. */
  public enum Never {
    /** an invariant is broken */
    VIOLATION("no broken invariant"),
    /** the job ends before the horizon */
    JOB_END("a job that keeps running"),
    /** the same, and not because its faults hung one step too often */
    UNPROVOKED_END("no job failure except by repeated hangs of one step"),
    /** a new group does not step in time */
    LATE_GROUP("no late group"),
    /** committed steps are computed again */
    LOST_STEPS("no step computed again");

    private final String expected;

    Never(String expected) {
      this.expected = expected;
    }

    /** In words. */
    String expected() {
      return expected;
    }

    /** As it is written: {@code job-end}. */
    public String text() {
      return name().toLowerCase(java.util.Locale.ROOT).replace('_', '-');
    }
  }
}
