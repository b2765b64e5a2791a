package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.Collection;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;
import java.util.SequencedMap;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Ranks as numbers whose digits are their places along named axes. The first axis is the fastest:
 * ranks 0 and 1 are neighbours along it. Immutable.
 *
 * <p>Where an axis is named that the topology lacks, the answer is an {@link
 * IllegalArgumentException} which names those that it has.
 */
public final class Topology {
  private final List<Axis> axes;
  private final Map<String, Integer> positions = new HashMap<>();
  private final int[] strides;
  private final int ranks;

  private Topology(List<Axis> axes) {
    this.axes = List.copyOf(axes);
    this.strides = new int[axes.size()];
    long all = 1;
    for (int i = 0; i < axes.size(); i++) {
      strides[i] = (int) all;
      all *= axes.get(i).size();
      if (all > Integer.MAX_VALUE) {
        throw new IllegalArgumentException("more ranks than can be numbered: axes=" + axes);
      }
      if (positions.put(axes.get(i).name(), i) != null) {
        throw new IllegalArgumentException("an axis is named twice: " + axes.get(i).name());
      }
    }
    this.ranks = (int) all;
  }

  /** As Megatron-LM and Llama 3 write their layouts. */
  public static Topology fastestFirst(Axis... axes) {
    return new Topology(List.of(axes));
  }

  /** As Megatron-LM and Llama 3 write their layouts. */
  public static Topology fastestFirst(List<Axis> axes) {
    return new Topology(axes);
  }

  /** As DeepSpeed, Colossal-AI and PyTorch's device meshes write theirs: rows before columns. */
  public static Topology slowestFirst(Axis... axes) {
    return slowestFirst(List.of(axes));
  }

  /** As DeepSpeed, Colossal-AI and PyTorch's device meshes write theirs: rows before columns. */
  public static Topology slowestFirst(List<Axis> axes) {
    return new Topology(axes.reversed());
  }

  /** Fastest first. */
  public List<Axis> axes() {
    return axes;
  }

  /** How many there are in all. */
  public int ranks() {
    return ranks;
  }

  /** Whether it has such an axis. */
  public boolean has(String axis) {
    return positions.containsKey(axis);
  }

  /** How many parts it has. */
  public int size(String axis) {
    return axes.get(position(axis)).size();
  }

  /** Place of a rank along an axis. */
  public int coordinate(int rank, String axis) {
    return digit(inside(rank), position(axis));
  }

  /** Its places along all axes, fastest first. */
  public SequencedMap<String, Integer> coordinates(int rank) {
    inside(rank);
    var all = new LinkedHashMap<String, Integer>();
    for (int i = 0; i < strides.length; i++) {
      all.put(axes.get(i).name(), digit(rank, i));
    }
    return all;
  }

  /**
   * Returns the rank at the given coordinates.
   *
   * @param coordinates along each axis of a size above 1
   */
  public int rankAt(Map<String, Integer> coordinates) {
    coordinates.keySet().forEach(this::position);
    int rank = 0;
    for (int i = 0; i < strides.length; i++) {
      var axis = axes.get(i);
      Integer place = coordinates.getOrDefault(axis.name(), axis.size() == 1 ? 0 : null);
      if (place == null || place < 0 || place >= axis.size()) {
        throw new IllegalArgumentException(
            "no such place: axis=%s size=%d place=%s".formatted(axis.name(), axis.size(), place));
      }
      rank += place * strides[i];
    }
    return rank;
  }

  /**
   * Returns the ranks at the given coordinates, whatever their coordinates on other axes.
   *
   * @param places the allowed coordinates by axis; an empty collection matches no rank
   * @return ascending
   */
  public List<Integer> ranksAt(Map<String, ? extends Collection<Integer>> places) {
    var allowed = new HashMap<Integer, Set<Integer>>();
    places.forEach((axis, some) -> allowed.put(position(axis), Set.copyOf(some)));
    return IntStream.range(0, ranks)
        .filter(rank ->
            allowed.entrySet().stream()
                .allMatch(e -> e.getValue().contains(digit(rank, e.getKey()))))
        .boxed()
        .toList();
  }

