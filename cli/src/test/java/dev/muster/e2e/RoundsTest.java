package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.SeatStatus;
import dev.muster.protocol.tls.Admissions;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.time.Duration;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.function.Predicate;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Real masters and agents of a named run, whose supervisors this test replaces. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@ResourceLock(MusterRuns.SEVERAL_MASTERS)
class RoundsTest {
  private static final Duration PATIENCE = Duration.ofSeconds(Long.getLong("patience", 300));
  private static final String JOB =
      """
      muster.job { steps = 100000, workers = 2, min-workers = 1, spares = 0, node-trials = false }
      muster.agents { count = 2, ranks = 1 }
      muster.master.lease = %s
      muster.checkpoint.folder = "%s"
      muster.worker.managed = true
      muster.worker.environment.JAVA_TOOL_OPTIONS = "-XX:TieredStopAtLevel=1"
      muster.worker.settings { model = mlp, batch = 12, context = 2, hidden = 16, wait-ms = 40 }
      """;

  @TempDir Path root;
  private final String run = ProcessTable.unique("rounds");
  private final Token token = Token.founding();
  private final Map<String, RunFolder> folders = new TreeMap<>();
  private final Map<String, Process> masters = new TreeMap<>(); // by node
  private final Map<String, Process> agents = new TreeMap<>();
  private final Map<String, String> seats = new TreeMap<>();
  private long round;

  @AfterEach
  void killAll() throws Exception {
    for (var process : masters.values()) {
      kill(process);
    }
    for (var process : agents.values()) {
      kill(process);
    }
    for (var folder : folders.values()) {
      new ProcessBuilder("rm", "-rf", folder.shared().toString()).start().waitFor();
    }
  }

  private static void kill(Process process) {
    var family = process.descendants().toList();
    process.destroyForcibly().onExit().join();
    family.forEach(ProcessHandle::destroyForcibly);
  }

  private void addNode(String node) throws IOException {
    var folder = RunFolder.create(root.resolve(node).resolve(run));
    token.secretOfRun().orElseThrow().write(folder.secret());
    Admissions.open(folder, token);
    Files.writeString(folder.job(), JOB.formatted("60s", root.resolve("checkpoints")));
    folders.put(node, folder);
  }

