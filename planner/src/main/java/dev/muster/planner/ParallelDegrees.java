package dev.muster.planner;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.IntStream;

/**
 * How GPUs are shared out among matrices, sequences, stages and copies: a layout without details.
 *
 * @see Layout
 */
public record ParallelDegrees(int tensor, int context, int stages, int data) {
  /** The clock's work grows with the square of the stages. */
  public static final int STAGES_MAX = 256;

  private static final int CONTEXT_MAX = 64;

  /** Sharing shorter pieces costs more than it saves. */
  private static final int SEQUENCE_MIN = 8192;

  /** All that the sizes of a model allow, whatever the batch. */
  static List<ParallelDegrees> all(TransformerSpec model, int gpus, int perNode) {
    var found = new ArrayList<ParallelDegrees>();
    for (int tensor : divisors(gpus, 2 * perNode)) {
      boolean aligned = gpus <= perNode || perNode % tensor == 0 || tensor % perNode == 0;
      for (int context : divisors(gpus / tensor, CONTEXT_MAX)) {
        if (aligned && cutsMatrices(model, tensor) && cutsSequences(model, context)) {
          int left = gpus / tensor / context;
          divisors(left, Math.min(model.layers(), STAGES_MAX))
              .forEach(
                  stages -> found.add(new ParallelDegrees(tensor, context, stages, left / stages)));
        }
      }
    }
    return found;
  }

  /** Heads of keys are shared out, or several ranks have the same one. */
  private static boolean cutsMatrices(TransformerSpec model, int ranks) {
    return model.heads() % ranks == 0
        && model.feedForward() % ranks == 0
        && (model.keyHeads() % ranks == 0 || ranks % model.keyHeads() == 0);
  }

  /** Each rank has two pieces of a sequence, a light one and a heavy one. */
  private static boolean cutsSequences(TransformerSpec model, int ranks) {
    return ranks == 1
        || model.sequence() % (2 * ranks) == 0 && model.sequence() / ranks >= SEQUENCE_MIN;
  }

  static List<Integer> divisors(int of, int most) {
    return IntStream.rangeClosed(1, Math.min(of, most)).filter(n -> of % n == 0).boxed().toList();
  }

  /**
   * Checks that each copy gets as many sequences as the others, and that it can be planned.
   *
   * @throws IllegalArgumentException in a sentence for users
   */
  public void requireFit(int batch) {
    if (stages > STAGES_MAX) {
      throw new IllegalArgumentException(
          "plans have %d stages at most: pp=%d".formatted(STAGES_MAX, stages));
    }
    if (batch % data != 0) {
      throw new IllegalArgumentException(
          "a batch of %d %s the %d replicas; %d would do"
              .formatted(
                  batch,
                  batch < data ? "is smaller than" : "does not divide among",
                  data,
                  (long) Math.ceilDiv(batch, data) * data));
    }
  }
}
