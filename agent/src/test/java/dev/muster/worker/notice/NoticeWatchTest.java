package dev.muster.worker.notice;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpExchange;
import com.sun.net.httpserver.HttpServer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.message.ToMaster.NodeRisk;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.time.Duration;
import java.time.Instant;
import java.time.InstantSource;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.ConcurrentHashMap;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;

/** The clouds' metadata services are a mock on loopback. */
@Tag("slow")
@Tag("gate")
class NoticeWatchTest {
  private static final NodeId NODE = new NodeId("gpu7");
  private static final InstantSource NOON =
      InstantSource.fixed(Instant.parse("2026-03-02T12:00:00Z"));

  private final Map<String, String> items = new ConcurrentHashMap<>();
  private final List<String> notices = new ArrayList<>();
  private final List<NodeRisk> risks = new ArrayList<>();
  private final List<String> problems = new ArrayList<>();
  private volatile String requiredHeader;
  private volatile boolean beyondHopLimit;
  private volatile boolean tokensOptional;
  private volatile boolean turnedOff;
  private HttpServer server;
  private MetadataService service;

  @BeforeEach
  void serve() throws IOException {
    server = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    server.createContext("/", this::answer);
    server.start();
    service = new MetadataService("http://127.0.0.1:" + server.getAddress().getPort() + "/");
  }

  @AfterEach
  void close() {
    server.stop(0);
  }

  private void answer(HttpExchange exchange) throws IOException {
    var header = requiredHeader.split(": ");
    var headers = exchange.getRequestHeaders();
    boolean asksToken =
        exchange.getRequestMethod().equals("PUT")
            && headers.containsKey("X-aws-ec2-metadata-token-ttl-seconds");
    var body = asksToken ? header[1] : items.get(exchange.getRequestURI().getPath());
    if (asksToken && beyondHopLimit) {
      return; // The answer is dropped on its way, and the connection stays open.
    }
    var shown = headers.getFirst(header[0]);
    boolean allowed = asksToken || header[1].equals(shown) || tokensOptional && shown == null;
    int status = turnedOff ? 403 : !allowed ? 401 : body == null ? 404 : 200;
    try (exchange) {
      exchange.sendResponseHeaders(status, 0);
      exchange.getResponseBody().write(status == 200 ? body.getBytes(UTF_8) : new byte[0]);
    }
  }

  private NoticeWatch watch(NoticeSource source, String header) {
    requiredHeader = header;
    return new NoticeWatch(
        source,
        notice -> notices.add(notice.within().toSeconds() + " s: " + notice.reason()),
        risks::addAll,
        problems::add);
  }

  private void pollWith(NoticeWatch watch, String path, String body) {
    items.put(path, body);
    IntStream.range(0, 4).forEach(_ -> watch.poll());
  }

  // A recommendation stays in force, and means only a raised risk:
  // https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/rebalance-recommendations.html
  @Test
  void givenAws_whenRebalanceIsFollowedByInterruption_thenOnlyThatMakesTheNodeLeave() {
    var watch = watch(new AwsNotices(service, NOON, NODE), "X-aws-ec2-metadata-token: first");
    pollWith(watch, "/latest/meta-data/instance-id", "i-1");
    assertThat(notices).isEmpty();
    pollWith(
        watch,
        "/latest/meta-data/events/recommendations/rebalance",
        "{\"noticeTime\": \"2026-03-02T11:59:00Z\"}");
    assertThat(risks).hasSize(4).noneMatch(NodeRisk::failing);
    requiredHeader = "X-aws-ec2-metadata-token: renewed";
    pollWith(
        watch,
        "/latest/meta-data/spot/instance-action",
        "{\"action\": \"stop\", \"time\": \"2026-03-02T12:02:00Z\"}");
    assertThat(notices).containsExactly("117 s: AWS will stop this Spot Instance");
    assertThat(problems).isEmpty();
  }

  // The hop limit applies only to the answer with the token:
  // https://docs.convox.com/configuration/rack-parameters/aws/imds_http_hop_limit
  @Test
  void givenHopLimit_whenTokensAreOptional_thenNoticesArrive() {
    beyondHopLimit = true;
    tokensOptional = true;
    var watch = watch(new AwsNotices(service, NOON, NODE), "X-aws-ec2-metadata-token: first");
    pollWith(watch, "/latest/meta-data/spot/instance-action", "{\"action\": \"stop\"}");
    assertThat(notices).containsExactly("5 s: AWS will stop this Spot Instance");
    assertThat(problems).isEmpty();
  }

  @Test
  void givenHopLimit_whenTokensAreRequired_thenTheCauseIsSaidOnce() {
    beyondHopLimit = true;
    var watch = watch(new AwsNotices(service, NOON, NODE), "X-aws-ec2-metadata-token: first");
    IntStream.range(0, 3).forEach(_ -> watch.poll());
    assertThat(problems).singleElement().asString().contains("--http-put-response-hop-limit 2");
  }

