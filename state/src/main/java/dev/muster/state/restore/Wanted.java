package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import dev.muster.state.storage.ElementType;
import dev.muster.worker.NamedTensor;
import java.util.Arrays;
import java.util.List;

/**
 * The part of a saved tensor that a rank asks for.
 *
 * @param shape of the whole tensor over all ranks
 */
public record Wanted(String name, ElementType type, List<Long> shape, Box box) {
  /** Returns the part that this tensor holds. */
  public static Wanted like(NamedTensor tensor) {
    return new Wanted(
        tensor.name(),
        tensor.stored(),
        Arrays.stream(tensor.globalShape()).boxed().toList(),
        Box.of(tensor.box()));
  }

  /** Returns all of a tensor. */
  public static Wanted whole(String name, ElementType type, List<Long> shape) {
    return new Wanted(name, type, shape, Box.whole(shape));
  }

  /** Returns the size of the part. */
  public long bytes() {
    return Math.multiplyExact(box.elements(), type.sizeBytes());
  }
}
