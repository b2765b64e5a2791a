package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.SeatStatus;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.api.parallel.ResourceLock;

/** Host d shares the working folder with a, b and c, and runs no process of their run. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@ResourceLock(MusterRuns.SEVERAL_MASTERS)
class LoginNodeTest {
  private static final List<String> NODES = List.of("a", "b", "c");

  /** Asks the dashboard at port $1 with the token $2. */
  private static final String VIEW =
      """
      exec 3<>/dev/tcp/127.0.0.1/$1
      printf 'GET /view.json HTTP/1.0\\r\\nHost: localhost\\r\\n' >&3
      printf 'Authorization: Bearer %s\\r\\n\\r\\n' $2 >&3
      cat <&3
      """;

  @RegisterExtension final HostsOfTest hostsOfTest = new HostsOfTest(4);
  @TempDir private Path temp;
  private TestHosts hosts;
  private HostShell shell;

  @BeforeEach
  void startHosts() throws IOException {
    hosts = hostsOfTest.up(List.of(), List.of());
    shell = new HostShell(hosts, temp, temp.resolve("home"), temp);
    shell.install(temp.resolve("home"), "same");
  }

  @Test
  void givenNamedRun_whenItsLeaderIsLost_thenTheLoginNodeStillWatchesAndStopsIt() throws Exception {
    var flags = new ArrayList<>(List.of(SmallModel.flags(3, 100_000, "--spares", "0")));
    flags.subList(flags.indexOf("--workers"), flags.indexOf("--workers") + 2).clear();
    var line = "muster run --name llama --checkpoints saved --nnodes 2:3 --no-node-trials \"$@\"";
    var nodes = new ArrayList<HostShell.Typed>();
    for (var host : NODES) {
      nodes.add(shell.start(host, line, flags.toArray(String[]::new)));
    }
    nodes.getFirst().await(() -> leader(NODES, 3).isPresent());
    var console = shell.start("d", "muster console --port 7777");
    console.await(() -> console.output().contains("serving"));
    final var token = console.output().replaceFirst("(?s).*127.0.0.1:7777/#(\\w+).*", "$1");
    assertThat(shell.start("d", VIEW, "7777", "wrong").ends(0)).startsWith("HTTP/1.1 401");

    var left = new ArrayList<>(NODES);
    var lost = Await.value(Await.LONG, () -> leader(NODES, 3)).orElseThrow();
    left.remove(lost);
    hosts.powerOff(lost);
    nodes.get(NODES.indexOf(left.getFirst())).await(() -> leader(left, 2).isPresent());
    assertThat(shell.start("d", VIEW, "7777", token).ends(0)).contains("\"role\":\"ACTIVE\"");
    assertThat(shell.run("d", "muster status")).contains("run llama  TRAINING", "workers 2/3");
    assertThat(shell.run("d", "muster top --once llama")).contains("llama", "TRAINING");
    assertThat(shell.run("d", "muster list")).containsPattern("llama .* running").hasLineCount(2);
    var elsewhere = "cd home; muster %s --checkpoints ../saved";
    assertThat(shell.run("d", elsewhere.formatted("logs --rank 0"))).contains("Picked up JAVA");
    assertThat(shell.run("d", elsewhere.formatted("checkpoints now") + " || :"))
        .contains("will be saved");

    hosts.unplug("d");
    assertThat(shell.start("d", "muster status llama").ends(1))
        .contains("nodes are alive, but no master answers this host", "checkpoint of step");
    hosts.plug("d");

    // The masters' cluster has had the time of the commands above to notice the loss.
    nodes
        .get(NODES.indexOf(left.getFirst()))
        .await(() -> reportsLostMaster(left.getFirst()) || reportsLostMaster(left.getLast()));

    assertThat(shell.run("d", "muster stop llama")).contains("stopped: run=llama");
    console.ends(0);
    assertThat(shell.run("d", "muster status llama")).contains("has ended", "the same muster run");
  }

  /** A run with one master on loopback can be reached only because it is a Slurm job. */
  @Test
  void givenUnnamedRunOfOneNode_whenAskedOnTheLoginNode_thenItIsNotTakenForGone() throws Exception {
    var folder = new RunFolder(temp.resolve("r1"));
    var run = shell.start("a", "SLURM_JOB_ID=1 muster run --run-dir r1 --workers 1 sleep 900");
    run.await(() -> Files.exists(folder.remoteConsole()) && progress(folder).workers() == 1);
    assertThat(shell.run("d", "muster status r1")).contains("run r1 ", "workers 1/1");
    hosts.unplug("d");
    assertThat(shell.start("d", "muster stop r1").ends(1))
        .contains("cannot reach the master", "with 1 of 1 workers");
  }

  /** Returns the host of a leader whose group of this size has trained. */
  private Optional<String> leader(List<String> among, int workers) throws IOException {
    for (var host : among) {
      var folder = folder(host);
      var progress = progress(folder);
      boolean leads =
          SeatStatus.read(folder).filter(seat -> seat.seat().equals(seat.leader())).isPresent();
      if (leads
          && progress.workers() == workers
          && progress.step() > 0
          && progress.state() == RunState.RUNNING) {
        return Optional.of(host);
      }
    }
    return Optional.empty();
  }

  private boolean reportsLostMaster(String host) throws IOException {
    return Files.readString(folder(host).events()).contains("\"master.unreachable\"");
  }

  private RunFolder folder(String host) {
    return new RunFolder(temp.resolve("runs/llama/nodes/" + host + "/llama"));
  }

  private static Progress progress(RunFolder folder) throws IOException {
    return RunFiles.read(folder.progress(), Progress.class).orElse(Progress.NONE);
  }
}
