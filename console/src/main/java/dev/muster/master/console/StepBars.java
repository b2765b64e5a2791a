package dev.muster.master.console;

import dev.muster.master.console.RunView.RankTime;
import dev.muster.master.page.Html;
import java.util.HashMap;
import java.util.LinkedHashMap;
import java.util.List;
import java.util.Map;

/** For each rank a bar that shows what a step goes on, all in one measure. */
final class StepBars {
  /** In the order in which they are drawn, and the class whose colour they have. */
  private static final Map<String, String> COLOURS = new LinkedHashMap<>();

  static {
    COLOURS.put("data", "detect");
    COLOURS.put("forward", "productive");
    COLOURS.put("backward", "productive");
    COLOURS.put("compute", "productive");
    COLOURS.put("update", "restore");
    COLOURS.put("save", "checkpoint");
    COLOURS.put("wait", "spare");
  }

  private final Map<Integer, Map<String, Double>> ranks = new HashMap<>();
  private double longestMs;

  StepBars(List<RankTime> times) {
    for (var time : times) {
      ranks.put(time.rank(), time.stepMs());
      longestMs = Math.max(longestMs, sum(time.stepMs()));
    }
  }

  private static double sum(Map<String, Double> stepMs) {
    return stepMs.values().stream().mapToDouble(ms -> ms).sum();
  }

  /** Returns the bar of a rank's step time; empty if the rank reports none. */
  String svg(int rank) {
    var stepMs = ranks.get(rank);
    if (stepMs == null || longestMs <= 0) {
      return "";
    }
    var page = new Html();
    page.raw("<svg class=\"bar\" viewBox=\"0 0 200 8\" preserveAspectRatio=\"none\" role=\"img\">");
    page.add("<title>{}</title>", text(stepMs));
    double x = 0;
    for (var activity : COLOURS.entrySet()) {
      double width = 200 * stepMs.getOrDefault(activity.getKey(), 0.0) / longestMs;
      if (width >= 0.1) {
        page.add(
            "<rect class=\"c-{}\" x=\"{}\" width=\"{}\" height=\"8\"/>",
            activity.getValue(),
            x,
            width);
      }
      x += width;
    }
    return page.raw("</svg>").toString();
  }

  private static String text(Map<String, Double> stepMs) {
    var words = new StringBuilder("a step takes ").append(Html.px(sum(stepMs)));
    COLOURS
        .keySet()
        .forEach(activity -> {
          if (stepMs.containsKey(activity)) {
            words.append(", ").append(activity).append(' ');
            words.append(Html.px(stepMs.get(activity)));
          }
        });
    return words.append(" ms").toString();
  }
}
