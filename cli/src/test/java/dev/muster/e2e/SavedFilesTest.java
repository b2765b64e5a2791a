package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.MasterFile;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.tls.Token;
import dev.muster.state.storage.Catalog;
import dev.muster.state.storage.CheckpointStorage;
import dev.muster.state.storage.PosixStorage;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A script that is restarted as a whole resumes from its files in the agents' snapshots. */
@Timeout(Await.TEST_SECONDS)
@Tag("engines")
class SavedFilesTest {
  private static final String ELASTIC = "--elastic --spares 0";
  private static final String PLAIN = "--max-restarts 5";
  private static final String EVERY_FOURTH = " -Dmuster.checkpoint.memory-every=4";
  private static final String OFTEN =
      EVERY_FOURTH + " -Dmuster.checkpoint.persist=1s -Dmuster.checkpoint.copy=1s";
  private static final String ENDLESS = "1000000";

  @RegisterExtension final MusterRuns muster = new MusterRuns();
  private String tokenAddress; // null: nodes join with the secret

  private List<String> line(String flags, String... arguments) {
    muster.environment("PYTHON_EXEC", Libraries.python("pytorch"));
    var words = new ArrayList<>(List.of(flags.split(" ")));
    words.add(FrameworkRuns.SCRIPTS.resolve("saves_files.py").toString());
    words.addAll(List.of(arguments));
    return words;
  }

  private MusterProcess run(String flags, String... arguments) {
    return muster.run(line(flags, arguments).toArray(String[]::new));
  }

  private List<Long> numbers(String file) throws IOException {
    return Files.readAllLines(muster.directory().resolve(file)).stream()
        .map(Long::valueOf)
        .toList();
  }

  private void finish() throws IOException {
    Files.createFile(muster.directory().resolve("finish"));
  }

  private void awaitStarts(MusterProcess run, int starts) {
    run.await(
        "start " + starts,
        () -> Optional.of(numbers("starts.log")).filter(all -> all.size() >= starts));
  }

