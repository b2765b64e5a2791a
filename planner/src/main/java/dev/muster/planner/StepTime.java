package dev.muster.planner;

import java.util.Map;

/**
 * How long one step takes, and on what. A sum of what each part would take at the rates of the
 * cluster, with {@link Efficiency}'s few constants.
 *
 * @param seconds by part, of the stage that has most to do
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

  /** The whole step. */
  public double total() {
    return seconds.values().stream().mapToDouble(Double::doubleValue).sum();
  }

  /** Predicts it on a cluster. */
  public static StepTime of(TransformerSpec model, Cluster on, Layout layout, int batch) {
    return of(model, on.kind(), layout, batch, on.software(), on.of());
  }

  /** Predicts it. */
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
