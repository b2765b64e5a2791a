package dev.muster.master.report;

import static org.assertj.core.api.Assertions.assertThat;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import com.sun.net.httpserver.HttpServer;
import dev.muster.protocol.RunId;
import dev.muster.protocol.run.Event;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import java.util.stream.StreamSupport;
import org.junit.jupiter.api.Test;

class TracesOutletTest {
  private static final long AT_MILLIS = 1_790_000_000_000L;

  /** A collector of our own, on this machine. */
  @Test
  void givenACollector_whenTrainingGoesOn_thenItGetsATraceWhosePhasesFollowEachOther()
      throws Exception {
    var got = new LinkedBlockingQueue<JsonNode>();
    var collector =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    collector.createContext(
        "/v1/traces",
        exchange -> {
          got.add(new ObjectMapper().readTree(exchange.getRequestBody().readAllBytes()));
          exchange.sendResponseHeaders(200, -1);
          exchange.close();
        });
    collector.start();
    var address = "http://127.0.0.1:" + collector.getAddress().getPort();
    var outlet = new TracesOutlet(address, new RunId("r1"));
    try {
      outlet.event(new Event(AT_MILLIS, "job.detail", "training", Map.of()));
      outlet.event(recovery());
      var sent = got.poll(60, TimeUnit.SECONDS).at("/resourceSpans/0");
      assertThat(sent.at("/resource/attributes/0/value/stringValue").asText()).isEqualTo("muster");
      var spans =
          StreamSupport.stream(sent.at("/scopeSpans/0/spans").spliterator(), false).toList();
      assertThat(spans)
          .extracting(span -> span.get("name").asText())
          .containsExactly(
              "recovery", "detect", "decide", "revoke", "regroup", "state", "firstStep");
      assertThat(spans)
          .extracting(span -> span.get("traceId").asText())
          .containsOnly(spans.getFirst().get("traceId").asText());
      assertThat(spans.getFirst().get("traceId").asText()).matches("[0-9a-f]{32}");
      assertThat(spans.getFirst().get("endTimeUnixNano").asLong()).isEqualTo(AT_MILLIS * 1_000_000);
      long atNs = spans.getFirst().get("startTimeUnixNano").asLong();
      for (var phase : spans.subList(1, spans.size())) {
        assertThat(phase.get("parentSpanId")).isEqualTo(spans.getFirst().get("spanId"));
        assertThat(phase.get("startTimeUnixNano").asLong()).isEqualTo(atNs);
        atNs = phase.get("endTimeUnixNano").asLong();
      }
      assertThat(atNs).isEqualTo(AT_MILLIS * 1_000_000);
      assertThat(got).as("nothing else is a recovery").isEmpty();
    } finally {
      outlet.close();
      collector.stop(0);
    }
  }

  private static Event recovery() {
    return new Event(
        AT_MILLIS,
        "recovery.done",
        "recovered in 21 ms",
        Map.of(
            "generation", 2,
            "kind", "SPARE",
            "totalMs", 21.0,
            "detectMs", 1.0,
            "decideMs", 2.0,
            "revokeMs", 3.0,
            "regroupMs", 4.0,
            "stateMs", 5.0,
            "firstStepMs", 6.0));
  }
}
