package dev.muster.trainer.optimizer;

import dev.muster.trainer.ShardIndex;

/**
 * Which one a rank is of those that compute with the same parameters.
 *
 * @param parameters but for experts
 * @param experts likewise; where layers deal them out, fewer ranks have the same
 */
public record ReplicaIndex(ShardIndex parameters, ShardIndex experts) {
  /** The index of a rank that keeps all parameters that it computes with. */
  public static final ReplicaIndex ONE = new ReplicaIndex(ShardIndex.ALL, ShardIndex.ALL);
}