  private Process start(String service, String node, String flags) throws IOException {
    var words = new ArrayList<>(List.of(service, "--run-dir", folders.get(node).root().toString()));
    words.addAll(List.of(flags.split(" ")));
    var command = JavaCommand.service(words.toArray(String[]::new));
    command.add(1, "-Dlogback.configurationFile=logback.xml");
    var log = root.resolve(service + "-" + node + ".log").toFile();
    return new ProcessBuilder(command)
        .directory(folders.get(node).root().toFile())
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(log))
        .start();
  }

  private void startAgent(String node) throws IOException {
    var flags = "--follow --secret secret --slots 1 --address 127.0.0.1 --node " + node;
    agents.put(node, start("agent", node, flags));
  }

  private void publish() throws IOException {
    for (var folder : folders.values()) {
      new MasterAddresses(round, seats, List.copyOf(agents.keySet())).write(folder);
    }
  }

  private void beginRound(String... holders) throws Exception {
    round++;
    seats.clear();
    for (int i = 0; i < holders.length; i++) {
      seats.put("m" + i, MasterAddresses.VACANT);
    }
    publish();
    for (var former : masters.values()) {
      assertThat(former.waitFor()).as(this::logs).isEqualTo(SeatStatus.SUPERSEDED);
    }
    masters.clear();
    for (int i = 0; i < holders.length; i++) {
      startMaster(holders[i], "m" + i);
    }
    for (var holder : holders) {
      publishAddress(holder);
    }
  }

  private void startMaster(String node, String seat) throws IOException {
    var flags = "--seat %s --epoch %d --listen 127.0.0.1:0 --attached".formatted(seat, round);
    masters.put(node, start("master", node, flags));
  }

  private void publishAddress(String node) throws IOException {
    var status = status(node, _ -> true);
    seats.put(status.seat(), status.address());
    publish();
  }

  private <T> T await(String node, Await.Look<Optional<T>> look) {
    return Await.value(
            PATIENCE,
            () -> {
              assertThat(masters.get(node).isAlive()).as(this::logs).isTrue();
              return look.look();
            })
        .orElseThrow(() -> new AssertionError(logs()));
  }

  private SeatStatus status(String node, Predicate<SeatStatus> wanted) {
    long pid = masters.get(node).pid();
    return await(
        node, () -> SeatStatus.read(folders.get(node)).filter(s -> s.pid() == pid).filter(wanted));
  }

  private String leader() {
    var seat = status(masters.keySet().iterator().next(), s -> !s.leader().isEmpty()).leader();
    return masters.keySet().stream()
        .filter(node -> status(node, _ -> true).seat().equals(seat))
        .findFirst()
        .orElseThrow();
  }

  /** Waits until the master of this node has seen so many workers make more steps. */
  private Progress trains(String node, int workers, Progress after) {
    long sinceMillis = System.currentTimeMillis();
    return await(
        node,
        () ->
            RunFiles.read(folders.get(node).progress(), Progress.class)
                .filter(p -> p.updatedEpochMillis() > sinceMillis && p.workers() == workers)
                .filter(p -> p.step() > after.step() + 5 && p.detail().startsWith("training")));
  }

  private GroupFormed newestGroup(String node) throws IOException {
    return new EventTail(folders.get(node).events())
        .poll().stream().flatMap(event -> GroupFormed.in(event).stream()).toList().getLast();
  }

  private String logs() {
    var all = new StringBuilder();
    try (var files = Files.list(root)) {
      for (var file : files.filter(Files::isRegularFile).sorted().toList()) {
        all.append("\n== ").append(file.getFileName()).append('\n').append(Files.readString(file));
      }
    } catch (IOException e) {
      all.append(e);
    }
    return all.toString();
  }

  private static List<Long> pids(Progress progress) {
    return progress.ranks().stream().map(Progress.Rank::pid).toList();
  }

  @Test
  void givenLivingWorkers_whenMastersChange_thenOnlyLostNodesCostProcesses() throws Exception {
    for (var node : List.of("a", "b", "c", "d")) {
      addNode(node);
    }
    startAgent("a");
    startAgent("b");
    beginRound("a");
    final var first = trains("a", 2, Progress.NONE);

    // One seat becomes three.
    beginRound("a", "b", "c");
    final var grown = trains("c", 2, first);
    assertThat(folders.get("a").result()).doesNotExist();

    // The leader leaves, and a node with an empty disk takes its seat.
    var leaver = leader();
    final var vacated = status(leaver, _ -> true).seat();
    masters.get(leaver).toHandle().destroy();
    assertThat(masters.remove(leaver).waitFor()).as(this::logs).isEqualTo(143);
    startMaster("d", vacated);
    publishAddress("d");
    status("d", s -> !s.leader().isEmpty());
    var now = trains("d", 2, grown);
    assertThat(now.generation()).as(this::logs).isEqualTo(first.generation());
    assertThat(now.recoveries()).as(this::logs).isZero();
    assertThat(pids(now)).isEqualTo(pids(first));

    // Two masters are lost, and node a with its rank.
    for (var node : List.copyOf(masters.keySet()).subList(0, 2)) {
      kill(masters.remove(node));
    }
    kill(agents.remove("a"));
    Files.writeString(folders.get("b").job(), JOB.formatted("4s", root.resolve("checkpoints")));
    beginRound("b");
    var alone = trains("b", 1, now);
    assertThat(newestGroup("b").startStep()).as(this::logs).isGreaterThanOrEqualTo(now.step());
    assertThat(newestGroup("b").source()).as("the state is the survivor's").isEmpty();
    assertThat(pids(first)).containsAll(pids(alone));
    assertThat(alone.generation()).isGreaterThan(first.generation());

    // The run is stopped, and resumes on a node that has only the checkpoints.
    masters.get("b").getOutputStream().write("stop\n".getBytes(StandardCharsets.UTF_8));
    masters.get("b").getOutputStream().flush();
    assertThat(masters.remove("b").waitFor()).as(this::logs).isEqualTo(130);
    agents.remove("b").waitFor();
    final var stopped = RunFiles.read(folders.get("b").result(), Result.class).orElseThrow();
    addNode("e");
    Files.writeString(folders.get("e").resized(), "muster.job.workers = 1");
    startAgent("e");
    beginRound("e");
    var resumed = trains("e", 1, alone);
    assertThat(newestGroup("e").startStep()).as(this::logs).isEqualTo(stopped.checkpointStep());
    assertThat(resumed.generation()).isGreaterThan(alone.generation());
  }
}
