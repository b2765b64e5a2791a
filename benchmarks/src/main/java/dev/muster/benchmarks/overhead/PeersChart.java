package dev.muster.benchmarks.overhead;

import static dev.muster.benchmarks.harness.Figures.format;

import java.util.ArrayList;
import java.util.List;
import java.util.stream.DoubleStream;

/** Draws the cost of a calm step against the time to recover, with a panel for each workload. */
final class PeersChart {
  // Both have a contrast of about 4:1 to white and to black, so the chart needs no background.
  private static final String INK = "#737d8a";
  private static final String ACCENT = "#2f7de1";

  private static final int PANEL = 420;
  private static final int LEFT = 58;
  private static final int RIGHT = PANEL - 22;
  private static final int TOP = 36;
  private static final int BOTTOM = 280;
  private static final int HEIGHT = 335;
  private static final int LINE = 15;
  private static final double LETTER = 7.5;

  /** A range that includes 0 and ends at round ticks, drawn between two coordinates. */
  private record Axis(int first, int last, int tick, int from, int to) {
    static Axis covering(DoubleStream values, int from, int to) {
      var range = DoubleStream.concat(values, DoubleStream.of(0, 1)).summaryStatistics();
      int tick = 1;
      for (int i = 0; range.getMax() - range.getMin() > 6.0 * tick; i++) {
        tick = i % 3 == 1 ? tick * 5 / 2 : tick * 2;
      }
      return new Axis(
          tick * (int) Math.floor(range.getMin() / tick),
          tick * (int) Math.ceil(range.getMax() / tick),
          tick,
          from,
          to);
    }

    double at(double value) {
      return from + (to - from) * (Math.clamp(value, first, last) - first) / (last - first);
    }
  }

  /** The room of a label or a point. */
  private record Box(double left, double middle, double width) {
    boolean overlaps(Box other) {
      return Math.abs(middle - other.middle) < LINE - 2
          && left < other.left + other.width
          && other.left < left + width;
    }
  }

  private final StringBuilder svg = new StringBuilder();
  private final Axis cost;
  private final Axis time;

  private PeersChart(List<PeerResult> results) {
    cost =
        Axis.covering(
            results.stream()
                .map(PeerResult::step)
                .flatMapToDouble(step ->
                    Double.isFinite(step.margin())
                        ? DoubleStream.of(step.low(), step.high())
                        : DoubleStream.of(step.value()))
                .map(PeersChart::percent),
            LEFT,
            RIGHT);
    time =
        Axis.covering(
            results.stream().mapToDouble(result -> 1.1 * result.recoverySeconds()), BOTTOM, TOP);
  }

  static String svg(List<PeerResult> results) {
    var chart = new PeersChart(results);
    var workloads = results.stream().map(PeerResult::workload).distinct().toList();
    chart.add(
        "<svg xmlns='http://www.w3.org/2000/svg' width='%1$d' height='%2$d' viewBox='0 0 %1$d %2$d'"
            + " role='img' font-family='sans-serif' font-size='13' text-anchor='middle'"
            + " fill='%3$s'>",
        PANEL * workloads.size(), HEIGHT, INK);
    chart.add("<title>Cost of a calm step against time to recover</title>");
    for (var workload : workloads) {
      chart.add("<g transform='translate(%d)'>", PANEL * workloads.indexOf(workload));
      chart.frame(workload.isLoop() ? "DDP loop" : "Hugging Face Trainer");
      chart.points(results.stream().filter(result -> result.workload() == workload).toList());
      chart.add("</g>");
    }
    chart.add("</svg>");
    return chart.svg.toString();
  }

