package dev.muster.master.console;

import java.util.stream.Collectors;

/** A run in the text format of Prometheus, 0.0.4. Pure. */
final class Metrics {
  static final String CONTENT_TYPE = "text/plain; version=0.0.4; charset=utf-8";

  private Metrics() {}

  /** Returns all metrics as text; empty before there is a job. */
  static String text(RunView view) {
    return view.job() == null
        ? ""
        : Metric.ALL.stream().map(metric -> metric.text(view)).collect(Collectors.joining());
  }
}
