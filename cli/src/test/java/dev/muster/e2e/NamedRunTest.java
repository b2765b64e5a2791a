package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RendezvousStore;
import dev.muster.cli.rendezvous.Round;
import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.job.Revision;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunJson;
import dev.muster.protocol.tls.Token;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.api.parallel.ResourceLock;

/** The same line on several nodes and several times. The nodes are processes on loopback. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
@ResourceLock(MusterRuns.SEVERAL_MASTERS)
class NamedRunTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("named");

  private Path home() {
    return muster.directory().resolve("runs").resolve(name);
  }

  private RendezvousStore store() throws IOException {
    return RendezvousStore.at(muster.directory().resolve("saved").toString());
  }

  private Round round() throws IOException {
    return store().record().orElseThrow().round();
  }

  private MusterProcess node(int rank, String nodes, String... job) {
    var line = new ArrayList<>(List.of("run", "--name", name, "--checkpoints", "saved"));
    line.addAll(List.of("--nnodes", nodes, "--node-rank", "" + rank, "--listen", "127.0.0.1:0"));
    line.addAll(List.of("--spares", "0", "--no-node-trials"));
    line.addAll(List.of(job));
    RunFolder folder = new RunPointer(name, "").nodeFolder(home(), new NodeId("n" + rank));
    return muster.command(folder, line.toArray(String[]::new));
  }

  private static String[] model() {
    var flags = new ArrayList<>(List.of(SmallModel.flags(1, 100_000, SmallModel.SLOW)));
    flags.subList(flags.indexOf("--workers"), flags.indexOf("--workers") + 2).clear();
    flags.add("-Dmuster.job.last-call=200ms");
    return flags.toArray(String[]::new);
  }

  private static Progress awaitTraining(MusterProcess node, int workers, long beyond) {
    return node.awaitProgress(
        workers + " workers beyond step " + beyond,
        p ->
            p.step() > beyond
                && p.ranks().size() == workers
                && p.ranks().stream().allMatch(rank -> rank.pid() > 0));
  }

  private static void terminate(MusterProcess node) {
    ProcessHandle.of(node.pid()).orElseThrow().destroy();
  }

  @Test
  @Tag("gate")
  void givenOneLine_whenTheMastersNodeDiesNodesJoinAndAllAreStopped_thenTrainingContinues()
      throws IOException {
    var first = node(0, "1:3", model());
    first.await("the run begins", () -> store().record());
    var second = node(1, "1:3", model());
    long step = awaitTraining(first, 2, 0).step();
    step = awaitTraining(first, 2, step + 2).step();

    ProcessTable.kill(first.pid());
    step = awaitTraining(second, 1, step + 5).step();
    assertThat(second.output()).contains("the master on n0 is gone");
    final long survivor = second.rankPid(0);

    final var returned = node(0, "1:3", model());
    var third = node(2, "1:3", model());
    step = awaitTraining(third, 3, step + 5).step();
    assertThat(MusterProcess.pids(awaitTraining(third, 3, step + 2))).contains(survivor);
    assertThat(round().holders()).hasSize(3);

    var nodes = List.of(returned, second, third);
    nodes.forEach(NamedRunTest::terminate);
    assertThat(nodes).extracting(MusterProcess::awaitExit).containsOnly(143);
    var saved = store().record().orElseThrow().outcome().result().checkpointStep();
    assertThat(saved).isGreaterThanOrEqualTo(step);
    assertThat(third.output()).contains("step " + saved + "; the same command resumes the run");

    var elsewhere = node(7, "1", model());
    assertThat(elsewhere.awaitGroup(_ -> true).text()).contains("step " + saved);
    terminate(elsewhere);
    assertThat(elsewhere.awaitExit()).isEqualTo(143);
  }

  @Test
  void givenScriptThatFails_thenAllNodesOfItsLaunchFailAndTheNextLaunchFinishes()
      throws IOException {
    var script =
        new String[] {"--max-restarts", "0", "sh", "-c", "echo I am $RANK; test -e mended"};
    muster.environment("MUSTER_LAUNCH", "first");
    var nodes = List.of(node(0, "2", script), node(1, "2", script));
    assertThat(nodes).extracting(MusterProcess::awaitExit).containsOnly(1);
    assertThat(node(1, "2", script).awaitExit()).as("a restarted node").isEqualTo(1);

    Files.createFile(muster.directory().resolve("mended"));
    muster.environment("MUSTER_LAUNCH", "second");
    nodes = List.of(node(0, "2", script), node(1, "2", script));
    assertThat(nodes).extracting(MusterProcess::awaitExit).containsOnly(0);
    assertThat(nodes.get(1).output())
        .contains("[rank 1] I am 1", "succeeded")
        .doesNotContain("I am 0", store().token().orElseThrow().text());
    assertThat(home().resolve("result.json")).content().contains("SUCCEEDED");
    assertThat(store().kept("events.jsonl")).isPresent();

    var again = node(0, "4", script);
    assertThat(again.awaitExit()).isZero();
    assertThat(again.output()).contains("has already succeeded; nothing was started");
    var other = node(0, "2", "sh", "-c", "true");
    assertThat(other.awaitExit()).isEqualTo(2);
    assertThat(other.output()).contains("is a different job", "this line: sh -c true");
  }

  @Test
  void givenResumeArguments_whenRequeuedHereAndElsewhere_thenTheLastCompleteSetIsResumed()
      throws IOException {
    muster.environment("PYTHON_EXEC", Torch.current());
    for (int rank = 0; rank < 2; rank++) {
      Files.writeString(muster.directory().resolve("state-0099-" + rank + ".json"), "{}");
    }
    var script =
        new String[] {
          "--nproc-per-node=2",
          "--resume_args",
          "--resume={step}",
          "--resume-glob=state-{step}-{rank}.json",
          Torch.script("resumes_by_step.py").toString()
        };
    for (int step : List.of(0, 10)) {
      var stopped = node(0, "1", script);
      awaitOutput(stopped, "rank 0 waits");
      awaitOutput(stopped, "rank 1 waits");
      terminate(stopped);
      assertThat(stopped.awaitExit()).isEqualTo(143);
      assertThat(stopped.output())
          .contains("rank 0 begins after step " + step, "rank 1 begins after step " + step);
    }
    var elsewhere = node(7, "1", script);
    assertThat(elsewhere.awaitExit()).as(elsewhere.output()).isZero();
    assertThat(elsewhere.output())
        .contains("rank 0 begins after step 20", "rank 1 begins after step 20");
  }

  private static void awaitOutput(MusterProcess node, String text) {
    node.await(text, () -> Optional.of(node.output()).filter(all -> all.contains(text)));
  }

  @Test
  void givenForgedRecordAndReloads_thenTheyAreRefusedAndTheRunKeepsItsOwnReload()
      throws IOException {
    muster.environment("MUSTER_TOKEN", Token.founding().text());
    var job = model();
    var first = node(0, "1:2", job);
    awaitTraining(first, 1, 0);
    final var hidden = muster.directory().resolve("saved/.muster");
    reload(first, 1, "0.0011");
    final var older = store().kept("revision.json").orElseThrow();
    reload(first, 2, "0.0022");
    first.await(
        "a recorded reload",
        () -> store().record().filter(record -> record.revision().number() == 2));

    long version = store().record().orElseThrow().version();
    var forged =
        Files.readString(hidden.resolve("record/" + version + ".json"))
            .replace("\"version\":" + version, "\"version\":" + (version + 1))
            .replace("\"settings\":{}", "\"settings\":{\"learning-rate\":\"0.0099\"}");
    store().keep("record/" + (version + 1) + ".json", forged.getBytes(StandardCharsets.UTF_8));
    store()
        .keep(
            "revision.json",
            RunJson.bytes(new Revision(9, null, Map.of("learning-rate", "0.0099"))));
    final var second = node(1, "1:2", job);
    awaitOutput(first, "refused a record");
    awaitOutput(first, "refused a reload");
    long step = awaitTraining(first, 2, 0).step();
    step = awaitTraining(first, 2, step + 2).step();

    ProcessTable.kill(first.pid());
    awaitTraining(second, 1, step + 5);
    assertThat(second.awaitEvent("reload.kept").text()).endsWith("learning-rate=0.0022");
    assertThat(second.folder().masterLog()).content().contains("refused a reload");
    terminate(second);
    assertThat(second.awaitExit()).isEqualTo(143);

    for (var file : List.of("revision.json", "events.jsonl", "report.html")) {
      assertThat(hidden.resolve(file)).content().doesNotContain("=0.0022", "\"0.0022\"");
    }
    store().keep("revision.json", older);
    var resumed = node(2, "1", job);
    assertThat(resumed.awaitEvent("reload.kept").text()).endsWith("learning-rate=0.0022");
    awaitTraining(resumed, 1, step);
    terminate(resumed);
    assertThat(resumed.awaitExit()).isEqualTo(143);
  }

  private void reload(MusterProcess node, int number, String rate) {
    var command =
        muster.command(
            node.folder(), "reload", name, "-Dmuster.worker.settings.learning-rate=" + rate);
    assertThat(command.awaitExit()).as(command.output()).isZero();
    node.await(
        "a stored reload",
        () ->
            store()
                .kept("revision.json")
                .filter(file ->
                    new String(file, StandardCharsets.UTF_8).contains("\"number\":" + number)));
  }

  @Test
  void givenRunFolderOfFailedRun_whenItsLineIsRepeated_thenItResumes() throws IOException {
    var folder = new RunFolder(home());
    var line =
        new String[] {
          "run",
          "--run-dir",
          home().toString(),
          "--workers",
          "1",
          "--max-restarts",
          "0",
          "test",
          "-e",
          "mended"
        };
    assertThat(muster.command(folder, line).awaitExit()).isEqualTo(1);
    Files.createFile(muster.directory().resolve("mended"));
    var resumed = muster.command(folder, line);
    assertThat(resumed.awaitExit()).isZero();
    assertThat(resumed.output()).contains("resuming run " + name);
    var again = muster.command(folder, line);
    assertThat(again.awaitExit()).isZero();
    assertThat(again.output()).contains("has already succeeded");
  }
}
