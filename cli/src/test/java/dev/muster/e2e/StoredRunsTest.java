package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;
import static org.junit.jupiter.api.Assumptions.assumeTrue;

import dev.muster.protocol.run.EventTail;
import dev.muster.protocol.run.GroupFormed;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/**
 * Run folders and checkpoints that released versions wrote can be resumed. Each run was killed with
 * all its processes, and its snapshots in shared memory are gone. The jobs of 1fb371b name a JDK
 * and an installation that no longer exist.
 */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
@Tag("gate")
class StoredRunsTest {
  private static final String FIRST = "1fb371b";
  private static final String SECOND = "c6a3a325";

  /**
   * The step at which the runs of c6a3a325 stop. {@code -Dmuster.stored.steps=5000} runs them to
   * their own end.
   */
  private static final int LAST_STEP = Integer.getInteger("muster.stored.steps", 400);

  /** The runs of 1fb371b, killed near step 500, are shortened to this. */
  private static final int STEPS = 600;

  /** The Raft log names its members by address, so no other ports will do. */
  private static final List<Integer> PORTS = List.of(7401, 7402, 7403);

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private Path unpacked(String release, String name) throws Exception {
    var archive = Path.of(StoredRunsTest.class.getResource("/stored/" + release).toURI());
    var tar =
        new ProcessBuilder("tar", "xzf", archive.resolve(name + ".tar.gz").toString())
            .directory(muster.directory().toFile())
            .inheritIO()
            .start();
    assertThat(tar.waitFor()).isZero();
    return Files.move(muster.directory().resolve(name), unique(name));
  }

  private Path unique(String name) {
    return muster.directory().resolve(ProcessTable.unique(name));
  }

  @ParameterizedTest
  @ValueSource(strings = {"plain-killed", "sharded-killed"})
  void givenARunOfAnEarlierVersion_whenResumed_thenItGoesOnFromItsCheckpoint(String name)
      throws Exception {
    var folder = new RunFolder(unpacked(FIRST, name));
    assertThat(folder.job()).content().contains("/opt/jdk-25.0.1/bin/java");
    editJob(folder, "steps = 5000", "steps = " + STEPS);
    var result = muster.command(folder, "run", "--resume", folder.root().toString()).awaitResult();
    assertThat(result.exitCode()).isZero();
    assertThat(result.steps()).isEqualTo(STEPS);
    assertThat(result.checkpointStep()).isEqualTo(STEPS);
    assertThat(result.samples().exactlyOnce()).isTrue();
    assertThat(result.recoveries())
        .singleElement()
        .satisfies(r -> assertThat(r.stepsRedone()).isBetween(1L, 400L));
  }

  @Test
  void givenAKilledRun_whenResumed_thenItReachesItsLastStep() throws Exception {
    var folder = new RunFolder(unpacked(SECOND, "plain-killed"));
    editJob(folder, "job.steps = 5000", "job.steps = " + LAST_STEP);
    var result = muster.command(folder, "run", "--resume", folder.root().toString()).awaitResult();
    assertFinished(result, folder, 128);
    assertThat(result.samples().exactlyOnce()).isTrue();
  }