  // https://docs.aws.amazon.com/AWSEC2/latest/UserGuide/instancedata-data-retrieval.html
  @Test
  void givenAwsServiceIsTurnedOff_thenTheCauseIsSaidOnce() {
    turnedOff = true;
    var watch = watch(new AwsNotices(service, NOON, NODE), "X-aws-ec2-metadata-token: first");
    pollWith(watch, "/latest/meta-data/instance-id", "i-1");
    assertThat(problems).singleElement().asString().contains("turned off", "--http-endpoint");
  }

  // https://github.com/GoogleCloudPlatform/k8s-node-termination-handler/pull/23
  @Test
  void givenGkeMetadataServer_whenItHidesPreemption_thenTheCauseIsSaidOnce() {
    var watch = watch(new GoogleNotices(service), "Metadata-Flavor: Google");
    pollWith(watch, "/computeMetadata/v1/instance/hostname", "node");
    assertThat(problems).singleElement().asString().contains("Workload Identity", "SIGTERM");
  }

  @Test
  void givenGoogle_whenTheVmIsMigratedStoppedOrPreempted_thenOnlyMigrationIsNoNotice() {
    var watch = watch(new GoogleNotices(service), "Metadata-Flavor: Google");
    items.put("/computeMetadata/v1/instance/preempted", "FALSE");
    pollWith(
        watch, "/computeMetadata/v1/instance/maintenance-event", "MIGRATE_ON_HOST_MAINTENANCE");
    pollWith(
        watch, "/computeMetadata/v1/instance/maintenance-event", "TERMINATE_ON_HOST_MAINTENANCE");
    pollWith(watch, "/computeMetadata/v1/instance/preempted", "TRUE\n");
    assertThat(notices)
        .containsExactly(
            "57 s: Google Cloud stops this VM for maintenance",
            "27 s: Google Cloud preempts this VM");
  }

  @Test
  void givenAzure_whenEventsAreListed_thenOnlyThoseThatEndThisVmSoonCount() {
    var watch = watch(new AzureNotices(service, NOON), "Metadata: true");
    items.put("/metadata/instance/compute/name", "set_1");
    var event =
        "{\"Events\": [{\"EventType\": \"%s\", \"Resources\": [\"%s\"], \"NotBefore\": \"%s\"}]}";
    var soon = "Mon, 02 Mar 2026 12:00:30 GMT";
    for (var body :
        List.of(
            event.formatted("Terminate", "set_12", soon),
            event.formatted("Freeze", "set_1", soon),
            event.formatted("Redeploy", "set_1", "Fri, 06 Mar 2026 12:00:00 GMT"),
            event.formatted("Preempt", "set_1", soon),
            event.formatted("Reboot", "set_1", ""))) {
      pollWith(watch, "/metadata/scheduledevents", body);
    }
    assertThat(notices)
        .containsExactly(
            "27 s: Azure has scheduled the event Preempt",
            "5 s: Azure has scheduled the event Reboot");
  }

  @Test
  void givenServiceThatAnswersNonsense_whenPolled_thenThatIsSaidOnceAndIsNoNotice() {
    var watch = watch(new AwsNotices(service, NOON, NODE), "X-aws-ec2-metadata-token: first");
    pollWith(watch, "/latest/meta-data/spot/instance-action", "<html>Sign in</html>");
    pollWith(watch, "/latest/meta-data/spot/instance-action", "");
    assertThat(notices).isEmpty();
    assertThat(problems).singleElement().asString().contains("AWS", "no JSON object");
  }

  @Test
  void givenServiceThatCannotBeReached_thenTheLikelyCausesAreSaidOnce() {
    server.stop(0);
    pollWith(watch(new AzureNotices(service, NOON), "Metadata: true"), "/", "");
    assertThat(problems).singleElement().asString().contains("Azure", "network policy");
  }

  @Test
  void givenNoCloudIsNamed_whenSourcesAreChosen_thenOnlyNamedRunsUnderSlurmHaveOne() {
    var job = new HashMap<>(Map.of("SLURMD_NODENAME", "gpu7", "SLURM_STEP_NUM_NODES", "1000"));
    assertThat(NoticeWatch.sources(Map.of(), NODE, true, problems::add)).isEmpty();
    assertThat(NoticeWatch.sources(job, NODE, false, problems::add)).isEmpty();
    assertThat(NoticeWatch.sources(job, NODE, true, problems::add))
        .extracting(NoticeSource::interval)
        .containsExactly(Duration.ofSeconds(30 * 1000));
    job.put(NoticeWatch.VARIABLE, "none");
    assertThat(NoticeWatch.sources(job, NODE, true, problems::add)).isEmpty();
  }
}
