package dev.muster.protocol.topology;

import java.util.ArrayList;
import java.util.Arrays;
import java.util.HashSet;
import java.util.List;
import java.util.Map;
import java.util.Set;
import java.util.stream.Collectors;

/**
 * Ranks as Megatron-LM lays them out: two topologies side by side, since experts are cut in another
 * way than the layers around them.
 *
 * @param dense axes tp, cp, ep, dp, pp, of which ep has one part
 * @param experts the same axes, of which cp has one part
 */
public record MegatronLayout(Topology dense, Topology experts) {
  /** Fastest first. */
  public static final String ORDER = "tp-cp-ep-dp-pp";

  private static final Set<String> AXES = Set.of("tp", "cp", "ep", "dp", "pp");

  /**
   * How the model is cut; what is left of the ranks is data parallel.
   *
   * @param expertTp tensor parallelism within an expert
   */
  public record Degrees(int tp, int cp, int pp, int ep, int expertTp) {
    /** Checks them. */
    public Degrees {
      Divisibility.positive("tp", tp);
      Divisibility.positive("cp", cp);
      Divisibility.positive("pp", pp);
      Divisibility.positive("ep", ep);
      Divisibility.positive("expertTp", expertTp);
    }

    /** Without experts. */
    public static Degrees dense(int tp, int cp, int pp) {
      return new Degrees(tp, cp, pp, 1, tp);
    }
  }

  /** In Megatron-LM's usual order. */
  public static MegatronLayout of(int ranks, Degrees degrees) {
    return of(ranks, degrees, ORDER);
  }

  /**
   * Lays them out.
   *
   * @param order axes with - between them, fastest first; those of one part may be missing
   * @throws IllegalArgumentException it does not divide, or an axis is missing or unknown
   */
  public static MegatronLayout of(int ranks, Degrees degrees, String order) {
    int dp =
        Divisibility.of(
            ranks,
            (long) degrees.tp * degrees.cp * degrees.pp,
            "tp %d × cp %d × pp %d".formatted(degrees.tp, degrees.cp, degrees.pp));
    int expertDp =
        Divisibility.of(
            ranks,
            (long) degrees.expertTp * degrees.ep * degrees.pp,
            "expert tp %d × ep %d × pp %d".formatted(degrees.expertTp, degrees.ep, degrees.pp));
    var dense =
        topology(
            order, Map.of("tp", degrees.tp, "cp", degrees.cp, "ep", 1, "dp", dp, "pp", degrees.pp));
    var experts =
        topology(
            order,
            Map.of(
                "tp",
                degrees.expertTp,
                "cp",
                1,
                "ep",
                degrees.ep,
                "dp",
                expertDp,
                "pp",
                degrees.pp));
    if (!dense.groups("pp").equals(experts.groups("pp"))) {
      throw new IllegalArgumentException(
          "with the order %s the stages of experts and of other layers are on different ranks; "
                  .formatted(order)
              + "put pp last, or choose degrees with the same data parallelism: dp=%d expert dp=%d"
                  .formatted(dp, expertDp));
    }
    return new MegatronLayout(dense, experts);
  }

  private static Topology topology(String order, Map<String, Integer> sizes) {
    var names = new ArrayList<>(Arrays.asList(order.split("-")));
    var unknown = new HashSet<>(names);
    unknown.removeAll(AXES);
    if (!unknown.isEmpty()) {
      throw new IllegalArgumentException(
          "no such axis in the order %s: %s; there are tp, cp, ep, dp and pp"
              .formatted(order, String.join(", ", unknown)));
    }
    for (String axis : ORDER.split("-")) {
      if (!names.contains(axis) && sizes.get(axis) > 1) {
        throw new IllegalArgumentException(
            "the order %s leaves out %s, which has size %d"
                .formatted(order, axis, sizes.get(axis)));
      }
      if (!names.contains(axis)) {
        names.add(axis);
      }
    }
    return Topology.fastestFirst(
        names.stream().map(name -> new Axis(name, sizes.get(name))).toList());
  }

  /** Those who share the embedding: the first and the last rank of each pipeline. */
  public List<List<Integer>> embeddingGroups() {
    return dense.groups("pp").stream()
        .map(RankGroup::ranks)
        .map(r -> r.size() == 1 ? r : List.of(r.getFirst(), r.getLast()))
        .toList();
  }

  /**
   * Which part of the model a rank's chunk is, with several chunks a rank (interleaved schedules).
   *
   * @param chunk of the rank, from 0
   * @throws IllegalArgumentException there is no pipeline to interleave
   */
  public int stage(int rank, int chunk) {
    int pp = dense.size("pp");
    if (pp == 1) {
      throw new IllegalArgumentException("interleaved stages need a pipeline: pp=1");
    }
    return chunk * pp + dense.coordinate(rank, "pp");
  }

  @Override
  public String toString() {
    return dense.axes().stream()
        .filter(axis -> axis.size() > 1)
        .map(Axis::toString)
        .collect(Collectors.joining(" × "));
  }
}
