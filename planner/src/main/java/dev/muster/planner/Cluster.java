package dev.muster.planner;

/**
 * What a training runs on.
 *
 * @param gpus or cores, over all nodes
 * @param of what programs reach there
 */
public record Cluster(int gpus, ClusterSpec kind, Efficiency of) {
  /** Checks what no layout could mend. */
  public Cluster {
    if (gpus < 1) {
      throw new IllegalArgumentException("at least one GPU: gpus=" + gpus);
    }
  }

  /** GPUs that are known by their data sheets. */
  public static Cluster of(SpecCatalog.Gpus gpus) {
    return new Cluster(gpus.number(), gpus.kind(), Efficiency.of(gpus.kind()));
  }

  /** So many of what was measured. */
  public static Cluster of(int number, MeasuredCluster measured) {
    return new Cluster(number, measured.card(), measured.efficiency(number));
  }

  /** Returns the default program traits here. CPU cores cannot overlap communication. */
  public ProgramTraits software() {
    var usual = kind.processor() ? new ProgramTraits(true, false, false) : ProgramTraits.TODAY;
    return of.generation().isPresent() ? usual : usual.with(Framework.MEASURED, 0);
  }

  /** As people write it. */
  @Override
  public String toString() {
    return gpus + " × " + kind.gpu();
  }
}
