package dev.muster.benchmarks.corruption;

import static dev.muster.benchmarks.harness.Figures.format;

import java.util.ArrayList;
import java.util.List;
import java.util.Locale;
import java.util.Random;

/**
 * One device that flips a bit of a float32, once or again and again.
 *
 * @param bit 0 is the lowest bit of the mantissa, 30 the highest of the exponent
 * @param delay steps from the start of its episode to its first flip
 * @param seed chooses the tensors, the elements and the steps at which it recurs
 */
public record Fault(Kind kind, int bit, int rank, int delay, int seed) {
  /** A lasting difference between replicas should be found within this number of steps. */
  static final int AIM_STEPS = 100;

  private static final int MANTISSA_BITS = 23;
  private static final int EXPONENT_BITS = 8;
  private static final int BIT_STRIDE = 7; // coprime to both, so that all bits get their turn
  private static final int DELAY_MIN = 3;
  private static final int DELAY_MAX = 12;
  private static final int RECURRING_STATE_STEPS = 10;
  private static final int RECURRING_GRADIENT_STEPS = 40;
  private static final int AFTER_GRADIENT_STEPS = 5;

  /** The tensor that holds the bit. A gradient is damaged before the all-reduce. */
  public enum Target {
    PARAMETER,
    OPTIMIZER,
    GRADIENT;

    @Override
    public String toString() {
      return name().toLowerCase(Locale.ROOT);
    }
  }

  /** A row of the result. */
  public record Kind(Target target, boolean exponent, boolean recurring) {
    /** Returns all kinds of these targets, in the order of the result. */
    public static List<Kind> of(List<Target> targets) {
      var kinds = new ArrayList<Kind>();
      for (var target : targets) {
        for (boolean exponent : List.of(true, false)) {
          kinds.add(new Kind(target, exponent, false));
          kinds.add(new Kind(target, exponent, true));
        }
      }
      return kinds;
    }

    @Override
    public String toString() {
      return target + (exponent ? " exponent" : " mantissa") + (recurring ? " recurring" : " once");
    }
  }

  /**
   * Returns the fault with this number in a series that takes the kinds in turn, and within a kind
   * the bits.
   */
  static Fault numbered(int number, List<Kind> kinds, int ranks, Random random) {
    var kind = kinds.get(number % kinds.size());
    int turn = number / kinds.size() * BIT_STRIDE + number % kinds.size();
    return new Fault(
        kind,
        kind.exponent() ? MANTISSA_BITS + turn % EXPONENT_BITS : turn % MANTISSA_BITS,
        random.nextInt(ranks),
        random.nextInt(DELAY_MIN, DELAY_MAX + 1),
        random.nextInt(Integer.MAX_VALUE));
  }

  /** Returns this fault in the highest bit of the exponent, which makes a gradient huge. */
  public Fault inHighestBit() {
    return new Fault(kind, MANTISSA_BITS + EXPONENT_BITS - 1, rank, delay, seed);
  }

  /** Returns the number of steps, from the first flip on, in which the fault can recur. */
  int faultySteps() {
    if (!kind.recurring()) {
      return 0;
    }
    return kind.target() == Target.GRADIENT ? RECURRING_GRADIENT_STEPS : RECURRING_STATE_STEPS;
  }

  /** Returns the length of its episode. A wrong gradient leaves nothing to be found later. */
  int episodeSteps() {
    int after = kind.target() == Target.GRADIENT ? AFTER_GRADIENT_STEPS : AIM_STEPS + 1;
    return delay + faultySteps() + after;
  }

  /** Returns the file {@code plan} of {@code faults.py}, whose first episode has no fault. */
  static List<String> plan(List<Fault> faults) {
    var lines = new ArrayList<String>();
    int first = faults.stream().mapToInt(Fault::episodeSteps).max().orElseThrow();
    for (var fault : faults) {
      int start = first + fault.delay;
      int end = first + fault.episodeSteps();
      lines.add(
          format(
              "%d %s %d %d %d %d %d %d %d",
              lines.size(),
              fault.kind.target(),
              fault.bit,
              fault.rank,
              first,
              start,
              start + fault.faultySteps(),
              end,
              fault.seed));
      first = end;
    }
    return lines;
  }
}
