package dev.muster.trainer;

import dev.muster.protocol.topology.Topology;
import java.util.List;

/**
 * One of several equal shares.
 *
 * @param own which one it is, from 0
 * @param of how many there are
 */
public record ShardIndex(int own, int of) {
  /** The index of the only shard of something that is not sharded. */
  public static final ShardIndex ALL = new ShardIndex(0, 1);

  /** The place of a rank among those that differ from it along some axes only. */
  static ShardIndex along(Topology layout, int rank, List<String> axes) {
    var ranks = layout.group(rank, axes).ranks();
    return new ShardIndex(ranks.indexOf(rank), ranks.size());
  }

  /** Whether there are others. */
  public boolean cut() {
    return of > 1;
  }
}
