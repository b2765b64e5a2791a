package dev.muster.protocol.topology;

/**
 * Ranks as torchtitan lays them out, which is how PyTorch's own device meshes are mostly used.
 *
 * @param mesh axes pp, dp_replicate, dp_shard, cp, tp, slowest first
 * @param ep ranks that share the experts of a layer; they come from those of dp_shard, cp and tp
 */
public record TorchtitanLayout(Topology mesh, int ep) {
  /** For {@code dpShard}: all ranks that are left. */
  public static final int FILL = -1;

  /**
   * Lays them out.
   *
   * @throws IllegalArgumentException the degrees do not give that many ranks, or {@code ep} does
   *     not divide what it is taken from
   */
  public static TorchtitanLayout of(
      int ranks, int dpReplicate, int dpShard, int cp, int tp, int pp, int ep) {
    Divisibility.positive("dp_replicate", dpReplicate);
    Divisibility.positive("cp", cp);
    Divisibility.positive("tp", tp);
    Divisibility.positive("pp", pp);
    Divisibility.positive("ep", ep);
    if (dpShard != FILL) {
      Divisibility.positive("dp_shard", dpShard);
    }
    long others = (long) dpReplicate * cp * tp * pp;
    int left =
        Divisibility.of(
            ranks,
            others,
            "dp_replicate %d × cp %d × tp %d × pp %d".formatted(dpReplicate, cp, tp, pp));
    if (dpShard != FILL && dpShard != left) {
      throw new IllegalArgumentException(
          "%d ranks, but dp_replicate %d × dp_shard %d × cp %d × tp %d × pp %d are %d; "
                  .formatted(ranks, dpReplicate, dpShard, cp, tp, pp, others * dpShard)
              + "dp_shard %d would do".formatted(left));
    }
    long shared = (long) left * cp * tp;
    if (shared % ep != 0) {
      throw new IllegalArgumentException(
          "ep %d does not divide dp_shard %d × cp %d × tp %d = %d"
              .formatted(ep, left, cp, tp, shared));
    }
    return new TorchtitanLayout(
        Topology.slowestFirst(
            new Axis("pp", pp),
            new Axis("dp_replicate", dpReplicate),
            new Axis("dp_shard", left),
            new Axis("cp", cp),
            new Axis("tp", tp)),
        ep);
  }

  /** What the length of a sequence has to be a multiple of. */
  public int sequenceDivisor() {
    return mesh.size("tp") * 2 * mesh.size("cp");
  }
}
