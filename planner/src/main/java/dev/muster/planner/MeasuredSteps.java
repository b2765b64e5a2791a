package dev.muster.planner;

import dev.muster.planner.LayerFactors.Sizes;
import dev.muster.protocol.Median;
import java.util.Comparator;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.stream.Collectors;
import java.util.stream.IntStream;

/** Steps timed on one kind of cluster, used to calibrate the planner and to measure its error. */
public record MeasuredSteps(List<Step> steps, ClusterSpec cluster, ProgramTraits software) {
  private static final double FACTOR_MIN =
      0.05; // where a step took less than all but its layers should

  /** The measured time of one step of a model in a layout. */
  public record Step(TransformerSpec model, Layout layout, int batch, double seconds) {}

  /** Every second one, from this index on. */
  public MeasuredSteps half(int first) {
    return new MeasuredSteps(
        IntStream.iterate(first, i -> i < steps.size(), i -> i + 2).mapToObj(steps::get).toList(),
        cluster,
        software);
  }

  /** With a factor for each size of layers among them; other sizes get the median of these. */
  public Efficiency teach(Efficiency known) {
    var factors = new HashMap<Sizes, Double>();
    steps.stream()
        .collect(Collectors.groupingBy(step -> Sizes.of(step.model(), step.layout())))
        .forEach((sizes, same) -> factors.put(sizes, factor(same, known)));
    double median = factors.isEmpty() ? 1.0 : Median.upper(factors.values());
    return known.with(new LayerFactors(Map.copyOf(factors), median));
  }

  /** Least squares of relative errors: a step's time is all but linear in that of a layer. */
  private double factor(List<Step> same, Efficiency known) {
    double products = 0;
    double squares = 0;
    for (var step : same) {
      double plain = predicted(step, known.with(LayerFactors.NONE)) / step.seconds();
      double slope =
          predicted(step, known.with(new LayerFactors(Map.of(), 2))) / step.seconds() - plain;
      products += slope * (1 - plain);
      squares += slope * slope;
    }
    return Math.max(FACTOR_MIN, 1 + products / squares);
  }

  private double predicted(Step step, Efficiency of) {
    return StepTime.of(step.model(), cluster, step.layout(), step.batch(), software, of).total();
  }

  /** By which share of its time the prediction of each is off. */
  public double[] errors(Efficiency of) {
    return steps.stream()
        .mapToDouble(step -> Math.abs(predicted(step, of) / step.seconds() - 1))
        .toArray();
  }

  /**
   * By which share the layout that is predicted to be fastest was slower than the fastest, for each
   * model, batch and number of GPUs with several layouts.
   */
  public double[] regrets(Efficiency of) {
    return steps.stream()
        .collect(
            Collectors.groupingBy(
                step -> List.of(step.model(), step.batch(), step.layout().gpus())))
        .values()
        .stream()
        .filter(layouts -> layouts.size() > 1)
        .mapToDouble(layouts -> regret(layouts, of))
        .sorted()
        .toArray();
  }

  private double regret(List<Step> layouts, Efficiency of) {
    var chosen =
        layouts.stream().min(Comparator.comparingDouble(step -> predicted(step, of))).orElseThrow();
    return chosen.seconds() / layouts.stream().mapToDouble(Step::seconds).min().orElseThrow() - 1;
  }
}
