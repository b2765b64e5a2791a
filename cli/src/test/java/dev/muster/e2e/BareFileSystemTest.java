package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.run.RunFolder;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Runs whose folders and checkpoints are on a file system without links and locks. */
@Timeout(Await.TEST_SECONDS)
@Tag("hosts")
class BareFileSystemTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("bare");

  @BeforeEach
  void mount() throws Exception {
    muster.environment("LD_PRELOAD", CompiledLibrary.of("bare_file_system", muster.directory()));
    muster.environment("BARE_FOLDER", muster.directory().toRealPath().toString());
  }

  private Path home() {
    return muster.directory().resolve("runs").resolve(name);
  }

  private MusterProcess node(int rank) {
    var line = new ArrayList<>(List.of("run", "--name", name, "--checkpoints", "saved"));
    line.addAll(List.of("--nnodes", "1:2", "--node-rank", "" + rank, "--listen", "127.0.0.1:0"));
    line.addAll(List.of("--spares", "0", "--no-node-trials", "-Dmuster.job.last-call=200ms"));
    line.addAll(List.of(SmallModel.flags(1, 100_000, SmallModel.SLOW)));
    line.subList(line.indexOf("--workers"), line.indexOf("--workers") + 2).clear();
    var folder = new RunPointer(name, "").nodeFolder(home(), new NodeId("n" + rank));
    return muster.command(folder, line.toArray(String[]::new));
  }

  private static long awaitTraining(MusterProcess node, int workers, long beyond) {
    return node.awaitProgress(
            workers + " workers beyond step " + beyond,
            p ->
                p.step() > beyond
                    && p.ranks().size() == workers
                    && p.ranks().stream().allMatch(rank -> rank.pid() > 0))
        .step();
  }

  @Test
  void givenNamedRun_whenTheMastersNodeDies_thenTheOtherTakesOverAndSaves() throws IOException {
    var saved = muster.directory().resolve("saved").toString();
    var files = Storages.smallFiles(saved);
    var first = node(0);
    first.await("the run begins", () -> files.list("record").stream().findAny());
    var second = node(1);
    long step = awaitTraining(first, 2, awaitTraining(first, 2, 0) + 2);

    ProcessTable.kill(first.pid());
    step = awaitTraining(second, 1, step + 5);
    ProcessHandle.of(second.pid()).orElseThrow().destroy();

    assertThat(second.awaitExit()).isEqualTo(143);
    assertThat(second.output()).contains("the master on n0 is gone");
    assertThat(Storages.open(saved).steps().getLast()).isGreaterThanOrEqualTo(step);
    assertThat(files.read("result.json")).isPresent();
    assertThat(Path.of(saved, ".muster/record/1.json")).as("made without a link").isDirectory();
  }

  @Test
  void givenRunWithoutName_thenItSucceedsAndIsTheLatest() {
    var folder = new RunFolder(home());
    var run =
        muster.command(folder, "run", "--run-dir", home().toString(), "--workers", "1", "true");
    assertThat(run.awaitExit()).as(run.output()).isZero();
    var status = muster.command(folder, "status");
    status.awaitExit();
    assertThat(status.output()).contains(name);
  }
}
