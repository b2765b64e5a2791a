package dev.muster.cli.plan;

import dev.muster.planner.Efficiency;
import dev.muster.planner.FailureForecast;
import dev.muster.planner.MeasuredSteps;
import dev.muster.planner.Memory;
import dev.muster.planner.Plan;
import dev.muster.planner.StepTime;
import dev.muster.planner.StepTime.Part;
import java.util.ArrayList;
import java.util.Arrays;
import java.util.Comparator;
import java.util.List;
import java.util.Locale;
import java.util.Map;
import java.util.stream.Collectors;

/** What {@code muster plan} shows. */
public final class PlanTable {
  private static final double GIB = 1L << 30;
  private static final String ROW = "%8s  %12s  %5s  %4s  %-33s %s";

  private PlanTable() {}

  /**
   * Layouts, the fastest first, and what else to expect.
   *
   * @param stages what those of the first layout hold
   * @param failuresPerGpuDay the cluster's failure rate
   */
  public static List<String> lines(Plan plan, List<Memory> stages, double failuresPerGpuDay) {
    boolean text = plan.tokens() > 0;
    var cluster = plan.cluster();
    var lines = new ArrayList<String>();
    lines.add(
        say(
            "%s, %s parameters, on %d %s%s: %d %s a step",
            plan.name(),
            parameters(plan.parameters()),
            cluster.gpus(),
            cluster.kind().processor() ? "× " : "",
            cluster.kind().gpu(),
            plan.batch(),
            text ? "sequences of " + plan.tokens() + " tokens" : "samples"));
    lines.add("");
    var rate = (text ? "tokens/s" : "samples/s") + (cluster.kind().processor() ? "" : "/GPU");
    lines.add(say(ROW, "step s", rate, "MFU %", "GiB", "largest overheads", "layout"));
    for (var choice : plan.best()) {
      double units = (double) plan.batch() * Math.max(1, plan.tokens()) / choice.time().total();
      double used = 100 * plan.used(choice);
      double gib = choice.memory().total() / GIB;
      lines.add(
          say(
              ROW,
              say(choice.time().total() < 100 ? "%.3g" : "%.0f", choice.time().total()),
              say("%.0f", cluster.kind().processor() ? units : units / cluster.gpus()),
              Double.isNaN(used) ? "-" : say("%.1f", used),
              say(gib < 10 ? "%.1f" : "%.0f", gib),
              limit(choice.time()),
              choice.layout()));
    }
    lines.add("");
    lines.add("A step of the first layout: " + parts(plan.best().getFirst().time()) + ".");
    lines.add(memory(plan.best().getFirst().memory(), stages));
    lines.add(
        "MFU counts the forward and backward pass with all attention scores, but no"
            + " recomputation.");
    if (!cluster.kind().processor()) {
      lines.add(losses(plan, failuresPerGpuDay));
    }
    return lines;
  }

  private static String parts(StepTime time) {
    return time.seconds().entrySet().stream()
        .filter(part -> part.getValue() >= 0.0005 * time.total())
        .sorted(Map.Entry.<Part, Double>comparingByValue().reversed())
        .map(part -> say("%s %.1f %%", part.getKey(), 100 * part.getValue() / time.total()))
        .collect(Collectors.joining(", "));
  }

  private static String memory(Memory most, List<Memory> stages) {
    var each =
        stages.stream()
            .map(stage -> say("%.1f", stage.total() / GIB))
            .collect(Collectors.joining(" "));
    return say(
        "Peak GiB per rank: states %.1f, activations %.1f, logits %.1f, runtime %.1f%s%s.",
        most.states() / GIB,
        most.activations() / GIB,
        most.output() / GIB,
        most.others() / GIB,
        most.host() > 0 ? say("; per host: %.0f", most.host() / GIB) : "",
        stages.size() > 1 ? "; by stage: " + each : "");
  }

  /** How far plans are from timed steps; what is learnt from some is judged by the others. */
  public static List<String> trial(MeasuredSteps timed, Efficiency known) {
    var lines = new ArrayList<>(List.of(judged("as planned", timed, known)));
    if (timed.steps().size() > 1) {
      lines.add(
          judged(
              "calibrated on every second step, the others",
              timed.half(0),
              timed.half(1).teach(known)));
    }
    return lines;
  }

  private static String judged(String how, MeasuredSteps timed, Efficiency of) {
    var errors = Arrays.stream(timed.errors(of)).summaryStatistics();
    var slower = Arrays.stream(timed.regrets(of)).summaryStatistics();
    var off =
        say(
            "%s: %d steps are %.1f %% off on average, %.1f %% at most",
            how, errors.getCount(), 100 * errors.getAverage(), 100 * errors.getMax());
    return slower.getCount() == 0
        ? off
        : off
            + say(
                "; %d first choices are %.1f %% slower than the best on average, %.1f %% at"
                    + " most",
                slower.getCount(), 100 * slower.getAverage(), 100 * slower.getMax());
  }

  /** Describes what GPU failures cost the fastest layout. */
  private static String losses(Plan plan, double perGpuDay) {
    var outlook = FailureForecast.of(plan.cluster().kind(), plan.best().getFirst(), perGpuDay);
    return say(
        "A cluster of this size loses a GPU every %s. The first layout recovers in"
            + " %s, saves every %s and trains %s %% of the time; %s",
        span(outlook.apartSeconds()),
        span(outlook.backSeconds()),
        span(outlook.savedSeconds()),
        outlook.trains() > 0.9995 ? "over 99.9" : say("%.1f", 100 * outlook.trains()),
        switch (outlook.spares()) {
          case 0 -> "a spare node would not pay off.";
          case 1 -> "1 spare node pays off.";
          default -> outlook.spares() + " spare nodes pay off.";
        });
  }

  private static String span(double seconds) {
    double hours = seconds / 3600;
    if (hours < 2) {
      return seconds < 120
          ? say(seconds < 10 ? "%.2g s" : "%.0f s", seconds)
          : say("%.0f min", seconds / 60);
    }
    return hours < 48 ? say("%.1f h", hours) : say("%.0f days", hours / 24);
  }

  static String parameters(double number) {
    if (number < 1e6) {
      return say("%,.0f", number);
    }
    if (number < 1e8) {
      return say("%.3g million", number / 1e6);
    }
    return number < 1e12 ? say("%.3g billion", number / 1e9) : say("%.3g trillion", number / 1e12);
  }

  private static String say(String format, Object... values) {
    return String.format(Locale.ROOT, format, values);
  }

  private static String limit(StepTime time) {
    return time.seconds().entrySet().stream()
        .filter(part -> part.getKey() != Part.COMPUTING)
        .max(Comparator.comparingDouble(Map.Entry::getValue))
        .map(part -> say("%s %.0f %%", part.getKey(), 100 * part.getValue() / time.total()))
        .orElse("");
  }
}
