package dev.muster.planner;

import java.util.List;

/**
 * Ways to train one model, the fastest first, with what it takes to compare them.
 *
 * @param batch samples of a step, over all copies
 * @param tokens tokens per sample; 0: the samples are not text
 * @param operations that a sample costs in training, none counted twice; 0: unknown
 * @param best empty: nothing fits
 */
public record Plan(
    String name,
    double parameters,
    Cluster cluster,
    int batch,
    int tokens,
    double operations,
    List<Search.Choice> best) {

  /** Returns the share of its GPUs' peak rate that a choice uses; NaN if unknown. */
  public double used(Search.Choice choice) {
    double peak = cluster.kind().operations() * choice.layout().gpus();
    return operations == 0 ? Double.NaN : batch * operations / choice.time().total() / peak;
  }
}
