package dev.muster.planner;

/**
 * What DeepSpeed needs when states of a training lie in the memory of the hosts; its own estimates.
 *
 * @param hostBytes the host memory needed on each node
 * @param gpuBytes the memory needed on each GPU
 */
public record Offload(double hostBytes, double gpuBytes) {
  private static final double BUFFERS = 1.5; // of what lies in a host's memory

  /** What lies in the memory of the hosts. */
  public enum Kept {
    NOTHING,
    OPTIMIZER,
    OPTIMIZER_AND_WEIGHTS
  }

  /** What so many weights, with what belongs to them, take there. */
  static double hostBytes(double weights, Kept kept) {
    return switch (kept) {
      case NOTHING -> 0;
      case OPTIMIZER -> weights * 16 * BUFFERS;
      case OPTIMIZER_AND_WEIGHTS -> weights * 18 * BUFFERS;
    };
  }

  /** Copies of the model share states and gradients (ZeRO 2). */
  public static Offload stage2(double parameters, int nodes, int gpusPerNode, boolean offloaded) {
    int gpus = nodes * gpusPerNode;
    return offloaded
        ? new Offload(parameters * Math.max(4.0 * gpus, 16) * BUFFERS, 2 * parameters)
        : new Offload(
            parameters * 4 * gpusPerNode * BUFFERS, 2 * parameters + 18 * parameters / gpus);
  }

  /**
   * Copies share the weights as well (ZeRO 3).
   *
   * @param largestLayer weights of it: they are there whole when it is computed
   */
  public static Offload stage3(
      double parameters, double largestLayer, int nodes, int gpusPerNode, Kept kept) {
    int gpus = nodes * gpusPerNode;
    return switch (kept) {
      case NOTHING ->
          new Offload(
              largestLayer * 4 * gpusPerNode * BUFFERS, 4 * largestLayer + 18 * parameters / gpus);
      case OPTIMIZER ->
          new Offload(parameters * 16 / nodes * BUFFERS, 4 * largestLayer + 2 * parameters / gpus);
      case OPTIMIZER_AND_WEIGHTS ->
          new Offload(parameters * 18 / nodes * BUFFERS, 4 * largestLayer);
    };
  }
}
