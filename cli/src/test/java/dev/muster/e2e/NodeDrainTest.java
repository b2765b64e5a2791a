package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import com.sun.net.httpserver.HttpServer;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.net.InetSocketAddress;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Nodes with a memory of their own leave a PyTorch script of two ranks on notice. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@ResourceLock(MusterRuns.SEVERAL_MASTERS)
class NodeDrainTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess master;
  private HttpServer cloud;
  private volatile String preempted = "";

  /** A mock of Google's metadata service, which each node asks below a path of its own. */
  @BeforeEach
  void serveMetadata() throws IOException {
    cloud = HttpServer.create(new InetSocketAddress("127.0.0.1", 0), 0);
    cloud.createContext(
        "/",
        exchange -> {
          try (exchange) {
            var path = exchange.getRequestURI().getPath();
            boolean due = path.equals("/" + preempted + "/computeMetadata/v1/instance/preempted");
            exchange.sendResponseHeaders(200, 0);
            exchange
                .getResponseBody()
                .write((due ? "TRUE" : "NONE").getBytes(StandardCharsets.UTF_8));
          }
        });
    cloud.start();
  }

  @AfterEach
  void closeMetadata() {
    cloud.stop(0);
  }

  private MusterProcess join(String node) {
    muster.environment(
        "MUSTER_METADATA_URL",
        "http://127.0.0.1:%d/%s".formatted(cloud.getAddress().getPort(), node));
    var folder = master.folder();
    var address =
        Await.value(Await.LONG, () -> RunFiles.read(folder.master(), MasterFile.class))
            .orElseThrow();
    return muster.command(
        folder,
        "agent",
        "--join",
        "127.0.0.1:" + address.port(),
        "--secret",
        folder.secret().toString(),
        "--node",
        node,
        "--host",
        node,
        "--slots",
        "1");
  }

  private Progress trainsOn(String... nodes) {
    return master.awaitProgress(
        "training on " + List.of(nodes),
        now ->
            now.state() == RunState.RUNNING
                && now.ranks().stream()
                    .map(Progress.Rank::node)
                    .sorted()
                    .toList()
                    .equals(List.of(nodes)));
  }

  private static void terminate(MusterProcess... agents) {
    List.of(agents).forEach(agent -> ProcessTable.signal(agent.pid(), "TERM"));
    List.of(agents).forEach(agent -> assertThat(agent.awaitExit()).isZero());
  }

  @Test
  void givenNoticesToOneNodeAndThenToAll_whenTheyLeave_thenNoStepIsRedone() throws IOException {
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("drain")));
    var log = muster.directory().resolve("steps.log");
    master =
        muster.command(
            folder,
            "master",
            "--run-dir",
            folder.root().toString(),
            "--workers",
            "2",
            "--spares",
            "0",
            "--no-node-trials",
            "--preemption-notices",
            "gcp",
            "-Dmuster.job.stop-within=90s",
            "--elastic",
            Torch.quickest(),
            Torch.script("drained.py").toString(),
            log.toString());
    final var a = join("a");
    var b = join("b");
    final long survivor = trainsOn("a", "b").ranks().getFirst().pid();

    var spareNodes = Map.of("c", join("c"), "d", join("d"), "e", join("e"));
    spareNodes.forEach((_, _) ->
        master.awaitEvent("node.registered", e -> spareNodes.containsKey(e.fields().get("node"))));
    preempted = "b";
    assertThat(b.awaitExit()).isZero();
    assertThat(MusterProcess.pids(trainsOn("a", "c"))).contains(survivor);

    terminate(a, spareNodes.get("c"));
    trainsOn("d", "e");
    final var lines = Files.readAllLines(log); // a stop may cut a step short
    ProcessTable.signal(master.pid(), "TERM");
    var result = master.awaitResult();

    assertThat(result.recoveries()).isEmpty();
    assertThat(result.drains()).extracting(Result.Drained::node).containsExactly("b", "a", "c");
    assertThat(master.events("failure.charged")).isEmpty();
    assertThat(lines).isNotEmpty().doesNotHaveDuplicates();
  }
}
