package dev.muster.trainer;

import dev.muster.trainer.optimizer.SharpnessAware;
import dev.muster.trainer.text.Windows;
import java.util.List;

/**
 * The same model at the worst place nearby.
 *
 * @param model over the parameters there
 */
record PerturbedModel(SharpnessAware optimizer, Model model) {
  /**
   * The second pass of a step.
   *
   * @param used samples of the first
   */
  void look(Windows windows, List<long[]> used, double scale) {
    var gradients = Gradients.of(optimizer.away());
    used.forEach(samples -> model.gradients(gradients, windows, samples, scale));
    optimizer.reduce(0);
  }
}
