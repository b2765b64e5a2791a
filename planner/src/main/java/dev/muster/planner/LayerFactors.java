package dev.muster.planner;

import java.util.Map;

/**
 * How many times as long as predicted layers were measured to take. Which kernels a library picks
 * depends on the sizes of a layer in ways that no rate explains, but not on the number of layers,
 * stages or copies: so one small run tells of many large ones.
 *
 * @param others the factor of sizes that were not measured
 */
public record LayerFactors(Map<Sizes, Double> measured, double others) {
  /** No measurements: every layer takes as long as predicted. */
  public static final LayerFactors NONE = new LayerFactors(Map.of(), 1);

  /** What one rank computes at once. */
  public record Sizes(
      int hidden, int sequence, int tensor, int microBatch, Layout.Recompute recompute) {
    static Sizes of(TransformerSpec model, Layout layout) {
      return new Sizes(
          model.hidden(),
          model.sequence() / layout.context(),
          layout.tensor(),
          layout.microBatch(),
          layout.recompute());
    }
  }

  double of(TransformerSpec model, Layout layout) {
    return measured.isEmpty() ? others : measured.getOrDefault(Sizes.of(model, layout), others);
  }
}
