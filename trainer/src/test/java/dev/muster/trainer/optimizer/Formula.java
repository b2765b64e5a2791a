package dev.muster.trainer.optimizer;

import java.util.Arrays;
import java.util.List;

/**
 * What the papers say that an optimizer does, worked out element by element in float64.
 *
 * @param rate the learning rate, the same at each step
 * @param slots the slots of the parameters
 */
record Formula(AdamW.Config config, double rate, List<Layout.Slot> slots) {
  private static final double[] CURVES = {1, 0.2, 3, 0.5, 0.01};

  /** Returns the gradient of a bowl that is steeper further out, and whose minimum moves. */
  static double gradient(double value, int slot, int place, long step) {
    double from = value - 0.3 * Math.sin(0.7 * step + place + 2 * slot);
    return CURVES[place % CURVES.length] * (from + from * from * from);
  }

  private double[][] zeros() {
    return slots.stream().map(slot -> new double[slot.count()]).toArray(double[][]::new);
  }

  private double[][] gradients(double[][] values, long step) {
    var gradients = zeros();
    for (int slot = 0; slot < values.length; slot++) {
      for (int i = 0; i < values[slot].length; i++) {
        gradients[slot][i] = gradient(values[slot][i], slot, i, step);
      }
    }
    return gradients;
  }

  private static double norm(double[][] gradients) {
    return Math.sqrt(
        Arrays.stream(gradients).flatMapToDouble(Arrays::stream).map(g -> g * g).sum());
  }

  private double[][] clipped(double[][] gradients) {
    double factor = Math.min(1, config.clip() / norm(gradients));
    return Arrays.stream(gradients)
        .map(slot -> Arrays.stream(slot).map(g -> g * factor).toArray())
        .toArray(double[][]::new);
  }

  /** Changes the values as so many steps do. */
  void train(double[][] values, int steps) {
    var first = zeros();
    var second = zeros();
    for (int step = 1; step <= steps; step++) {
      var gradients = gradients(values, step);
      var here = clipped(gradients);
      var there = config.sharpness() == null ? here : clipped(away(values, gradients, step));
      double weight = config.sharpness() == null ? 0 : config.sharpness().weight();
      for (int slot = 0; slot < values.length; slot++) {
        update(slots.get(slot), values[slot], first[slot], second[slot], here[slot], step);
        for (int i = 0; i < values[slot].length; i++) {
          values[slot][i] -= rate * weight / (1 - weight) * (there[slot][i] - here[slot][i]);
        }
      }
    }
  }

  private double[][] away(double[][] values, double[][] gradients, long step) {
    var places = zeros();
    for (int slot = 0; slot < values.length; slot++) {
      for (int i = 0; i < values[slot].length; i++) {
        double way = config.sharpness().distance() * gradients[slot][i] / norm(gradients);
        places[slot][i] = values[slot][i] + way;
      }
    }
    return gradients(places, step);
  }

  private void update(Layout.Slot slot, double[] w, double[] m, double[] v, double[] g, int step) {
    double decay = slot.decayed() ? rate * config.weightDecay() : 0;
    boolean proximal = config.rule() == UpdateRule.ADAML;
    var divisors = new double[w.length];
    for (int i = 0; i < w.length; i++) {
      double former = step == 1 ? 0 : m[i] / (1 - Math.pow(config.beta1(), step - 1));
      m[i] = config.beta1() * m[i] + (1 - config.beta1()) * g[i];
      double mean = m[i] / (1 - Math.pow(config.beta1(), step));
      double measured = config.rule() == UpdateRule.AGD ? mean - former : g[i];
      v[i] = config.beta2() * v[i] + (1 - config.beta2()) * measured * measured;
      double root = Math.sqrt(v[i] / (1 - Math.pow(config.beta2(), step)));
      divisors[i] =
          config.rule() == UpdateRule.AGD
              ? Math.max(root, config.epsilon())
              : root + config.epsilon();
      w[i] = (proximal ? 1 : 1 - decay) * w[i] - rate * mean / divisors[i];
    }
    if (proximal) {
      penalize(w, divisors, slot);
      Arrays.setAll(w, i -> w[i] / (1 + decay));
    }
  }

  /** The proximal step on the sum of both penalties. */
  private void penalize(double[] w, double[] divisors, Layout.Slot slot) {
    for (int i = 0; i < w.length; i++) {
      double bound = rate * config.penalties().single() / Math.sqrt(divisors[i]);
      w[i] = Math.signum(w[i]) * Math.max(0, Math.abs(w[i]) - bound);
    }
    int row = (int) slot.shape()[slot.shape().length - 1];
    for (int from = 0; slot.decayed() && from < w.length; from += row) {
      double mean = 0;
      for (int i = from; i < from + row; i++) {
        mean += w[i] * w[i] * divisors[i] / (rate * rate) / row;
      }
      double share = mean == 0 ? 0 : Math.max(0, 1 - config.penalties().rows() / Math.sqrt(mean));
      for (int i = from; i < from + row; i++) {
        w[i] *= share;
      }
    }
  }
}
