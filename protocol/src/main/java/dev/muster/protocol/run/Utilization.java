package dev.muster.protocol.run;

/**
 * How well a run uses its GPUs, by its framework's count. A figure that is not known is NaN.
 *
 * @param tokensPerSecond the throughput of the whole group
 * @param modelFlopsPerSecond the rate per GPU that the model needs, without any recomputation
 * @param modelFlopsUtilization that rate as a share of the GPU's peak for dense 16-bit matmuls
 */
public record Utilization(
    double tokensPerSecond, double modelFlopsPerSecond, double modelFlopsUtilization) {}
