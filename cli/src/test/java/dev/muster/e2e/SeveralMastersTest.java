package dev.muster.e2e;

import static java.nio.charset.StandardCharsets.UTF_8;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.concurrent.atomic.AtomicReference;
import java.util.function.Predicate;
import java.util.regex.Pattern;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Three hosts, each with a master and an agent. {@link LoginNodeTest} loses a leader's host. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@ResourceLock(MusterRuns.SEVERAL_MASTERS)
class SeveralMastersTest {
  private static final String MASTERS = "a:7400,b:7400,c:7400";
  private static final Pattern LEADS = Pattern.compile("this master leads: term=(\\d+)");

  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);

  @TempDir Path shared;
  private final Map<String, Process> masters = new HashMap<>();
  private final Map<String, Process> agents = new HashMap<>();
  private Path runs;
  private TestHosts up;

  private Process start(String host, String what, List<String> arguments) throws IOException {
    var command = JavaCommand.service(arguments.toArray(String[]::new));
    command.add(1, "-Dlogback.configurationFile=logback.xml"); // that of tests keeps who leads
    var builder =
        new ProcessBuilder(up.command(host, shared, command))
            .redirectErrorStream(true)
            .redirectOutput(shared.resolve(what + "-" + host + ".log").toFile());
    builder.environment().put("MUSTER_TOKEN", shared.resolve("token").toString());
    return builder.start();
  }

  private String log(String what, String host) throws IOException {
    return Files.readString(shared.resolve(what + "-" + host + ".log"));
  }

  private RunFolder folder(String host) {
    return new RunFolder(up.disk(host, runs.resolve("r1")));
  }

  private long term(String host) throws IOException {
    return LEADS
        .matcher(log("master", host))
        .results()
        .mapToLong(found -> Long.parseLong(found.group(1)))
        .max()
        .orElse(0);
  }

  private String leader() throws IOException {
    var terms = new HashMap<String, Long>();
    for (var host : masters.keySet()) {
      terms.put(host, term(host));
    }
    var newest = terms.entrySet().stream().max(Map.Entry.comparingByValue()).orElseThrow();
    assertThat(newest.getValue()).as("nobody leads\n" + logs()).isPositive();
    return newest.getKey();
  }

  private Progress progress(String host, Predicate<Progress> wanted) throws IOException {
    return Await.value(
            Await.LONG, () -> RunFiles.read(folder(host).progress(), Progress.class).filter(wanted))
        .orElseThrow(() -> new AssertionError("no progress: host=" + host + "\n" + logs()));
  }

  private String logs() {
    var all = new StringBuilder();
    for (var host : masters.keySet()) {
      try {
        all.append(host).append(":\n").append(log("master", host)).append(log("agent", host));
      } catch (IOException gone) {
        all.append(gone);
      }
    }
    return all.toString();
  }

  /** Two ranks and a spare, one on each host, once they have made some steps. */
  private void startAll(int steps, String lease) throws IOException {
    runs = Files.createDirectory(shared.resolve("runs"));
    up = hosts.up(List.of(runs), List.of());
    Files.writeString(shared.resolve("token"), Token.founding().text());
    var line = new ArrayList<>(List.of("master", "--masters", MASTERS, "--run-dir", runs + "/r1"));
    line.addAll(List.of("--service-restarts", "0"));
    line.addAll(List.of("--checkpoints", shared.resolve("checkpoints").toString()));
    line.addAll(
        List.of(
            SmallModel.flags(
                2, steps, "--spares", "1", SmallModel.SLOW, "-Dmuster.master.lease=" + lease)));
    for (var host : up.names()) {
      masters.put(host, start(host, "master", line));
    }
    assertMastersFormCluster(); // before the agents start, so that the run cannot end meanwhile
    for (var host : up.names()) {
      agents.put(host, start(host, "agent", List.of("agent", "--join", MASTERS, "--slots", "1")));
    }
    progress("a", p -> p.step() >= 10 && p.spares() == 1);
  }

  private void assertMastersFormCluster() throws IOException {
    var formed = "cluster: [a:7400=up, b:7400=up, c:7400=up]";
    assertThat(Await.that(Await.LONG, () -> log("master", "a").contains(formed)))
        .as(logs())
        .isTrue();
    var reader = JavaCommand.bench(ClusterBeanReader.class.getName(), runs + "/r1");
    reader.add(1, "-XX:TieredStopAtLevel=1");
    var process = new ProcessBuilder(up.command("a", shared, reader)).redirectErrorStream(true);
    var allUp =
        Pattern.compile(
            "Up among pekko://\\S+@a:7400,pekko://\\S+@b:7400,pekko://\\S+@c:7400\n(.*\n)+"
                + "masters  a:7400 up.*, b:7400 up.*, c:7400 up");
    var printed = new AtomicReference<String>();
    // The status follows the log on another thread.
    Await.that(
        Await.LONG,
        () -> {
          printed.set(new String(process.start().getInputStream().readAllBytes(), UTF_8));
          return allUp.matcher(printed.get()).find();
        });
    assertThat(printed.get()).containsPattern(allUp);
  }

  private void assertSucceeds(int steps) throws Exception {
    for (var host : masters.keySet()) {
      assertThat(masters.get(host).waitFor()).as(logs()).isZero();
      var result = RunFiles.read(folder(host).result(), Result.class).orElseThrow();
      assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
      assertThat(result.steps()).isEqualTo(steps);
    }
    for (var agent : agents.values()) {
      assertThat(agent.waitFor()).as(logs()).isZero();
    }
  }

  /** Its host, agent and rank live. */
  @Test
  void givenThreeMasters_whenOnlyTheOneThatLeadsIsKilled_thenTheSameGroupTrainsOn()
      throws Exception {
    startAll(260, "60s");
    var lost = leader();
    final var then = progress(lost, p -> p.step() >= 10);
    assertThat(masters.remove(lost).children().allMatch(ProcessHandle::destroyForcibly)).isTrue();

    for (var host : masters.keySet()) {
      var later = progress(host, p -> p.step() > then.step());
      assertThat(later.generation()).as(logs()).isEqualTo(then.generation());
    }
    assertSucceeds(260);
    assertThat(leader()).as(logs()).isNotEqualTo(lost);
    assertThat(groups(leader())).as(logs()).hasSize((int) then.generation());
    assertThat(RunFiles.read(folder(leader()).result(), Result.class).orElseThrow().recoveries())
        .as(logs())
        .isEmpty();
  }

  private Stream<GroupFormed> groups(String host) throws IOException {
    return new EventTail(folder(host).events())
        .poll().stream().flatMap(event -> GroupFormed.in(event).stream());
  }
}
