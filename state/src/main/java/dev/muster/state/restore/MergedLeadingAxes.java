package dev.muster.state.restore;

import dev.muster.state.storage.Box;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.List;

/**
 * A tensor {@code [a, b, …]} has the same bytes as a tensor {@code [a × b, …]}. Trainers that cut
 * such a tensor along {@code b} name it by the first shape, other trainers by the second shape, and
 * each kind can read the other kind's saved state. Pure.
 */
final class MergedLeadingAxes {
  private MergedLeadingAxes() {}

  /**
   * Returns the target in the shape of the pieces, in as many parts as that takes; unchanged if the
   * shapes are not related in this way.
   */
  static List<Target> of(Target target, Collection<Piece> pieces) {
    long[] wanted = sides(target.wanted().shape());
    var shapes = pieces.stream().map(Piece::shape).distinct().toList();
    if (shapes.size() != 1) {
      return List.of(target);
    }
    long[] stored = sides(shapes.getFirst());
    if (merged(wanted, stored)) {
      return rows(target, stored);
    }
    return merged(stored, wanted) ? planes(target, stored) : List.of(target);
  }

  /** Whether {@code together} is {@code apart} with its first two axes merged. */
  private static boolean merged(long[] apart, long[] together) {
    return apart.length == together.length + 1
        && apart.length > 1
        && apart[0] * apart[1] == together[0]
        && Arrays.equals(apart, 2, apart.length, together, 1, together.length);
  }

  private static List<Target> rows(Target target, long[] stored) {
    var parts = new ArrayList<Target>();
    long height = target.wanted().shape().get(1);
    long[][] box = target.wanted().box().bounds();
    for (long plane = box[0][0]; plane < box[0][1]; plane++) {
      long[][] part = Arrays.copyOfRange(box, 1, box.length);
      part[0] = new long[] {plane * height + box[1][0], plane * height + box[1][1]};
      parts.add(part(target, stored, part, parts));
    }
    return parts;
  }

  private static List<Target> planes(Target target, long[] stored) {
    var parts = new ArrayList<Target>();
    long height = stored[1];
    long[][] box = target.wanted().box().bounds();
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

  /** Returns a part whose memory follows the memory of the earlier parts. */
  private static Target part(Target target, long[] shape, long[][] box, List<Target> before) {
    long from = before.stream().mapToLong(part -> part.wanted().bytes()).sum();
    var sides = Arrays.stream(shape).boxed().toList();
    var wanted = new Wanted(target.name(), target.wanted().type(), sides, Box.of(box));
    return new Target(wanted, target.sink().from(from));
  }

  private static long[] sides(List<Long> shape) {
    return shape.stream().mapToLong(side -> side).toArray();
  }
}
