package dev.muster.master.report;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFiles;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunFolder;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class RunFolderOutletTest {
  private static final int MANY = 2_000;

  @TempDir Path root;

  private static Progress of(int ranks, long step) {
    var all =
        IntStream.range(0, ranks)
            .mapToObj(rank ->
                new Progress.Rank(rank, "n" + rank + "/0", "n" + rank, rank, step, Map.of()))
            .toList();
    return RunFixtures.calmProgress(
        RunState.RUNNING, "", 1, step, 9, 1.5, 2, "tokens", ranks, ranks, 0, 0, 1, all);
  }

  private static Result succeeded() {
    return RunFixtures.calmResult(
        RunState.SUCCEEDED, 0, "done", 7, 1, 1.5, "", List.of(), null, null, List.of(), 0);
  }

  private long step(RunFolder folder) throws IOException {
    return RunFiles.read(folder.progress(), Progress.class).orElseThrow().step();
  }

  @Test
  void givenALargeRun_whenItEndsRightAfterAReport_thenThatOneIsKept() throws Exception {
    var folder = RunFolder.create(root.resolve("run"));
    try (var outlet = new RunFolderOutlet(folder)) {
      outlet.progress(of(MANY, 6));
      outlet.progress(of(MANY, 7));
      outlet.result(succeeded());
      assertThat(step(folder)).isEqualTo(7);
      outlet.progress(of(MANY, 8));
    }
    assertThat(step(folder)).as("a master that leaves").isEqualTo(8);
  }

  /** Behaves as a disk that has room for the smaller file only. */
  @Test
  void givenProgressThatCannotBeWritten_whenTheRunEnds_thenItsResultIs() throws Exception {
    var folder = RunFolder.create(root.resolve("run"));
    Files.createDirectories(folder.progress().resolve("in the way"));
    try (var outlet = new RunFolderOutlet(folder)) {
      assertThatThrownBy(() -> outlet.progress(of(1, 7))).isInstanceOf(IOException.class);
      assertThatThrownBy(() -> outlet.result(succeeded())).isInstanceOf(IOException.class);
      assertThat(RunFiles.read(folder.result(), Result.class)).contains(succeeded());
    } catch (IOException stillInTheWay) {
      assertThat(folder.result()).exists();
    }
  }
}