  /**
   * All groups along some axes: each sweeps these, fastest first, and they are in the order of the
   * places along the others, fastest first. Every rank is in one of them.
   */
  public List<RankGroup> groups(String... along) {
    return groups(List.of(along));
  }

  /** Like {@link #groups(String...)}, with the axes in a collection. */
  public List<RankGroup> groups(Collection<String> along) {
    boolean[] swept = swept(along);
    var names = names(swept);
    int[] inside = offsets(swept, true);
    int[] starts = offsets(swept, false);
    var groups = new ArrayList<RankGroup>(starts.length);
    for (int start : starts) {
      groups.add(from(names, start, inside));
    }
    return groups;
  }

  /** The one of {@link #groups} that a rank is in. */
  public RankGroup group(int rank, String... along) {
    return group(rank, List.of(along));
  }

  /** The one of {@link #groups} that a rank is in. */
  public RankGroup group(int rank, Collection<String> along) {
    inside(rank);
    boolean[] swept = swept(along);
    int start = rank;
    for (int i = 0; i < swept.length; i++) {
      start -= swept[i] ? digit(rank, i) * strides[i] : 0;
    }
    return from(names(swept), start, offsets(swept, true));
  }

  /**
   * What a loss tears: the groups that have to be made anew, while all others stay.
   *
   * @param lost ranks
   * @param along the axes of each kind of group that the job uses
   * @return in the order in which every rank makes them
   */
  public List<RankGroup> touched(
      Collection<Integer> lost, List<? extends Collection<String>> along) {
    lost.forEach(this::inside);
    var touched = new ArrayList<RankGroup>();
    for (var kind : along) {
      var starts = lost.stream().map(rank -> group(rank, kind)).collect(Collectors.toSet());
      groups(kind).stream().filter(starts::contains).forEach(touched::add);
    }
    return touched;
  }

  private static RankGroup from(List<String> along, int start, int[] inside) {
    return new RankGroup(along, Arrays.stream(inside).mapToObj(offset -> start + offset).toList());
  }

  private boolean[] swept(Collection<String> along) {
    boolean[] swept = new boolean[strides.length];
    along.forEach(axis -> swept[position(axis)] = true);
    return swept;
  }

  private List<String> names(boolean[] swept) {
    return IntStream.range(0, swept.length)
        .filter(i -> swept[i])
        .mapToObj(i -> axes.get(i).name())
        .toList();
  }

  /** Ranks that have place 0 along all axes but those for which {@code swept[i] == which}. */
  private int[] offsets(boolean[] swept, boolean which) {
    int[] found = {0};
    for (int i = 0; i < swept.length; i++) {
      if (swept[i] == which && axes.get(i).size() > 1) {
        int[] next = new int[found.length * axes.get(i).size()];
        for (int n = 0; n < next.length; n++) {
          next[n] = found[n % found.length] + n / found.length * strides[i];
        }
        found = next;
      }
    }
    return found;
  }

  private int digit(int rank, int position) {
    return rank / strides[position] % axes.get(position).size();
  }

  private int inside(int rank) {
    if (rank < 0 || rank >= ranks) {
      throw new IllegalArgumentException("no such rank: rank=" + rank + " ranks=" + ranks);
    }
    return rank;
  }

  private int position(String axis) {
    Integer position = positions.get(axis);
    if (position == null) {
      throw new IllegalArgumentException(
          "no such axis: %s; this layout has %s"
              .formatted(axis, axes.stream().map(Axis::name).collect(Collectors.joining(", "))));
    }
    return position;
  }

  @Override
  public boolean equals(Object other) {
    return other instanceof Topology topology && topology.axes.equals(axes);
  }

  @Override
  public int hashCode() {
    return axes.hashCode();
  }

  /** Such as {@code tp2 × dp4}. */
  @Override
  public String toString() {
    return axes.stream().map(Axis::toString).collect(Collectors.joining(" × "));
  }
}
