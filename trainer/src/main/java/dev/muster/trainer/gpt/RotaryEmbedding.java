package dev.muster.trainer.gpt;

import static java.lang.foreign.ValueLayout.JAVA_FLOAT;

import java.lang.foreign.Arena;
import java.lang.foreign.MemorySegment;
import org.bytedeco.pytorch.Tensor;
import org.bytedeco.pytorch.TensorVector;
import org.bytedeco.pytorch.global.torch;

/**
 * Turns queries and keys by angles that grow with their positions, so that what they make of each
 * other depends on how far apart they are (Su et al., "RoFormer", 2021). The two numbers of a pair
 * are half a head apart.
 */
final class RotaryEmbedding {
  private static final double BASE = 10_000;

  private final ComputeDevice processor;
  private final int context;
  private final int pairs;
  private final MemorySegment cosines; // float32[context, pairs]
  private final MemorySegment sines;

  /**
   * Creates the embedding for heads of this width, which must be even.
   *
   * @param context the number of positions
   */
  RotaryEmbedding(int context, int width, ComputeDevice processor) {
    this.processor = processor;
    this.context = context;
    this.pairs = width / 2;
    var arena = Arena.ofAuto();
    this.cosines = arena.allocate((long) context * pairs * Float.BYTES, 64);
    this.sines = arena.allocate((long) context * pairs * Float.BYTES, 64);
    for (int position = 0; position < context; position++) {
      for (int pair = 0; pair < pairs; pair++) {
        double angle = position * StrictMath.pow(BASE, -(double) pair / pairs);
        long at = (long) position * pairs + pair;
        cosines.setAtIndex(JAVA_FLOAT, at, (float) StrictMath.cos(angle));
        sines.setAtIndex(JAVA_FLOAT, at, (float) StrictMath.sin(angle));
      }
    }
  }

  /**
   * Applies the rotation to all heads of {@code x}.
   *
   * @param x {@code float32[batch, heads, time, width]}
   * @param from the position of the first time step
   */
  Tensor turned(Tensor x, long from) {
    Tensor cosine = rows(cosines, x, from);
    Tensor sine = rows(sines, x, from);
    Tensor first = x.narrow(3, 0, pairs);
    Tensor second = x.narrow(3, pairs, pairs);
    return torch.cat(
        new TensorVector(
            first.mul(cosine).sub(second.mul(sine)), second.mul(cosine).add(first.mul(sine))),
        3);
  }

  private Tensor rows(MemorySegment table, Tensor x, long from) {
    return processor.here(
        Torch.view(table, Torch.FLOAT32, context, pairs).narrow(0, from, x.size(2)));
  }
}
