package dev.muster.planner;

import java.util.Optional;

/**
 * What hardware and programs reach of the rates on data sheets; the same for all models.
 *
 * @param matrix share of the peak rate reached in large matrix products
 * @param memory share of the memory bandwidth reached within a GPU
 * @param node share of the bandwidth reached between GPUs of a node
 * @param network share of the bandwidth reached between nodes
 * @param output share of the peak rate reached in the output layer
 * @param startSeconds that a host takes to start the kernels of a layer, forward and backward
 * @param crowdedSeconds that this takes longer where more than four ranks share each matrix
 * @param unhidden share of the time for starting kernels that computing does not hide
 * @param collectiveSeconds that an exchange takes at least
 * @param hopSeconds that passing activations on takes at least
 * @param fixedSeconds the overhead of a step, whatever its size
 * @param layers what measured steps have taught beyond these
 * @param generation whose rates replace these for programs with fused attention; empty where the
 *     rates were measured
 */
public record Efficiency(
    double matrix,
    double memory,
    double node,
    double network,
    double output,
    double startSeconds,
    double crowdedSeconds,
    double unhidden,
    double collectiveSeconds,
    double hopSeconds,
    double fixedSeconds,
    LayerFactors layers,
    Optional<GpuGeneration> generation) {

  /** Fitted on published steps; see the section "Planner" of benchmarks/README.md. */
  public static final Efficiency A100 =
      new Efficiency(
          0.792,
          0.823,
          0.75,
          0.524,
          0.3265,
          3.388e-3,
          1.195e-3,
          0.5305,
          15e-6,
          5.277e-4,
          4.663e-3,
          LayerFactors.NONE,
          Optional.of(GpuGeneration.AMPERE));

  /** Newer ones, which large matrix products fill less; their programs start whole graphs. */
  public static final Efficiency H100 =
      new Efficiency(
          0.65,
          0.823,
          0.75,
          0.524,
          0.65,
          1.5e-3,
          1.195e-3,
          0,
          15e-6,
          5.277e-4,
          4.663e-3,
          LayerFactors.NONE,
          Optional.of(GpuGeneration.HOPPER));

  /** Returns the efficiency of a program whose computations take {@code times} as long. */
  public Efficiency slower(double times) {
    return new Efficiency(
        matrix / times,
        memory / times,
        node,
        network,
        output / times,
        startSeconds * times,
        crowdedSeconds,
        unhidden,
        collectiveSeconds,
        hopSeconds,
        fixedSeconds,
        layers,
        Optional.empty());
  }

  /** Returns this efficiency with measured factors for the layers. */
  public Efficiency with(LayerFactors learnt) {
    return with(learnt, generation);
  }

  private Efficiency with(LayerFactors learnt, Optional<GpuGeneration> kind) {
    return new Efficiency(
        matrix,
        memory,
        node,
        network,
        output,
        startSeconds,
        crowdedSeconds,
        unhidden,
        collectiveSeconds,
        hopSeconds,
        fixedSeconds,
        learnt,
        kind);
  }

  /** What is known of a kind of GPU. */
  public static Efficiency of(ClusterSpec cluster) {
    if (cluster.operations() > 2000e12) {
      return H100.with(LayerFactors.NONE, Optional.of(GpuGeneration.BLACKWELL));
    }
    return cluster.operations() > 500e12 ? H100 : A100;
  }
}
