package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import dev.muster.protocol.Median;
import java.util.ArrayList;
import java.util.List;
import java.util.function.ToDoubleFunction;

/**
 * The ratio of two sums over paired samples, so that a rare, large cost counts in full.
 *
 * @param margin half of the 95 % interval; infinite for one pair
 * @param median the median of the per-pair ratios
 */
record Ratio(double value, double margin, double median) {
  /** The 97.5 % quantiles of Student's t for few degrees of freedom. */
  private static final double[] T = {12.706, 4.303, 3.182, 2.776, 2.571, 2.447, 2.365, 2.306};

  /** Estimates the variance from the residuals (the delta method). */
  static <P> Ratio of(List<P> pairs, ToDoubleFunction<P> above, ToDoubleFunction<P> below) {
    int count = pairs.size();
    double divisor = pairs.stream().mapToDouble(below).sum();
    double value = pairs.stream().mapToDouble(above).sum() / divisor;
    double squares = 0;
    var ratios = new ArrayList<Double>();
    for (var pair : pairs) {
      squares += Math.pow(above.applyAsDouble(pair) - value * below.applyAsDouble(pair), 2);
      ratios.add(above.applyAsDouble(pair) / below.applyAsDouble(pair));
    }
    double margin =
        count < 2
            ? Double.POSITIVE_INFINITY
            : quantile(count - 1) * Math.sqrt(squares * count / (count - 1)) / divisor;
    return new Ratio(value, margin, Median.of(ratios));
  }

  private static double quantile(int freedom) {
    return freedom <= T.length ? T[freedom - 1] : 1.96 + 2.372 / freedom + 3.1 / freedom / freedom;
  }

  double low() {
    return Math.max(0, value - margin);
  }

  double high() {
    return value + margin;
  }

  /** Decides only if the whole interval is on one side of the upper limit. */
  String verdict(double limit) {
    return high() <= limit ? "met" : low() > limit ? "missed" : "undecided";
  }

  @Override
  public String toString() {
    return Double.isFinite(margin) && margin > 0
        ? format("%.3f [%.3f, %.3f]", value, low(), high())
        : format("%.3f", value);
  }
}
