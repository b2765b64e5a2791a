package dev.muster.master.report;

import dev.muster.protocol.RunId;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunJson;
import java.io.IOException;
import java.net.URI;
import java.net.http.HttpClient;
import java.net.http.HttpRequest;
import java.net.http.HttpResponse.BodyHandlers;
import java.nio.charset.StandardCharsets;
import java.security.MessageDigest;
import java.security.NoSuchAlgorithmException;
import java.time.Duration;
import java.util.ArrayList;
import java.util.HexFormat;
import java.util.List;
import java.util.Map;
import org.slf4j.Logger;
import org.slf4j.LoggerFactory;

/**
 * Tells a collector of each recovery as a trace, with a span for each of its phases: OTLP over HTTP
 * in JSON. A collector that is away or refuses loses traces, and the run nothing.
 *
 * <p>Source: OpenTelemetry protocol 1.x, {@code /v1/traces}.
 */
public final class TracesOutlet implements RunReport.Outlet {
  private static final Logger LOG = LoggerFactory.getLogger(TracesOutlet.class);
  private static final Duration PATIENCE = Duration.ofSeconds(10);
  private static final int TRACE_BYTES = 16;
  private static final int SPAN_BYTES = 8;
  private static final int KIND_INTERNAL = 1;

  /** Fields of the event, in the order in which they follow each other. */
  private static final List<String> PHASES =
      List.of("detectMs", "decideMs", "revokeMs", "regroupMs", "stateMs", "firstStepMs");

  private final URI collector;
  private final RunId run;
  private final HttpClient http = HttpClient.newBuilder().connectTimeout(PATIENCE).build();
  private boolean refused; // told once in a row

  /**
   * Creates an outlet for the traces of one run.
   *
   * @param collector web address without the path
   */
  public TracesOutlet(String collector, RunId run) {
    this.collector = URI.create(collector.replaceFirst("/+$", "") + "/v1/traces");
    this.run = run;
  }

  @Override
  public void event(Event event) throws IOException {
    if (event.topic().equals("recovery.done")) {
      send(RunJson.bytes(trace(event)));
    }
  }

  private void send(byte[] body) {
    var request =
        HttpRequest.newBuilder(collector)
            .timeout(PATIENCE)
            .header("Content-Type", "application/json")
            .POST(HttpRequest.BodyPublishers.ofByteArray(body))
            .build();
    http.sendAsync(request, BodyHandlers.discarding())
        .whenComplete((answer, failure) ->
            sent(failure == null ? "status " + answer.statusCode() : failure.toString()));
  }

  private synchronized void sent(String answer) {
    boolean taken = answer.equals("status 200");
    if (!taken && !refused) {
      LOG.warn("a trace was dropped: collector={} answer={}", collector.getHost(), answer);
    }
    refused = !taken;
  }

  /** The same event gives the same trace, whichever master tells it. */
  Map<String, Object> trace(Event event) {
    var fields = event.fields();
    long endNs = event.atEpochMillis() * 1_000_000;
    long startNs = endNs - ns(fields.get("totalMs"));
    var name = run + " " + fields.get("generation");
    var trace = id(name, TRACE_BYTES);
    var root = id(name + " recovery", SPAN_BYTES);
    var spans = new ArrayList<Map<String, Object>>();
    spans.add(
        span(
            trace,
            root,
            "",
            "recovery",
            startNs,
            endNs,
            List.of(
                text("muster.cause", event.text()),
                text("muster.kind", String.valueOf(fields.get("kind"))),
                text("muster.generation", String.valueOf(fields.get("generation"))),
                text("muster.worker", String.valueOf(fields.getOrDefault("worker", ""))))));
    long atNs = startNs;
    for (var phase : PHASES) {
      long untilNs = Math.min(endNs, atNs + ns(fields.get(phase)));
      var own = phase.substring(0, phase.length() - "Ms".length());
      spans.add(span(trace, id(name + own, SPAN_BYTES), root, own, atNs, untilNs, List.of()));
      atNs = untilNs;
    }
    return Map.of(
        "resourceSpans",
        List.of(
            Map.of(
                "resource",
                Map.of(
                    "attributes",
                    List.of(text("service.name", "muster"), text("muster.run", run.name()))),
                "scopeSpans",
                List.of(Map.of("scope", Map.of("name", "dev.muster"), "spans", spans)))));
  }

  private static Map<String, Object> span(
      String trace,
      String own,
      String parent,
      String name,
      long startNs,
      long endNs,
      List<Map<String, Object>> attributes) {
    return Map.of(
        "traceId",
        trace,
        "spanId",
        own,
        "parentSpanId",
        parent,
        "name",
        name,
        "kind",
        KIND_INTERNAL,
        "startTimeUnixNano",
        Long.toString(startNs),
        "endTimeUnixNano",
        Long.toString(endNs),
        "attributes",
        attributes);
  }

  private static Map<String, Object> text(String key, String value) {
    return Map.of("key", key, "value", Map.of("stringValue", value));
  }

  private static long ns(Object milliseconds) {
    return milliseconds instanceof Number number && Double.isFinite(number.doubleValue())
        ? (long) (number.doubleValue() * 1e6)
        : 0;
  }

  private static String id(String name, int bytes) {
    try {
      var hash = MessageDigest.getInstance("SHA-256").digest(name.getBytes(StandardCharsets.UTF_8));
      return HexFormat.of().formatHex(hash, 0, bytes);
    } catch (NoSuchAlgorithmException e) {
      throw new IllegalStateException("every JDK has SHA-256", e);
    }
  }

  @Override
  public void progress(Progress progress) {
    // metrics tell it
  }

  @Override
  public void result(Result result) {
    // likewise
  }

  /** What is on its way may still arrive. */
  @Override
  public void close() {
    http.shutdown();
  }
}
