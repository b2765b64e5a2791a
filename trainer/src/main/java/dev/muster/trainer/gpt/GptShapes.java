package dev.muster.trainer.gpt;

import java.util.ArrayList;
import java.util.List;

/**
 * Undoes the reshaping of fused matrices by model parallelism. {@link GptShard} stores queries,
 * keys and values as {@code [3, w, w]}, for example, so that the shard of each rank is one box.
 */
public final class GptShapes {
  private GptShapes() {}

  /** The shape that a parameter of this stored shape has in the unsharded model. */
  public static List<Long> unsharded(String name, List<Long> stored) {
    var inBlock = name.startsWith("blocks.") ? name.replaceFirst("blocks\\.\\d+\\.", "") : "";
    int dimensions = stored.size();
    return switch (inBlock) {
      case "attention.weight", "expand.weight" -> dimensions == 3 ? merged(stored, 0) : stored;
      case "attention.bias", "expand.bias" -> dimensions == 2 ? merged(stored, 0) : stored;
      case "experts.expand.weight" -> dimensions == 4 ? merged(stored, 1) : stored;
      default -> stored;
    };
  }

  private static List<Long> merged(List<Long> stored, int dimension) {
    var shape = new ArrayList<>(stored);
    long fused = shape.remove(dimension);
    shape.set(dimension, fused * shape.get(dimension));
    return shape;
  }
}
