package dev.muster.master.report;

import dev.muster.protocol.RunId;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import io.opentelemetry.api.trace.Tracer;
import io.opentelemetry.context.Context;
import io.opentelemetry.exporter.otlp.http.trace.OtlpHttpSpanExporter;
import io.opentelemetry.sdk.resources.Resource;
import io.opentelemetry.sdk.trace.SdkTracerProvider;
import io.opentelemetry.sdk.trace.export.BatchSpanProcessor;
import java.util.List;
import java.util.concurrent.TimeUnit;

/**
 * Sends each recovery to a collector as a trace, with a span for each phase, by OTLP over HTTP. If
 * the collector is down or refuses, traces are lost and the run is not affected.
 */
public final class TracesOutlet implements RunReport.Outlet {
  /** Fields of the event, in the order in which they follow each other. */
  private static final List<String> PHASES =
      List.of("detectMs", "decideMs", "revokeMs", "regroupMs", "stateMs", "firstStepMs");

  private final SdkTracerProvider traces;
  private final Tracer tracer;

  /**
   * Creates an outlet for the traces of one run.
   *
   * @param collector web address without the path
   */
  public TracesOutlet(String collector, RunId run) {
    var endpoint = collector.replaceFirst("/+$", "") + "/v1/traces";
    var exporter = OtlpHttpSpanExporter.builder().setEndpoint(endpoint).build();
    var source = Resource.builder().put("service.name", "muster").put("muster.run", run.name());
    traces =
        SdkTracerProvider.builder()
            .setResource(source.build())
            .addSpanProcessor(BatchSpanProcessor.builder(exporter).build())
            .build();
    tracer = traces.get("dev.muster");
  }

  @Override
  public void event(Event event) {
    if (event.topic().equals("recovery.done")) {
      trace(event);
      traces.forceFlush();
    }
  }

  private void trace(Event event) {
    var fields = event.fields();
    long endNs = event.atEpochMillis() * 1_000_000;
    long atNs = endNs - ns(fields.get("totalMs"));
    var recovery =
        tracer
            .spanBuilder("recovery")
            .setAttribute("muster.cause", event.text())
            .setAttribute("muster.kind", String.valueOf(fields.get("kind")))
            .setAttribute("muster.generation", String.valueOf(fields.get("generation")))
            .setAttribute("muster.worker", String.valueOf(fields.getOrDefault("worker", "")))
            .setStartTimestamp(atNs, TimeUnit.NANOSECONDS)
            .startSpan();
    recovery.end(endNs, TimeUnit.NANOSECONDS);
    for (var phase : PHASES) {
      long untilNs = Math.min(endNs, atNs + ns(fields.get(phase)));
      tracer
          .spanBuilder(phase.substring(0, phase.length() - "Ms".length()))
          .setParent(Context.root().with(recovery))
          .setStartTimestamp(atNs, TimeUnit.NANOSECONDS)
          .startSpan()
          .end(untilNs, TimeUnit.NANOSECONDS);
      atNs = untilNs;
    }
  }

  private static long ns(Object milliseconds) {
    return milliseconds instanceof Number number && Double.isFinite(number.doubleValue())
        ? (long) (number.doubleValue() * 1e6)
        : 0;
  }

  @Override
  public void progress(Progress progress) {
    // The metrics cover progress.
  }

  @Override
  public void result(Result result) {
    // The metrics cover the result.
  }

  /** Traces that are being sent may still arrive. */
  @Override
  public void close() {
    traces.shutdown();
  }
}
