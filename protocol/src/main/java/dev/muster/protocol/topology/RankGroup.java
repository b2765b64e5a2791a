package dev.muster.protocol.topology;

import java.util.List;

/**
 * Ranks that differ along some axes only, and so have a communicator of their own. Every rank makes
 * the communicators of a layout in the same order, that of {@link Topology#groups}.
 *
 * @param along names of these axes, fastest first; with the ranks they identify the group
 * @param ranks in the order of their places in the group
 */
public record RankGroup(List<String> along, List<Integer> ranks) {
  /** Keeps copies. */
  public RankGroup {
    along = List.copyOf(along);
    ranks = List.copyOf(ranks);
  }

  /** How many ranks it has. */
  public int size() {
    return ranks.size();
  }
}
