package dev.muster.trainer.device;

import java.util.Arrays;
import java.util.HashMap;
import java.util.List;

/**
 * Which blocks' parameters are on a device that has room for only some of them. Pure.
 *
 * <p>The order in which blocks are used is known, and repeats. So the block that is needed again
 * last is evicted, and no other choice would load blocks less often (Belady 1966; Colossal-AI's
 * Gemini chooses likewise). That holds because all blocks, and so all places, are of one size.
 */
public final class BlockResidency {
  /** Instead of a place: there is none. */
  public static final int NONE = -1;

  private static final int NOBODY = -1;

  private final int[] held; // block by place
  private final long[] again; // when the block at a place is used next
  private List<Use> uses = List.of();
  private int[] pauses = {}; // from each use to the next of the same block
  private long now;

  /**
   * A pass through a block.
   *
   * @param back whether it needs a place for gradients, too, as long as it takes
   */
  public record Use(int block, boolean back) {}

  /**
   * Where a block is used.
   *
   * @param comes whether its parameters have to be brought there first
   * @param gradients place for them, of which nothing is kept; {@link #NONE} on the way forward
   */
  public record Seat(int parameters, boolean comes, int gradients) {}

  /**
   * Empty ones.
   *
   * @param count 2 at least
   */
  public BlockResidency(int count) {
    held = new int[count];
    again = new long[count];
    clear();
  }

  /** Whatever lies there is out of date. */
  public void clear() {
    Arrays.fill(held, NOBODY);
  }

  /** From now on blocks are used in this order, over and over. */
  public void follow(List<Use> order) {
    uses = List.copyOf(order);
    pauses = new int[uses.size()];
    now = 0;
    var next = new HashMap<Integer, Integer>(); // use by block, seen from behind
    for (int at = 2 * uses.size() - 1; at >= 0; at--) {
      int use = at % uses.size();
      Integer later = next.put(uses.get(use).block(), at);
      pauses[use] = later == null ? 0 : later - at;
    }
    for (int place = 0; place < held.length; place++) {
      again[place] = next.getOrDefault(held[place], Integer.MAX_VALUE);
    }
  }

  /**
   * The next use.
   *
   * @param block that it is of: the order says so, too
   */
  public Seat take(int block) {
    int at = (int) (now % uses.size());
    var use = uses.get(at);
    if (use.block() != block) {
      throw new IllegalStateException("block " + block + " is used in place of " + use);
    }
    int place = find(block);
    boolean comes = place == NONE;
    if (comes) {
      place = freed(NONE);
      held[place] = block;
    }
    again[place] = now + pauses[at];
    now++;
    return new Seat(place, comes, use.back() ? freed(place) : NONE);
  }

  private int find(int block) {
    for (int place = 0; place < held.length; place++) {
      if (held[place] == block) {
        return place;
      }
    }
    return NONE;
  }

  /** Returns an empty place, emptied if need be. */
  private int freed(int busy) {
    int last = NONE;
    for (int place = 0; place < held.length; place++) {
      if (held[place] == NOBODY) {
        return place;
      }
      if (place != busy && (last == NONE || again[place] > again[last])) {
        last = place;
      }
    }
    held[last] = NOBODY;
    return last;
  }
}
