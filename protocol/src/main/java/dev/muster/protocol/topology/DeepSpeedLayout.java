package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/**
 * Ranks as DeepSpeed lays them out: axes are written slowest first, {@code pipe, data} and, with
 * tensor parallelism, {@code model}.
 *
 * @param topology with any axes
 */
public record DeepSpeedLayout(Topology topology) {
  private static final Set<String> NOT_NAMED = Set.of("data", "pipe");

  /** Its grid of two or three axes. */
  public static DeepSpeedLayout of(int pipe, int data, int model) {
    return new DeepSpeedLayout(
        Topology.slowestFirst(
            new Axis("pipe", pipe), new Axis("data", data), new Axis("model", model)));
  }

  /** What it takes when nothing is said: the prime factors in turn for pipe and data. */
  public static DeepSpeedLayout of(int ranks) {
    int[] sizes = {1, 1};
    int turn = 0;
    int rest = ranks;
    for (int factor = 2; rest > 1; factor++) {
      for (; rest % factor == 0; rest /= factor) {
        sizes[turn++ % 2] *= factor;
      }
    }
    return new DeepSpeedLayout(
        Topology.slowestFirst(new Axis("pipe", sizes[0]), new Axis("data", sizes[1])));
  }

  /** Groups along an axis; none when it is unknown. */
  public List<List<Integer>> groups(String axis) {
    return topology.has(axis) ? ranks(topology.groups(axis)) : List.of();
  }

  /** Whoever holds one copy of the model: all ranks with the same place along {@code data}. */
  public List<List<Integer>> modelGroups() {
    return ranks(
        topology.groups(
            topology.axes().stream()
                .map(Axis::name)
                .filter(name -> !name.equals("data"))
                .toList()));
  }

  /** Each rank with the one that has the next stage; after the last comes the first. */
  public List<List<Integer>> neighbours() {
    return IntStream.range(0, topology.ranks())
        .mapToObj(rank -> List.of(rank, nextStage(rank)))
        .toList();
  }

  private int nextStage(int rank) {
    var pipe = topology.group(rank, "pipe").ranks();
    return pipe.get((pipe.indexOf(rank) + 1) % pipe.size());
  }

  /** The part of a checkpoint's file name that tells ranks apart, such as {@code model_01}. */
  public String fileName(int rank) {
    return topology.axes().reversed().stream()
        .map(Axis::name)
        .filter(axis -> !NOT_NAMED.contains(axis))
        .map(axis -> "%s_%02d".formatted(axis, topology.coordinate(rank, axis)))
        .collect(Collectors.joining("-"));
  }

  /**
   * Who shares the experts of a layer: consecutive members of each data-parallel group.
   *
   * @throws IllegalArgumentException the data-parallel groups do not divide by it
   */
  public List<List<Integer>> expertGroups(int ep) {
    var groups = new ArrayList<List<Integer>>();
    for (var data : dataGroups(ep)) {
      for (int start = 0; start < data.size(); start += ep) {
        groups.add(data.subList(start, start + ep));
      }
    }
    return groups;
  }

  /** Who holds the same experts. */
  public List<List<Integer>> expertDataGroups(int ep) {
    var groups = new ArrayList<List<Integer>>();
    for (var data : dataGroups(ep)) {
      for (int place = 0; place < ep; place++) {
        int first = place;
        groups.add(
            IntStream.range(0, data.size() / ep).mapToObj(i -> data.get(first + i * ep)).toList());
      }
    }
    return groups;
  }

  private List<List<Integer>> dataGroups(int ep) {
    Divisibility.positive("ep", ep);
    Divisibility.of(topology.size("data"), ep, "ep " + ep);
    return groups("data");
  }

  private static List<List<Integer>> ranks(Collection<RankGroup> groups) {
    return groups.stream().map(RankGroup::ranks).toList();
  }
}
