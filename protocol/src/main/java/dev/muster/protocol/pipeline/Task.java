package dev.muster.protocol.pipeline;

/**
 * What a stage does next. Its layers may be in several chunks, which the samples come through one
 * after the other, with all other stages between. Micro-batches and chunks are numbered from 0.
 */
public sealed interface Task {
  /** Returns the index of the model chunk within the stage that runs this task. */
  int chunk();

  /** The samples that it is about. */
  int microBatch();

  /** The pass through the chunk's layers. */
  record Forward(int chunk, int microBatch) implements Task {}

  /** The way back, which ends with the gradient of what the chunk was given. */
  record Backward(int chunk, int microBatch) implements Task {}

  /**
   * The gradients of the chunk's weights, in a schedule that leaves them out of {@link Backward}:
   * no other stage waits for them.
   */
  record Weights(int chunk, int microBatch) implements Task {}

  /**
   * Gives what came of its last pass to another stage, and waits until that takes it.
   *
   * @param gradient whether it is a gradient, which goes the way back
   */
  record Give(int chunk, int microBatch, int to, boolean gradient) implements Task {}

  /**
   * Takes what its next pass through the chunk begins with.
   *
   * @param gradient whether it is a gradient, which comes the way back
   */
  record Take(int chunk, int microBatch, int from, boolean gradient) implements Task {}
}
