package dev.muster.protocol.topology;

import java.util.Map;
import java.util.Optional;
import java.util.stream.IntStream;

/**
 * How many ranks the groups of a job may have: whole copies of a model that several ranks hold, and
 * so many that they share the global batch evenly.
 *
 * @param unit each size is a multiple of it
 * @param ranksPerShare that use the same samples
 * @param batch empty: any multiple will do
 */
public record GroupSizes(int unit, int ranksPerShare, Optional<ElasticBatch> batch) {
  private static final int NONE = 0;

  /**
   * Returns the group sizes that a job's layout and batch allow.
   *
   * @param settings the job's worker settings
   * @throws IllegalArgumentException they cannot be read, in a sentence for users
   */
  public static GroupSizes of(Map<String, String> settings) {
    var mesh = Optional.ofNullable(settings.get(Mesh.SETTING)).map(Mesh::parse);
    var batch = Optional.ofNullable(settings.get(ElasticBatch.SETTING)).map(ElasticBatch::parse);
    int ranksPerShare = batch.isEmpty() ? 1 : mesh.map(Mesh::ranksPerShare).orElse(1);
    return new GroupSizes(mesh.map(Mesh::unit).orElse(1), ranksPerShare, batch);
  }

  /** The largest one with so many ranks at most; 0: there is none. */
  public int atMost(int ranks) {
    return batch.isEmpty()
        ? ranks / unit * unit
        : sharing().filter(size -> size <= ranks).max().orElse(NONE);
  }

  /** The smallest one with so many ranks at least; 0: there is none. */
  public int atLeast(int ranks) {
    return batch.isEmpty()
        ? Math.ceilDiv(ranks, unit) * unit
        : sharing().filter(size -> size >= ranks).min().orElse(NONE);
  }

  private IntStream sharing() {
    return batch.orElseThrow().replicas().stream()
        .mapToInt(replicas -> replicas * ranksPerShare)
        .filter(size -> size % unit == 0);
  }

  /**
   * Checks a size that users ask for.
   *
   * @throws IllegalArgumentException no group has it; says which would do
   */
  public void require(int ranks) {
    int below = atMost(ranks);
    if (ranks > 0 && below == ranks) {
      return;
    }
    int above = atLeast(ranks);
    var others = IntStream.of(below, above).filter(size -> size > 0).boxed().toList();
    throw new IllegalArgumentException(
        "%d ranks cannot be a group, %s; %s"
            .formatted(
                ranks,
                batch
                    .map(shared -> "which shares a batch of " + shared.inWords())
                    .orElse("whose size is a multiple of " + unit),
                others.isEmpty()
                    ? "no number of ranks can"
                    : String.join(" or ", others.stream().map(String::valueOf).toList())
                        + " would do"));
  }
}
