package dev.muster.state.restore;

import dev.muster.state.restore.StateSource.Copy;
import dev.muster.state.restore.UnusableStateException.Reason;
import dev.muster.state.storage.Box;
import dev.muster.state.storage.ElementType;
import java.util.ArrayList;
import java.util.Collection;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;

/**
 * Which pieces fill which targets, so that every element of every target is filled. A piece that
 * holds all of a target is taken alone, the first of them; otherwise each piece that adds
 * something. Pure.
 */
record Plan(List<Copy> copies) {
  Plan {
    copies = List.copyOf(copies);
  }

  /**
   * @throws UnusableStateException a target's tensor is unknown, another one, or has a part that no
   *     piece holds
   */
  static Plan of(Collection<Piece> pieces, List<Target> targets) throws UnusableStateException {
    Map<String, List<Piece>> byName = new HashMap<>();
    pieces.forEach(p -> byName.computeIfAbsent(p.name(), n -> new ArrayList<>()).add(p));
    var copies = new ArrayList<Copy>();
    for (var target : targets) {
      var same = byName.getOrDefault(target.name(), List.of());
      for (var part : MergedLeadingAxes.of(target, same)) {
        add(part, same, copies);
      }
    }
    return new Plan(copies);
  }

  private static void add(Target given, List<Piece> pieces, List<Copy> copies)
      throws UnusableStateException {
    var wanted = given.wanted();
    boolean asBytes = !pieces.isEmpty() && pieces.stream().allMatch(p -> isBytesOf(p, wanted));
    var target =
        asBytes ? Wanted.whole(wanted.name(), ElementType.U8, List.of(wanted.bytes())) : wanted;
    var box = target.box();
    if (pieces.isEmpty()) {
      throw new UnusableStateException(
          Reason.UNKNOWN_TENSOR, "no such tensor: tensor=" + target.name() + " box=" + box);
    }
    for (var piece : pieces) {
      requireSame(target, piece);
    }
    Region missing = Region.of(box);
    for (var piece : preferred(pieces, box)) {
      if (missing.meets(piece.box())) {
        missing = missing.without(piece.box());
        copies.add(new Copy(piece, box, given.sink()));
      }
    }
    requireNone(missing, target, box);
  }

  /** Checkpoints hold element types as bytes that were not known when they were written. */
  private static boolean isBytesOf(Piece piece, Wanted wanted) {
    return piece.type() == ElementType.U8
        && piece.type() != wanted.type()
        && piece.shape().equals(List.of(wanted.bytes()))
        && wanted.box().equals(Box.whole(wanted.shape()));
  }

  private static List<Piece> preferred(List<Piece> pieces, Box box) {
    return Stream.concat(
            pieces.stream().filter(p -> p.box().contains(box)).limit(1), pieces.stream())
        .toList();
  }

  private static void requireSame(Wanted target, Piece piece) throws UnusableStateException {
    var type = target.type();
    var shape = target.shape();
    if (piece.type() != type || !piece.shape().equals(shape)) {
      throw new UnusableStateException(
          Reason.OTHER_TENSOR,
          "another tensor of this name: tensor="
              + target.name()
              + " expected="
              + type
              + shape
              + " actual="
              + piece.type()
              + piece.shape()
              + " file="
              + piece.file());
    }
  }

  private static void requireNone(Region missing, Wanted target, Box box)
      throws UnusableStateException {
    if (!missing.isEmpty()) {
      throw new UnusableStateException(
          "no source has this slice of a tensor: tensor="
              + target.name()
              + " box="
              + box
              + " missing="
              + missing.boxes());
    }
  }
}
