package dev.muster.scheduler.kubernetes;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatIOException;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.muster.master.supply.SchedulerListing.Delay;
import dev.muster.master.supply.SchedulerOrder;
import io.fabric8.kubernetes.client.Config;
import io.fabric8.kubernetes.client.KubernetesClient;
import io.fabric8.kubernetes.client.KubernetesClientBuilder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.InetSocketAddress;
import java.util.List;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * An API server with one Job, and the rules of Kueue 0.20
 * (https://kueue.sigs.k8s.io/docs/concepts/elastic_workload): it suspends a Job of its own whose
 * size changes, unless the Job has the annotation and the feature is on. Then its webhook gates the
 * pod template, and a new Workload waits for quota.
 */
class KueueTest {
  private static final SchedulerOrder SUBMIT = new SchedulerOrder.Submit(false, List.of(), "");
  private static final String JOB =
      """
      {"apiVersion": "batch/v1", "kind": "Job", "status": {"active": %1$d},
       "metadata": {"name": "r", "namespace": "n", "uid": "u", "labels": {%2$s},
         "annotations": {"kueue.x-k8s.io/elastic-job": "%3$s", "muster.dev/requested-pods": "%4$s"}},
       "spec": {"parallelism": %1$d, "suspend": %5$s, "template": {
         "metadata": {"annotations": {%6$s}}, "spec": {"schedulingGates": [%7$s]}}}}
      """;
  private static final String WORKLOADS =
      """
      {"items": [
        {"status": {"conditions": [{"type": "Finished", "status": "True"},
          {"type": "QuotaReserved", "status": "False", "message": "of an earlier request"}]}},
        {"status": {"conditions": [{"type": "QuotaReserved", "status": "True"}]}},
        {"status": {"conditions": [
          {"type": "QuotaReserved", "status": "False", "message": "insufficient unused quota"}]}}]}
      """;
  private static final String CONFIG_MAP =
      """
      {"apiVersion": "v1", "kind": "ConfigMap", "metadata": {"name": "r-blockers", "uid": "c"}}
      """;

  private HttpServer server;
  private KubernetesClient client;
  private KubernetesScheduler scheduler;
  private volatile boolean isManaged = true;
  private volatile boolean hasQueue = true;
  private volatile boolean isAnnotated = true;
  private volatile boolean hasFeature = true;
  private volatile boolean isSuspended;
  private volatile int requested;

  @BeforeEach
  void serve() throws IOException {
    server = HttpServer.create(new InetSocketAddress(InetAddress.getLoopbackAddress(), 0), 0);
    server.createContext("/", this::answer);
    server.start();
    var config = Config.empty();
    config.setMasterUrl("http://localhost:" + server.getAddress().getPort());
    config.setNamespace("n");
    config.setHttp2Disable(true);
    client = new KubernetesClientBuilder().withConfig(config).build();
    scheduler = new KubernetesScheduler(client, "r", List.of());
  }

  @AfterEach
  void stop() {
    client.close();
    server.stop(0);
  }

  private void answer(HttpExchange exchange) throws IOException {
    var address = exchange.getRequestURI();
    boolean isElastic = isAnnotated && hasFeature;
    if (new String(exchange.getRequestBody().readAllBytes(), UTF_8).contains("/parallelism")) {
      requested++;
      isSuspended = isManaged && !isElastic;
    }
    var job =
        JOB.formatted(
            2 + requested,
            hasQueue ? "\"kueue.x-k8s.io/queue-name\": \"q\"" : "",
            isAnnotated,
            requested + " of " + (2 + requested),
            isSuspended,
            isManaged ? "\"kueue.x-k8s.io/workload\": \"job-r-1\"" : "",
            isElastic ? "{\"name\": \"kueue.x-k8s.io/elastic-job\"}" : "");
    boolean asksForWorkloads = "labelSelector=kueue.x-k8s.io/job-uid=u".equals(address.getQuery());
    var other = address.getPath().contains("configmaps") ? CONFIG_MAP : job;
    var body = (asksForWorkloads ? WORKLOADS : other).getBytes(UTF_8);
    exchange.sendResponseHeaders(200, body.length);
    try (var out = exchange.getResponseBody()) {
      out.write(body);
    }
  }

  @ParameterizedTest
  @CsvSource({"true, false, true", "true, true, false", "false, false, true"})
  void givenJobThatKueueWouldSuspend_thenNoPodIsRequested(
      boolean queue, boolean annotation, boolean feature) {
    hasQueue = queue;
    isAnnotated = annotation;
    hasFeature = feature;
    assertThatIOException().isThrownBy(() -> scheduler.obey(SUBMIT)).withMessageContaining("evict");
    assertThat(isSuspended).isFalse();
  }

  @Test
  void givenElasticJobAtItsQuota_thenTheRequestHasKueuesReason() throws IOException {
    assertThat(scheduler.obey(SUBMIT)).isEqualTo("pod r-2");
    assertThat(scheduler.list().requests().getFirst().delay())
        .isEqualTo(new Delay("Kueue: insufficient unused quota", true));
    assertThat(isSuspended).isFalse();
  }

  @Test
  void givenNoKueue_thenThePodIsRequested() throws IOException {
    isManaged = hasQueue = isAnnotated = false;
    assertThat(scheduler.obey(SUBMIT)).isEqualTo("pod r-2");
    assertThat(scheduler.list().requests().getFirst().delay()).isEqualTo(Delay.NONE);
  }
}
