package dev.muster.protocol.topology;

import java.util.Collection;
import java.util.List;
import java.util.Map;

/** Ranks as Colossal-AI lays them out: a mesh, slowest axis first. */
public final class ColossalLayout {
  private ColossalLayout() {}

  /** What stands outermost in the mesh. */
  public enum Outside {
    DATA,
    PIPELINE
  }

  /**
   * The mesh of its hybrid plugin.
   *
   * @param sp sequence parallelism that has ranks of its own; 1 where it shares those of tp
   * @param ring its ring attention, whose neighbours are not those of the tensor
   */
  public static Topology hybrid(int dp, int pp, int tp, int sp, Outside outside, boolean ring) {
    var data = new Axis("dp", dp);
    var pipeline = new Axis("pp", pp);
    var tensor = new Axis("tp", tp);
    var sequence = new Axis("sp", sp);
    return Topology.slowestFirst(
        outside == Outside.DATA ? data : pipeline,
        outside == Outside.DATA ? pipeline : data,
        ring ? sequence : tensor,
        ring ? tensor : sequence);
  }

  /**
   * The mesh of its plugin for experts, in which data parallelism is cut in two.
   *
   * @throws IllegalArgumentException {@code dp} does not divide by {@code ep}
   */
  public static Topology experts(int dp, int pp, int ep, int tp, int sp, Outside outside) {
    Divisibility.positive("ep", ep);
    var data = new Axis("moe_dp", Divisibility.of(dp, ep, "ep " + ep));
    var pipeline = new Axis("pp", pp);
    return Topology.slowestFirst(
        outside == Outside.DATA ? data : pipeline,
        outside == Outside.DATA ? pipeline : data,
        new Axis("ep", ep),
        new Axis("tp", tp),
        new Axis("sp", sp));
  }

  /**
   * Groups along some axes of which only some places take part.
   *
   * @return each ascending; whoever has another place is in none
   */
  public static List<List<Integer>> groups(
      Topology mesh, Map<String, ? extends Collection<Integer>> places) {
    return mesh.groups(places.keySet()).stream()
        .map(group ->
            group.ranks().stream().filter(rank -> takesPart(mesh, rank, places)).sorted().toList())
        .filter(group -> !group.isEmpty())
        .toList();
  }

  private static boolean takesPart(
      Topology mesh, int rank, Map<String, ? extends Collection<Integer>> places) {
    return places.entrySet().stream()
        .allMatch(e -> e.getValue().contains(mesh.coordinate(rank, e.getKey())));
  }
}
