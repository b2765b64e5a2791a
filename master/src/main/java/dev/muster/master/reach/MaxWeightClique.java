package dev.muster.master.reach;

import java.util.BitSet;

/**
 * Finds the heaviest set of items of which no two conflict: exact where a search of some
 * milliseconds can be complete. A search that is cut short does at least as well as repeatedly
 * removing the item with the most conflicts.
 */
public final class MaxWeightClique {
  private static final long WORK = 4_000_000; // words looked at after the first set: some ms

  private final long[] weights;
  private final BitSet[] apart;
  private BitSet best = new BitSet();
  private long bestWeight = -1;
  private long work;

  private MaxWeightClique(long[] weights, BitSet[] apart) {
    this.weights = weights;
    this.apart = apart;
  }

  /**
   * Returns the heaviest set found; among sets of equal weight, always the same one.
   *
   * @param weights above 0, by place
   * @param apart by place, from whom; both ways
   * @param kept are in the set, whatever they are apart from
   */
  public static BitSet of(long[] weights, BitSet[] apart, BitSet kept) {
    final var search = new MaxWeightClique(weights, apart);
    var left = new BitSet();
    left.set(0, weights.length);
    left.andNot(kept);
    kept.stream().forEach(each -> left.andNot(apart[each]));
    search.from((BitSet) left.clone(), (BitSet) kept.clone(), 0);
    return search.full(left);
  }

  /** Adds each item that conflicts with none of the best set: a cut-off search may miss some. */
  private BitSet full(BitSet able) {
    for (int each = able.nextSetBit(0); each >= 0; each = able.nextSetBit(each + 1)) {
      if (!apart[each].intersects(best)) {
        best.set(each);
      }
    }
    return best;
  }

  /**
   * Looks for a better one.
   *
   * @param left who could still be taken
   * @param taken with this weight
   */
  private void from(BitSet left, BitSet taken, long weight) {
    long sum = weight;
    int worst = -1;
    int most = 0;
    for (int each = left.nextSetBit(0); each >= 0; each = left.nextSetBit(each + 1)) {
      var others = (BitSet) apart[each].clone();
      others.and(left);
      work += 1 + left.length() / Long.SIZE;
      if (outweighs(each, others)) { // no set is better without it
        taken.set(each);
        left.clear(each);
        left.andNot(others);
        from(left, taken, weight + weights[each]);
        return;
      }
      sum += weights[each];
      if (others.cardinality() > most) {
        most = others.cardinality();
        worst = each;
      }
    }
    if (worst < 0) {
      if (weight > bestWeight) {
        bestWeight = weight;
        best = taken;
      }
    } else if (sum > bestWeight && (bestWeight < 0 || work < WORK)) {
      without(worst, left, taken, weight);
      with(worst, left, taken, weight);
    }
  }

  private void without(int each, BitSet left, BitSet taken, long weight) {
    var rest = (BitSet) left.clone();
    rest.clear(each);
    from(rest, (BitSet) taken.clone(), weight);
  }

  private void with(int each, BitSet left, BitSet taken, long weight) {
    if (work < WORK) {
      var rest = (BitSet) left.clone();
      rest.clear(each);
      rest.andNot(apart[each]);
      var more = (BitSet) taken.clone();
      more.set(each);
      from(rest, more, weight + weights[each]);
    }
  }

  /** Whether it weighs as much as all of these together. */
  private boolean outweighs(int each, BitSet others) {
    long left = weights[each];
    for (int at = others.nextSetBit(0); at >= 0 && left >= 0; at = others.nextSetBit(at + 1)) {
      left -= weights[at];
    }
    return left >= 0;
  }
}