  private static void assertSucceeds(MusterProcess run) throws IOException {
    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(run.output()).doesNotContain("AssertionError");
    assertThat(run.folder().sharedOfAllHosts()).noneMatch(Files::exists);
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenKillsAlsoInSaves_whenRestarted_thenTheNewestWholeSnapshotCounts(String kind)
      throws IOException {
    var run =
        run(
            kind + EVERY_FOURTH + " --nproc-per-node 2",
            "30",
            "1@step=11",
            "1@save=20",
            "0@save=24");
    assertSucceeds(run);
    assertThat(numbers("starts.log")).containsExactly(0L, 8L, 16L, 20L);
    assertThat(run.awaitResult().steps()).isEqualTo(30);
    if (kind.equals(ELASTIC)) {
      assertThat(run.awaitResult().recoveries())
          .extracting(Recovery::stepsRedone)
          .containsExactly(3L, 4L, 4L);
    }
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenStop_whenResumedWithFewerRanks_thenNoStepIsRedone(String kind) throws IOException {
    var run = run(kind + " --nproc-per-node 2", ENDLESS);
    run.awaitStep(50);
    ProcessTable.signal(run.pid(), "TERM");
    run.awaitResult();
    long last = numbers("steps.log").getLast();
    assertThat(run.output()).contains("stopped after step " + last + ", and took a snapshot");

    var root = run.folder().root().toString();
    var export = muster.command(run.folder(), "checkpoints", "export", root, "--to", "exported");
    assertThat(export.awaitExit()).as(export.output()).isZero();
    assertThat(muster.directory().resolve("exported/step.txt")).hasContent("" + last);
    assertThat(muster.directory().resolve("exported/shards/1.bin")).hasSize(800_000);
    assertThat(muster.directory().resolve("exported/empty")).isEmptyFile();

    finish();
    assertSucceeds(muster.command(run.folder(), "run", "--resume", root, "--workers", "1"));
    assertThat(numbers("starts.log")).containsExactly(0L, last);
  }

  private MusterProcess master(String flags) {
    var folder = new RunFolder(muster.directory().resolve(ProcessTable.unique("files")));
    var words =
        line(
            "master --run-dir %s --workers 2 --no-node-trials %s %s"
                .formatted(folder.root(), flags + OFTEN, Libraries.python("pytorch")),
            ENDLESS);
    return muster.command(folder, words.toArray(String[]::new));
  }

  /** Starts a node with a memory and a run folder of its own. */
  private MusterProcess join(MusterProcess master, String node) {
    var run = master.folder();
    var way = tokenAddress;
    if (way == null) {
      var file = master.await("its port", () -> RunFiles.read(run.master(), MasterFile.class));
      way = "127.0.0.1:%d --secret %s".formatted(file.port(), run.secret());
    }
    var folder = new RunFolder(muster.directory().resolve(node).resolve(run.run().name()));
    var words =
        "agent --join %s --run-dir %s --slots 1 --node %s --host %s"
            .formatted(way, folder.root(), node, node);
    return muster.command(folder, words.split(" "));
  }

  private void awaitCheckpointAfter(MusterProcess run, long step) {
    var catalog = new Catalog(new PosixStorage(muster.directory().resolve("saved")));
    run.await(
        "a checkpoint",
        () -> catalog.manifests(1).readable().stream().filter(it -> it.step() > step).findAny());
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenNodes_whenOneLeavesAndOneIsLost_thenTheRunWaitsForItsSizeAndResumes(String kind)
      throws IOException {
    muster.environment("WORLD_SIZES", "2");
    var master = master(kind + " --min-workers 1 -Dmuster.job.last-call=60s --checkpoints saved");
    join(master, "a");
    var leaver = join(master, "b");
    master.awaitStep(10);
    ProcessTable.signal(leaver.pid(), "TERM");
    assertThat(master.awaitEvent("generation.restricted").text())
        .contains("only at a world size of 2, because the test says so");
    long drained = numbers("steps.log").getLast();
    final var lost = join(master, "c");
    awaitStarts(master, 2);
    assertThat(numbers("starts.log")).containsExactly(0L, drained);

    awaitCheckpointAfter(master, drained);
    master.awaitEvent("copies.complete");
    ProcessTable.kill(lost.agentPid("c"));
    ProcessTable.kill(lost.pid());
    master.awaitEvent("generation.restricted");
    finish();
    join(master, "d");
    assertThat(master.awaitExit()).as(master.output()).isZero();
    assertThat(numbers("starts.log")).hasSize(3).last().matches(step -> step > drained);
  }

  @Test
  void givenNoSharedFolder_whenNodeIsLost_thenItsFilesComeFromTheirCopy() throws IOException {
    muster.environment("MUSTER_TOKEN", Token.founding().text());
    tokenAddress = "127.0.0.1:" + HandStartedTest.freePort();
    var master = master(ELASTIC + " --service-restarts 0 --masters " + tokenAddress);
    join(master, "a");
    var lost = join(master, "b");
    master.awaitEvent("copies.complete");
    ProcessTable.kill(lost.agentPid("b"));
    ProcessTable.kill(lost.pid());
    master.awaitEvent("node.lost");
    finish();
    join(master, "c");
    master.awaitGroup(group -> group.source().equals("memory") && group.fetched() > 0);
    assertThat(master.awaitExit()).as(master.output()).isZero();
    assertThat(master.output())
        .contains("snapshots stay in memory")
        .containsOnlyOnce("does not recover in place");
    assertThat(numbers("starts.log").getLast()).isPositive();
  }

  @Test
  void givenUnmanagedCommandWithoutSharedFolder_whenItTrains_thenItSaysSoAndSucceeds()
      throws IOException {
    var master = master(PLAIN);
    join(master, "a");
    join(master, "b");
    master.awaitEvent("storage.unshared", event -> event.text().contains("stay in memory"));
    finish();
    assertThat(master.awaitExit()).as(master.output()).isZero();
  }

  @Test
  void givenUnmanagedCommand_whenItsStorageFails_thenItSaysSoAndSucceeds() throws IOException {
    var run = run("--nproc-per-node 1 --checkpoints broken/saved" + OFTEN, ENDLESS);
    run.awaitEvent("generation.formed");
    Folders.delete(muster.directory().resolve("broken"));
    Files.createFile(muster.directory().resolve("broken"));
    run.awaitEvent("checkpoint.failed");
    finish();
    assertSucceeds(run);
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenDamagedShard_whenResumed_thenAllRanksTakeTheCheckpointBefore(String kind)
      throws IOException {
    var run = run(kind + OFTEN + " --nproc-per-node 2 --checkpoints saved", ENDLESS);
    awaitCheckpointAfter(run, 0);
    run.awaitStep(numbers("steps.log").getLast() + 1);
    ProcessTable.signal(run.pid(), "TERM");
    long last = run.awaitResult().steps();
    var shard =
        muster.directory().resolve("saved/step-" + last).resolve(CheckpointStorage.shardFile(1, 1));
    var bytes = Files.readAllBytes(shard);
    bytes[bytes.length / 2] ^= 1;
    Files.write(shard, bytes);
    finish();
    var again = muster.command(run.folder(), "run", "--resume", run.folder().root().toString());
    assertSucceeds(again);
    assertThat(again.output()).contains("cannot read");
    assertThat(numbers("starts.log").getLast()).isPositive().isLessThan(last);
  }

  private MusterProcess named(String name, int rank, String flags) {
    var home = muster.directory().resolve("runs").resolve(name);
    var words =
        line(
            "run --name %s --checkpoints saved --node-rank %d --listen 127.0.0.1:0 %s"
                .formatted(name, rank, flags),
            ENDLESS);
    return muster.command(
        new RunPointer(name, "").nodeFolder(home, new NodeId("n" + rank)),
        words.toArray(String[]::new));
  }

  @ParameterizedTest
  @ValueSource(strings = {ELASTIC, PLAIN})
  void givenNamedRun_whenItContinuesElsewhere_thenTheCheckpointSaysWhichSizeItNeeds(String kind)
      throws IOException {
    muster.environment("WORLD_SIZES", "2");
    var name = ProcessTable.unique("files");
    var first = named(name, 0, kind + " --nnodes 1 --nproc-per-node 2");
    first.awaitStep(10);
    ProcessTable.signal(first.pid(), "TERM");
    first.awaitExit();
    final long last = numbers("steps.log").getLast();
    finish();
    var small = named(name, 1, kind + " --nnodes 1 --nproc-per-node 1");
    assertThat(small.awaitExit()).as(small.output()).isEqualTo(2);
    assertThat(small.output())
        .contains("only at a world size of 2", "this start allows 1", "The saved state is kept");
    assertSucceeds(named(name, 2, kind + " --nnodes 1 --nproc-per-node 2"));
    assertThat(numbers("starts.log")).containsExactly(0L, last);
  }

  @Test
  void givenSuccessAfterTheNewestCheckpoint_whenExported_thenTheStepMustBeNamed()
      throws IOException {
    var name = ProcessTable.unique("files");
    var flags = PLAIN + " --nnodes 1 --nproc-per-node 1 -Dmuster.checkpoint.memory-every=1000";
    var first = named(name, 0, flags);
    first.awaitStep(10);
    ProcessTable.signal(first.pid(), "TERM");
    first.awaitExit();
    final long last = numbers("steps.log").getLast();
    finish();
    assertSucceeds(named(name, 0, flags));

    var none = new RunFolder(muster.directory().resolve(ProcessTable.unique("none")));
    var export = muster.command(none, "checkpoints", "export", "./saved", "--to", "exported");

    assertThat(export.awaitExit()).as(export.output()).isOne();
    assertThat(export.output()).contains("lastStep=" + (last + 1), "--step " + last);
  }
}
