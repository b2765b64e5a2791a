package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** {@code --resume} of runs that were begun with {@code --name}. The nodes are on loopback. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class ResumedByNameTest {
  private static final String[] SCRIPT = {
    "--max-restarts=0", "sh", "-c", "echo I am $RANK of $WORLD_SIZE; test -e mended"
  };

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("resumed");

  private Path home() {
    return muster.directory().resolve("runs").resolve(name);
  }

  private RunFolder folder(int rank) {
    return new RunPointer(name, "").nodeFolder(home(), new NodeId("n" + rank));
  }

  private MusterProcess begin(int rank, String flags, String... job) {
    var line = "--name %s --checkpoints saved --no-node-trials --node-rank %d %s";
    return run(rank, line.formatted(name, rank, flags), job);
  }

  private MusterProcess run(int rank, String flags, String... job) {
    var words = Stream.concat(Stream.of(("run " + flags).split(" ")), Stream.of(job));
    return muster.command(folder(rank), words.toArray(String[]::new));
  }

  private static void assertEnds(MusterProcess node, int exitCode, String... lines) {
    assertThat(node.awaitExit()).as(node.output()).isEqualTo(exitCode);
    assertThat(node.output()).contains(lines);
  }

  @Test
  void givenStoppedTraining_whenResumedByItsName_thenTheSameNodeContinuesFromTheSavedStep() {
    var first = begin(3, "--standalone --spares 0 --mesh dp", SmallModel.flags(2, 100_000));
    first.awaitProgress("a step", progress -> progress.step() > 0);
    ProcessTable.signal(first.pid(), "TERM");
    assertEnds(first, 143, "the same command resumes the run");
    long saved = first.awaitResult().checkpointStep();
    assertThat(saved).isPositive();

    var resumed = run(3, "--resume " + name + " --workers 1");
    resumed.awaitProgress("a later step", now -> now.step() > saved && now.workers() == 1);
    ProcessTable.signal(resumed.pid(), "TERM");
    assertEnds(resumed, 143, "node n3: ", "step " + saved);
  }

  @Test
  void givenFolderWithoutLine_whenResumed_thenTheJobOfItsMasterServes() throws IOException {
    assertEnds(begin(0, "--nnodes 1 --nproc-per-node 2", SCRIPT), 1, "I am");
    for (var file : List.of("line.conf", "line.json")) { // Earlier releases did not write them.
      Files.delete(folder(0).root().resolve(file));
    }
    Files.createFile(muster.directory().resolve("mended"));

    assertEnds(run(0, "--resume " + name), 0, "node n0: ", "I am 0 of 2", "I am 1 of 2");
  }

  @Test
  void givenFailedRunOfTwoNodes_whenEachResumesIt_thenEachKeepsItsOwnLine() throws IOException {
    var flags = "--nnodes 2 --listen 127.0.0.1:0 --nproc-per-node ";
    var nodes = List.of(begin(0, flags + 1, SCRIPT), begin(1, flags + 2, SCRIPT));
    assertThat(nodes).extracting(MusterProcess::awaitExit).containsOnly(1);
    assertEnds(run(0, "--resume " + name, "true"), 2, "is a different job");
    Files.createFile(muster.directory().resolve("mended"));

    var resume = "--listen 127.0.0.1:0 --resume ";
    var first = run(0, resume + name + " --node-rank 0");
    var second = run(1, resume + folder(1).root());
    assertEnds(first, 0, "I am 0 of 3");
    assertEnds(second, 0, "I am 1 of 3", "I am 2 of 3");
    assertEnds(run(0, resume + home()), 0, "has already succeeded");
  }
}
