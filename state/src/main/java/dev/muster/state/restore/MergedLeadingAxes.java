package dev.muster.state.restore;

import dev.muster.worker.NamedTensor;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;

/**
 * A tensor {@code [a, b, …]} has the bytes of one {@code [a × b, …]}. Trainers that cut such a
 * tensor along {@code b} name it by the first shape, others by the second, and each reads what the
 * other has stored. Pure.
 */
final class MergedLeadingAxes {
  private MergedLeadingAxes() {}

  /** The target in the shape of the pieces, in as many parts as that takes; else as it is. */
  static List<NamedTensor> of(NamedTensor target, Collection<Piece> pieces) {
    long[] wanted = target.globalShape();
    var shapes = pieces.stream().map(Piece::shape).distinct().toList();
    if (shapes.size() != 1) {
      return List.of(target);
    }
    long[] stored = shapes.getFirst().stream().mapToLong(side -> side).toArray();
    if (merged(wanted, stored)) {
      return rows(target, stored);
    }
    return merged(stored, wanted) ? planes(target, stored) : List.of(target);
  }

  /** Whether the first two sides of one are the first of the other. */
  private static boolean merged(long[] apart, long[] together) {
    return apart.length == together.length + 1
        && apart.length > 1
        && apart[0] * apart[1] == together[0]
        && Arrays.equals(apart, 2, apart.length, together, 1, together.length);
  }

  private static List<NamedTensor> rows(NamedTensor target, long[] stored) {
    var parts = new ArrayList<NamedTensor>();
    long height = target.globalShape()[1];
    long[][] box = target.box();
    for (long plane = box[0][0]; plane < box[0][1]; plane++) {
      long[][] part = Arrays.copyOfRange(box, 1, box.length);
      part[0] = new long[] {plane * height + box[1][0], plane * height + box[1][1]};
      parts.add(part(target, stored, part, parts));
    }
    return parts;
  }

  private static List<NamedTensor> planes(NamedTensor target, long[] stored) {
    var parts = new ArrayList<NamedTensor>();
    long height = stored[1];
    long[][] box = target.box();
    for (long from = box[0][0]; from < box[0][1]; ) {
      long plane = from / height;
      long to = Math.min(box[0][1], (plane + 1) * height);
      long[][] part = new long[stored.length][];
      part[0] = new long[] {plane, plane + 1};
      part[1] = new long[] {from - plane * height, to - plane * height};
      System.arraycopy(box, 1, part, 2, box.length - 1);
      parts.add(part(target, stored, part, parts));
      from = to;
    }
    return parts;
  }

  /** The memory behind that of the parts before. */
  private static NamedTensor part(
      NamedTensor target, long[] shape, long[][] box, List<NamedTensor> before) {
    long from = before.stream().mapToLong(part -> part.memory().byteSize()).sum();
    long bytes = target.dtype().sizeBytes();
    for (long[] side : box) {
      bytes *= side[1] - side[0];
    }
    return new NamedTensor(
        target.name(),
        target.dtype(),
        shape,
        box,
        target.memory().asSlice(from, bytes),
        target.replicated(),
        target.stored());
  }
}