  @Test
  void givenThreeKilledMasters_whenTheirCommandsAreRepeated_thenTheRunReachesItsLastStep()
      throws Exception {
    assumeTrue(PORTS.stream().allMatch(StoredRunsTest::isFree), "ports in use: " + PORTS);
    var root = unpacked(SECOND, "masters-killed");
    var all = new RunFolder(root); // its unique name finds the processes of all four commands
    var addresses = PORTS.stream().map(port -> "127.0.0.1:" + port).toList();
    var folders =
        Stream.of("m1", "m2", "m3").map(m -> new RunFolder(root.resolve(m + "/r1"))).toList();
    var checkpoints = root.resolve("checkpoints").toString();
    muster.environment("MUSTER_TOKEN", root.resolve("token").toString());
    var commands = new ArrayList<MusterProcess>();
    for (int i = 0; i < folders.size(); i++) {
      var folder = folders.get(i);
      editJob(folder, "job.steps = 5000", "job.steps = " + LAST_STEP);
      editJob(folder, "/srv/runs/masters-killed/checkpoints", checkpoints);
      editJob(folder, "muster.agents.ranks = 0", ""); // as if a later version had added the key
      var line = new ArrayList<>(List.of("master", "--masters", String.join(",", addresses)));
      line.addAll(List.of("--listen", addresses.get(i), "--run-dir", folder.root().toString()));
      line.addAll(List.of("--checkpoints", checkpoints, "--service-restarts", "0"));
      line.addAll(
          List.of("--model", "mlp", "--workers", "2", "--seed", "7", "--steps", "" + LAST_STEP));
      line.add("-Dmuster.worker.settings.decay-steps=5000");
      line.addAll(List.of("-Dmuster.worker.settings.hidden=16", "-Dmuster.checkpoint.persist=1s"));
      commands.add(muster.command(all, line.toArray(String[]::new)));
    }
    var agent = new ArrayList<>(List.of("agent", "--join", String.join(",", addresses)));
    agent.addAll(List.of("--node", "host", "--slots", "2", "--run-dir", root + "/agent/r1"));
    commands.add(muster.command(all, agent.toArray(String[]::new)));

    for (var command : commands) {
      assertThat(command.awaitExit()).as(command.output()).isZero();
    }
    for (var folder : folders) {
      assertFinished(RunFiles.read(folder.result(), Result.class).orElseThrow(), folder, 256);
    }
  }

  private static void editJob(RunFolder folder, String stored, String wanted) throws IOException {
    var job = Files.readString(folder.job());
    assertThat(job).contains(stored);
    Files.writeString(folder.job(), job.replace(stored, wanted));
  }

  private static void assertFinished(Result result, RunFolder folder, long resumedAt)
      throws IOException {
    assertThat(result.exitCode()).isZero();
    assertThat(result.steps()).isEqualTo(LAST_STEP);
    assertThat(result.checkpointStep()).isEqualTo(LAST_STEP);
    assertThat(new EventTail(folder.events()).poll())
        .flatExtracting(event -> GroupFormed.in(event).stream().toList())
        .filteredOn(group -> group.generation() == 2)
        .extracting(GroupFormed::startStep)
        .as("the step from which the first group after the kill started")
        .containsOnly(resumedAt);
  }

  private static boolean isFree(int port) {
    try (var socket = new ServerSocket(port, 1, InetAddress.getLoopbackAddress())) {
      return socket.isBound();
    } catch (IOException inUse) {
      return false;
    }
  }

  @Test
  void givenCheckpointsOfPythonScripts_whenReadAndGoneOnWith_thenTheyAreWhole() throws Exception {
    var folder = unpacked(FIRST, "python");
    assertThat(muster("checkpoints", "verify", "--deep", folder.resolve("elastic").toString()))
        .contains("step 120: valid");
    var model = muster.directory().resolve("model.safetensors");
    muster("checkpoints", "export", folder.resolve("elastic").toString(), "--to", "" + model);
    assertThat(model).isNotEmptyFile();
    Files.move(folder.resolve("under-torchrun"), folder.resolve("checkpoints"));
    assertThat(python(folder)).contains("rank 0 from 20 sum");
  }

  private String muster(String... arguments) {
    var command = muster.command(new RunFolder(unique("none")), arguments);
    assertThat(command.awaitExit()).as(command.output()).isZero();
    return command.output();
  }

  /** As torchrun starts a single rank. */
  private static String python(Path folder) throws IOException, InterruptedException {
    var builder =
        new ProcessBuilder(Torch.quickest(), "plain.py")
            .directory(folder.toFile())
            .redirectErrorStream(true);
    builder
        .environment()
        .putAll(
            Map.of(
                "PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString(),
                "PYTHONDONTWRITEBYTECODE", "1",
                "RANK", "0",
                "LOCAL_RANK", "0",
                "WORLD_SIZE", "1",
                "MASTER_ADDR", "127.0.0.1",
                "MASTER_PORT", "0"));
    var process = builder.start();
    var output = new String(process.getInputStream().readAllBytes());
    assertThat(process.waitFor()).as(output).isZero();
    return output;
  }
}
