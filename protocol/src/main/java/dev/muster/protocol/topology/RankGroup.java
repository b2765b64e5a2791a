package dev.muster.protocol.topology;

import java.util.List;

/**
 * Ranks that differ along some axes only, and so have a communicator of their own. Every rank makes
 * the communicators of a layout in the same order, the order of {@link Topology#groups}.
 *
 * @param along names of these axes, fastest first; with the ranks they identify the group
 * @param ranks the ranks, in the order of their places in the group
 */
public record RankGroup(List<String> along, List<Integer> ranks) {
  /** Keeps copies. */
  public RankGroup {
    along = List.copyOf(along);
    ranks = List.copyOf(ranks);
  }

  /** Returns the number of ranks in the group. */
  public int size() {
    return ranks.size();
  }
}
