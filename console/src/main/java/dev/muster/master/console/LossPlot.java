package dev.muster.master.console;

import dev.muster.master.console.RunView.Point;
import dev.muster.master.page.Html;
import dev.muster.master.page.Words;
import java.util.List;
import java.util.Locale;

/** Training loss by step, as a line. */
final class LossPlot {
  private static final double TOP = 8;
  private static final double HEIGHT = 150;

  private LossPlot() {}

  /**
   * Returns the plot as SVG markup.
   *
   * @param points at least two
   */
  static String svg(List<Point> points) {
    double low = points.stream().mapToDouble(Point::loss).min().orElseThrow();
    double high = points.stream().mapToDouble(Point::loss).max().orElseThrow();
    double range = high > low ? high - low : 1;
    long first = points.getFirst().step();
    double steps = Math.max(1, points.getLast().step() - first);
    var page = new Html();
    page.add(
        "<div class=\"plot\"><svg height=\"{}\" role=\"img\" aria-label=\"Loss by step\">",
        TOP + HEIGHT + 24);
    for (int i = 0; i <= 2; i++) {
      double y = TOP + HEIGHT * i / 2;
      page.add("<line class=\"grid\" x2=\"100%\" y1=\"{}\" y2=\"{}\"/>", y, y);
      page.add(
          "<text class=\"tick\" x=\"-8\" y=\"{}\" text-anchor=\"end\">{}</text>",
          y + 4,
          String.format(Locale.ROOT, "%.3g", high - range * i / 2));
    }
    var line = new StringBuilder();
    for (var point : points) {
      line.append(Html.px(1000 * (point.step() - first) / steps))
          .append(',')
          .append(Html.px(HEIGHT * (high - point.loss()) / range))
          .append(' ');
    }
    page.add(
        "<svg y=\"{}\" height=\"{}\" viewBox=\"0 0 1000 {}\" preserveAspectRatio=\"none\">"
            + "<polyline class=\"curve\" points=\"{}\"/></svg>",
        TOP,
        HEIGHT,
        HEIGHT,
        line.toString().strip());
    page.add("<text class=\"tick\" y=\"{}\">step {}</text>", TOP + HEIGHT + 17, Words.count(first));
    page.add(
        "<text class=\"tick\" x=\"100%\" y=\"{}\" text-anchor=\"end\">{}</text>",
        TOP + HEIGHT + 17, Words.count(points.getLast().step()));
    return page.raw("</svg></div>").toString();
  }
}
