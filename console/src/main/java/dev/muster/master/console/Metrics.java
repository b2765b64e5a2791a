package dev.muster.master.console;

import io.prometheus.metrics.expositionformats.PrometheusTextFormatWriter;
import io.prometheus.metrics.model.snapshots.CounterSnapshot;
import io.prometheus.metrics.model.snapshots.CounterSnapshot.CounterDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot;
import io.prometheus.metrics.model.snapshots.GaugeSnapshot.GaugeDataPointSnapshot;
import io.prometheus.metrics.model.snapshots.Labels;
import io.prometheus.metrics.model.snapshots.MetricSnapshot;
import io.prometheus.metrics.model.snapshots.MetricSnapshots;
import java.util.HashMap;

/** A run in the text format of Prometheus, 0.0.4. Pure. */
final class Metrics {
  static final String CONTENT_TYPE = PrometheusTextFormatWriter.CONTENT_TYPE;

  private Metrics() {}

  /** Returns all metrics as text; empty before there is a job. */
  static String text(RunView view) {
    if (view.job() == null) {
      return "";
    }
    var snapshots = Metric.ALL.stream().map(metric -> snapshot(metric, view)).toList();
    return PrometheusTextFormatWriter.create().toDebugString(new MetricSnapshots(snapshots));
  }

  private static MetricSnapshot snapshot(Metric metric, RunView view) {
    var run = Labels.of("run", view.run());
    var known = new HashMap<Labels, Double>();
    metric
        .values()
        .apply(view)
        .forEach((value, figure) ->
            known.put(metric.label().isEmpty() ? run : run.add(metric.label(), value), figure));
    known.values().removeIf(figure -> !Double.isFinite(figure));
    if (metric.type().equals("counter")) {
      var counter = CounterSnapshot.builder().name(metric.name()).help(metric.help());
      known.forEach((labels, figure) ->
          counter.dataPoint(new CounterDataPointSnapshot(figure, labels, null, 0)));
      return counter.build();
    }
    var gauge = GaugeSnapshot.builder().name(metric.name()).help(metric.help());
    known.forEach(
        (labels, figure) -> gauge.dataPoint(new GaugeDataPointSnapshot(figure, labels, null)));
    return gauge.build();
  }
}
