package dev.muster.planner;

import java.util.Map;

/**
 * The time of one step, by part. Each part is predicted from the cluster's rates and the few
 * constants of {@link Efficiency}.
 *
 * @param seconds the time of each part on the pipeline stage with the most work
 */
public record StepTime(Map<Part, Double> seconds) {
  /** What the time goes to. */
  public enum Part {
    COMPUTING("computing layers"),
    RECOMPUTING("recomputation"),
    EXCHANGING("communication within layers"),
    OUTPUT("output layer"),
    PASSING("sending activations"),
    WAITING("pipeline bubbles"),
    GRADIENTS("exchanging gradients"),
    UPDATE("updating weights"),
    FETCHING("offloading");

    private final String words;

    Part(String words) {
      this.words = words;
    }

    @Override
    public String toString() {
      return words;
    }
  }

  /** Returns the seconds of the whole step. */
  public double total() {
    return seconds.values().stream().mapToDouble(Double::doubleValue).sum();
  }

  /** Predicts the step time on a cluster. */
  public static StepTime of(TransformerSpec model, Cluster on, Layout layout, int batch) {
    return of(model, on.kind(), layout, batch, on.software(), on.of());
  }

  /** Predicts the step time. */
  public static StepTime of(
      TransformerSpec model,
      ClusterSpec cluster,
      Layout layout,
      int batch,
      ProgramTraits software,
      Efficiency efficiency) {
    return new Prediction(model, cluster, layout, batch, software, efficiency).time();
  }
}
