package dev.muster.master.report;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import dev.muster.protocol.RunId;
import dev.muster.protocol.run.Event;
import io.opentelemetry.proto.collector.trace.v1.ExportTraceServiceRequest;
import io.opentelemetry.proto.trace.v1.Span;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.Map;
import java.util.concurrent.LinkedBlockingQueue;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;

class TracesOutletTest {
  private static final long AT_MILLIS = 1_790_000_000_000L;

  /** The test runs its own collector on this machine. */
  @Test
  void givenACollector_whenTrainingGoesOn_thenItGetsATraceWhosePhasesFollowEachOther()
      throws Exception {
    var got = new LinkedBlockingQueue<ExportTraceServiceRequest>();
    var collector =
        HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    collector.createContext(
        "/v1/traces",
        exchange -> {
          got.add(ExportTraceServiceRequest.parseFrom(exchange.getRequestBody().readAllBytes()));
          exchange.sendResponseHeaders(200, -1);
          exchange.close();
        });
    collector.start();
    var address = "http://127.0.0.1:" + collector.getAddress().getPort();
    var outlet = new TracesOutlet(address, new RunId("r1"));
    try {
      outlet.event(new Event(AT_MILLIS, "job.detail", "training", Map.of()));
      outlet.event(recovery());
      var sent = got.poll(60, TimeUnit.SECONDS).getResourceSpans(0);
      assertThat(sent.getResource().getAttributesList())
          .extracting(each -> each.getKey() + "=" + each.getValue().getStringValue())
          .contains("service.name=muster", "muster.run=r1");
      var spans = sent.getScopeSpans(0).getSpansList();
      assertThat(spans)
          .extracting(Span::getName)
          .containsExactly(
              "recovery", "detect", "decide", "revoke", "regroup", "state", "firstStep");
      assertThat(spans).extracting(Span::getTraceId).containsOnly(spans.getFirst().getTraceId());
      assertThat(spans.getFirst().getEndTimeUnixNano()).isEqualTo(AT_MILLIS * 1_000_000);
      long atNs = spans.getFirst().getStartTimeUnixNano();
      for (var phase : spans.subList(1, spans.size())) {
        assertThat(phase.getParentSpanId()).isEqualTo(spans.getFirst().getSpanId());
        assertThat(phase.getStartTimeUnixNano()).isEqualTo(atNs);
        atNs = phase.getEndTimeUnixNano();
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
