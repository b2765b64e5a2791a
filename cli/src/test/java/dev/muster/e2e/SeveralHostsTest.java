package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.hosts.HostsOfTest;
import dev.muster.cli.hosts.TestHosts;
import dev.muster.cli.process.JavaCommand;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.function.Predicate;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.io.TempDir;

/** Hosts with nothing in common but a network, programs, and a folder for checkpoints. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class SeveralHostsTest {
  private static final String LINE = "muster agent ";

  @RegisterExtension final HostsOfTest hosts = new HostsOfTest(3);

  @TempDir Path shared;
  private TestHosts up;
  private Path runs;
  private Process master;
  private String checkpoints = "checkpoints";

  private Process start(String host, String... arguments) throws IOException {
    var log = shared.resolve(host + ".log").toFile();
    return new ProcessBuilder(up.command(host, shared, JavaCommand.service(arguments)))
        .redirectErrorStream(true)
        .redirectOutput(ProcessBuilder.Redirect.appendTo(log))
        .start();
  }

  private String log(String host) throws IOException {
    return Files.readString(shared.resolve(host + ".log"));
  }

  /**
   * Starts a master on host a.
   *
   * @return the line for agents, as it shows it
   */
  private String[] listens(String... more) throws Exception {
    runs = Files.createDirectory(shared.resolve("runs"));
    up = hosts.up(List.of(runs), List.of());
    var flags = new ArrayList<>(List.of("master", "--listen", "a:0", "--run-dir", runs + "/r1"));
    flags.addAll(List.of("--checkpoints", shared.resolve(checkpoints).toString()));
    flags.addAll(List.of(more));
    master = start("a", flags.toArray(String[]::new));
    assertThat(
            Await.that(Await.LONG, () -> log("a").contains("agents join at") || !master.isAlive()))
        .isTrue();
    assertThat(log("a")).doesNotContain("mu1.");
    start("a", "token", runs + "/r1");
    assertThat(Await.that(Await.LONG, () -> log("a").contains("\n" + LINE))).isTrue();
    var words = log("a").lines().filter(line -> line.startsWith(LINE)).findFirst().orElseThrow();
    return (words.substring("muster ".length()) + " --slots 1").split(" ");
  }

  @Test
  void givenTheLineThatAMasterShows_whenItIsPastedOnTwoHosts_thenTheyTrainOnAlsoAfterALoss()
      throws Exception {
    var pasted = listens(SmallModel.flags(2, 80, "--spares", "0"));
    final var agents = List.of(start("b", pasted), start("a", pasted));
    var folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    var training = progress(folder, p -> p.step() > 5);
    assertThat(training.ranks())
        .extracting(Progress.Rank::node)
        .containsExactlyInAnyOrder("a", "b");
    var lost =
        training.ranks().stream().filter(rank -> rank.node().equals("b")).findFirst().orElseThrow();
    up.sh("b", "kill -9 " + lost.pid());

    assertThat(master.waitFor()).as(log("a")).isZero();
    for (var agent : agents) {
      assertThat(agent.waitFor()).as(log("b")).isZero();
    }
    var result = RunFiles.read(folder.result(), Result.class).orElseThrow();
    assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(result.recoveries()).isNotEmpty();
    assertThat(log("a")).doesNotContain("missing samples");
  }

  /** The lease is so long that its expiry cannot be what detects the loss. */
  @Test
  @Tag("gate")
  void givenThreeHosts_whenOneLosesItsPower_thenTheOthersFindOutAndTheSpareTakesItsPlace()
      throws Exception {
    var pasted =
        listens(
            SmallModel.flags(
                2, 200, "--spares", "1", SmallModel.SLOW, "-Dmuster.master.lease=180s"));
    var agents = new HashMap<String, Process>();
    for (var host : up.names()) {
      agents.put(host, start(host, pasted));
    }
    var folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    var training = progress(folder, p -> p.step() >= 10 && p.spares() == 1);
    var lost =
        training.ranks().stream()
            .map(Progress.Rank::node)
            .filter(node -> !node.equals("a"))
            .findFirst()
            .orElseThrow();
    up.powerOff(lost);

    agents.remove(lost);
    assertThat(master.waitFor()).as(log("a")).isZero();
    for (var agent : agents.values()) {
      assertThat(agent.waitFor()).as(log("a")).isZero();
    }
    var result = RunFiles.read(folder.result(), Result.class).orElseThrow();
    assertThat(result.state()).isEqualTo(RunState.SUCCEEDED);
    assertThat(Files.readString(folder.events()))
        .contains("node " + lost + " is lost: silent for ", "and its host does not answer ");
  }

  @Test
  void givenNoSharedFolder_whenTheRunStopsAndOneDiskIsEmptied_thenItResumesFromTheOtherHost()
      throws Exception {
    checkpoints = "runs/saved";
    var pasted =
        listens(
            SmallModel.flags(
                2,
                100,
                "--spares",
                "0",
                "--no-node-trials",
                SmallModel.SLOW,
                "-Dmuster.checkpoint.keep-last=1"));
    final var agents = List.of(start("a", pasted), start("b", pasted));
    var folder = new RunFolder(up.disk("a", runs.resolve("r1")));
    progress(folder, p -> p.step() > 5);
    up.sh("a", "kill " + RunFiles.read(folder.master(), MasterFile.class).orElseThrow().pid());
    master.waitFor();
    for (var agent : agents) {
      agent.waitFor();
    }
    long stopped = RunFiles.read(folder.result(), Result.class).orElseThrow().checkpointStep();
    assertThat(log("a")).containsOnlyOnce("the nodes share no checkpoint folder");
    assertEachHostKeepsOnly(stopped);

    Folders.delete(up.disk("a", shared.resolve(checkpoints)));
    var address = pasted[List.of(pasted).indexOf("--join") + 1];
    master = start("a", "run", "--resume", runs + "/r1", "--agents", "0", "--listen", address);
    var returned = List.of(start("a", pasted), start("b", pasted));
    assertThat(master.waitFor()).as(log("a")).isZero();
    for (var agent : returned) {
      agent.waitFor();
    }
    assertThat(Files.readString(folder.events()))
        .contains("2 workers from step " + stopped)
        .doesNotContain("restore.failed");
    assertEachHostKeepsOnly(100);
    var export = start("b", "checkpoints", "export", checkpoints, "--to", "all.safetensors");
    assertThat(export.waitFor()).as(log("b")).isZero();
  }

  private void assertEachHostKeepsOnly(long step) throws IOException {
    for (var host : List.of("a", "b")) {
      var saved = up.disk(host, shared.resolve(checkpoints));
      assertThat(saved.toFile().list()).as(log("a")).containsExactly("step-" + step);
      assertThat(saved.resolve("step-" + step + "/manifest.json")).exists();
    }
  }

  private Progress progress(RunFolder folder, Predicate<Progress> wanted) throws IOException {
    return Await.value(
            Await.LONG, () -> RunFiles.read(folder.progress(), Progress.class).filter(wanted))
        .orElseThrow(() -> new AssertionError("no progress: " + shared));
  }
}
