package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * The layout that a job names, such as {@code dp, tp=2}: axes as PyTorch's device meshes have them,
 * slowest first. The one without a size takes all ranks that there are, so it shrinks and grows
 * with the group; without such an axis the group has one size.
 */
public final class Mesh {
  /** In the settings of a job's workers. */
  public static final String SETTING = "mesh";

  static final int OPEN = 0;

  /** Ranks that differ along one of these use the same samples; the Python layout.py agrees. */
  private static final Set<String> OF_A_MODEL =
      Set.of(
          "tp",
          "tensor",
          "model",
          "sp",
          "sequence",
          "cp",
          "context",
          "pp",
          "pipe",
          "pipeline",
          "stage");

  /**
   * One of its axes.
   *
   * @param size {@link #OPEN}: as many ranks as are left
   */
  record Side(String name, int size) {
    @Override
    public String toString() {
      return size == OPEN ? name : name + "=" + size;
    }
  }

  private final List<Side> sides;

  Mesh(List<Side> sides) {
    this.sides = List.copyOf(sides);
  }

  /** Slowest first. */
  List<Side> sides() {
    return sides;
  }

  /**
   * Reads it.
   *
   * @throws IllegalArgumentException it cannot be read, in a sentence for users
   */
  public static Mesh parse(String text) {
    var sides = new ArrayList<Side>();
    for (String side : text.split(",", -1)) {
      String[] words = side.strip().split("\\s*=\\s*", 2);
      int size = words.length == 1 ? OPEN : size(words[1], side);
      var checked = new Axis(words[0], Math.max(1, size));
      if (sides.stream().anyMatch(other -> other.name.equals(checked.name()))) {
        throw new IllegalArgumentException("an axis is named twice: " + checked.name());
      }
      sides.add(new Side(checked.name(), size));
    }
    if (sides.stream().filter(side -> side.size == OPEN).count() > 1) {
      throw new IllegalArgumentException(
          "one axis at most is without a size, and takes the ranks that are left: " + text);
    }
    return new Mesh(sides);
  }

  private static int size(String word, String side) {
    try {
      int size = Integer.parseInt(word);
      if (size >= 1) {
        return size;
      }
    } catch (NumberFormatException e) {
      // told below
    }
    throw new IllegalArgumentException("expected NAME=SIZE, such as tp=2: " + side.strip());
  }

  /** The size of a group is a multiple of it. */
  public int unit() {
    return sides.stream().mapToInt(side -> Math.max(1, side.size)).reduce(1, Math::multiplyExact);
  }

  /**
   * How many ranks use the same samples, whatever the size of a group.
   *
   * @throws IllegalArgumentException that changes with the size
   */
  int ranksPerShare() {
    int ranks = 1;
    for (var side : sides) {
      if (OF_A_MODEL.contains(side.name)) {
        if (side.size == OPEN) {
          throw new IllegalArgumentException(
              "%s needs a size, such as %s=2: its ranks share samples, and the batch is divided"
                  .formatted(side.name, side.name));
        }
        ranks *= side.size;
      }
    }
    return ranks;
  }

  /** Whether groups may have several sizes. */
  public boolean elastic() {
    return sides.stream().anyMatch(side -> side.size == OPEN);
  }

  /**
   * With so many ranks.
   *
   * @throws IllegalArgumentException it has no such size; says which would do
   */
  public Topology of(int ranks) {
    int unit = unit();
    if (!elastic() && ranks != unit) {
      throw new IllegalArgumentException(
          "the layout %s has %d ranks, not %d; an axis without a size takes the remaining ranks: %s"
              .formatted(this, unit, ranks, open()));
    }
    int rest = Divisibility.of(ranks, unit, toString());
    return Topology.slowestFirst(
        sides.stream()
            .map(side -> new Axis(side.name, side.size == OPEN ? rest : side.size))
            .toList());
  }

  private Mesh open() {
    var open = new ArrayList<>(sides);
    open.set(0, new Side(sides.getFirst().name, OPEN));
    return new Mesh(open);
  }

  @Override
  public String toString() {
    return sides.stream().map(Side::toString).collect(Collectors.joining(","));
  }
}
