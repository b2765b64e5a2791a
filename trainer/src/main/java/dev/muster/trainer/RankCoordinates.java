package dev.muster.trainer;

/**
 * Where a rank is in the copy of the model that several ranks hold together.
 *
 * @param matrix which part of each matrix it has
 * @param layers which stage of the pipeline it is
 * @param window which bytes of each window it computes
 * @param experts which experts of each layer it has
 * @param chunks in which a stage has its layers
 * @param sequenceParallel whether the ranks of a matrix share the bytes between its products, too
 */
public record RankCoordinates(
    ShardIndex matrix,
    ShardIndex layers,
    ShardIndex window,
    ShardIndex experts,
    int chunks,
    boolean sequenceParallel) {
  /** Which of the bytes that it computes it has between matrix products. */
  public ShardIndex sequence() {
    return sequenceParallel ? matrix : ShardIndex.ALL;
  }

  /** Ranks that share each matrix. */
  public int parts() {
    return matrix.of();
  }

  /** Returns the number of pipeline stages. */
  public int stages() {
    return layers.of();
  }

  /** Returns this rank's pipeline stage, counted from 0. */
  public int stage() {
    return layers.own();
  }

  /** Whether it has the layer that turns bytes into vectors. */
  public boolean first() {
    return stage() == 0;
  }

  /** Whether it has the layer that turns vectors into the odds of bytes. */
  public boolean last() {
    return stage() == stages() - 1;
  }

  /** Returns these coordinates with another slice of each sequence. */
  RankCoordinates in(ShardIndex other) {
    return new RankCoordinates(matrix, layers, other, experts, chunks, sequenceParallel);
  }

  /** Whether it has all parameters. */
  public boolean whole() {
    return !matrix.cut() && !layers.cut() && !experts.cut();
  }
}