  private void frame(String title) {
    var grid = "<path d='M%.1f %.1f%s' stroke='" + INK + "' opacity='%.1f'/>";
    for (int tick = cost.first(); tick <= cost.last(); tick += cost.tick()) {
      add(grid, cost.at(tick), (double) TOP, "V" + BOTTOM, tick == 0 ? 0.8 : 0.2);
      add("<text x='%.1f' y='%d'>%d%%</text>", cost.at(tick), BOTTOM + 20, tick);
    }
    for (int tick = time.first(); tick <= time.last(); tick += time.tick()) {
      add(grid, (double) LEFT, time.at(tick), "H" + RIGHT, tick == 0 ? 0.8 : 0.2);
      add("<text x='%d' y='%.1f' text-anchor='end'>%d</text>", LEFT - 9, time.at(tick) + 4, tick);
    }
    int centre = (LEFT + RIGHT) / 2;
    add("<text x='%d' y='20' font-size='15' font-weight='bold'>%s</text>", centre, title);
    add(
        "<text x='%d' y='%d'>time added to a calm step, with 95%% interval</text>",
        centre, HEIGHT - 12);
    add(
        "<text transform='translate(18 %d) rotate(-90)'>kill to next new step, seconds</text>",
        (TOP + BOTTOM) / 2);
  }

  private void points(List<PeerResult> results) {
    var taken = new ArrayList<Box>();
    results.forEach(result -> taken.add(mark(result)));
    for (var result : results) {
      var step = result.step();
      double x = across(step.value());
      double y = time.at(result.recoverySeconds());
      var colour = result.contender() == Contender.MUSTER ? ACCENT : INK;
      if (Double.isFinite(step.margin())) {
        add(
            "<path d='M%.1f %.1fH%.1f' stroke='%s' stroke-width='2' opacity='0.5'/>",
            across(step.low()), y, across(step.high()), colour);
      }
      add("<circle cx='%.1f' cy='%.1f' r='5' fill='%s'/>", x, y, colour);
      var label =
          format(
              "%s %.1f s%s",
              result.contender().label,
              result.recoverySeconds(),
              result.hasEqualWeights() ? "" : ", other weights");
      var box = place(x, mark(result), LETTER * label.length(), taken);
      taken.add(box);
      connect(x, y, box);
      add(
          "<text x='%.1f' y='%.1f' font-weight='bold' fill='%s'>%s</text>",
          box.left() + box.width() / 2, box.middle() + 4, colour, label);
    }
  }

  /** Draws a dotted line to a label that found no room beside its point. */
  private void connect(double x, double y, Box label) {
    double distance = label.middle() - y;
    if (Math.abs(distance) > 1.5 * LINE) {
      add(
          "<path d='M%.1f %.1fV%.1f' stroke='%s' stroke-dasharray='2'/>",
          x, y, label.middle() - Math.copySign(LINE / 2.0, distance), INK);
    }
  }

  /** Returns the room of a point with its interval. */
  private Box mark(PeerResult result) {
    var step = result.step();
    double margin = Double.isFinite(step.margin()) ? step.margin() : 0;
    double left = across(step.value() - margin) - 5;
    return new Box(
        left, time.at(result.recoverySeconds()), across(step.value() + margin) + 5 - left);
  }

  /** Finds free room after a point's interval, or else the nearest above or below the point. */
  private static Box place(double x, Box mark, double width, List<Box> taken) {
    double y = mark.middle();
    var after = new Box(mark.left() + mark.width(), y, width);
    if (after.left() + width <= PANEL && taken.stream().noneMatch(after::overlaps)) {
      return after;
    }
    for (int distance = LINE; ; distance += LINE) {
      for (double left : new double[] {x - width / 2, x, x - width}) {
        for (double middle : new double[] {y - distance, y + distance}) {
          var box = new Box(Math.clamp(left, LEFT + 2, PANEL - width), middle, width);
          if (middle < BOTTOM - 5 && taken.stream().noneMatch(box::overlaps)) {
            return box;
          }
        }
      }
    }
  }

  private double across(double ratio) {
    return cost.at(percent(ratio));
  }

  private static double percent(double ratio) {
    return 100 * (ratio - 1);
  }

  private void add(String format, Object... values) {
    svg.append(format(format, values)).append('\n');
  }
}
