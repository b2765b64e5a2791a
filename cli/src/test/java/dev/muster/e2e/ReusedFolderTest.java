package dev.muster.e2e;

import static java.nio.file.StandardCopyOption.ATOMIC_MOVE;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** A run folder is deleted, and a new run gets its path. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class ReusedFolderTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenUnsavedSnapshotOfTheDeletedRun_thenTheNewRunStartsFromStepZero() throws IOException {
    var storage = muster.directory().resolve("storage");
    Files.createSymbolicLink(storage, Files.createDirectory(storage.resolveSibling("disk")));
    var earlier = muster.run(SmallModel.flags(2, 1_000_000, "--checkpoints", storage.toString()));
    earlier.awaitStep(20);
    Files.move(Files.createFile(storage.resolveSibling("no-disk")), storage, ATOMIC_MOVE);
    ProcessTable.signal(earlier.pid(), "TERM");
    earlier.awaitExit();
    assertThat(earlier.output()).contains("stays in the memory");
    Folders.delete(earlier.folder().root());

    var run = startIn(earlier.folder());

    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("training starts").doesNotContain("resumes");
    assertThat(run.awaitResult().steps()).isEqualTo(10);
  }

  @Test
  void givenTheDeletedRunStillTrains_thenTheNewRunIsRefused() {
    var earlier = muster.run(SmallModel.flags(2, 1_000_000));
    earlier.awaitStep(5);
    var command = ProcessHandle.of(earlier.pid()).orElseThrow();
    var processes = Stream.concat(Stream.of(command), command.descendants()).toList();
    processes.forEach(each -> ProcessTable.signal(each.pid(), "STOP")); // or they recreate it
    try {
      Folders.delete(earlier.folder().root());

      var run = startIn(earlier.folder());

      assertThat(run.awaitExit()).isEqualTo(2);
      assertThat(run.output()).contains("is still running");
      assertThat(earlier.folder().root()).doesNotExist();
    } finally {
      processes.forEach(each -> ProcessTable.signal(each.pid(), "CONT"));
    }
    earlier.awaitEvent("files.lost", event -> event.text().contains("was deleted"));
    ProcessTable.signal(earlier.pid(), "TERM");
    earlier.awaitExit();
    assertThat(earlier.awaitResult().checkpointStep()).isGreaterThanOrEqualTo(5);
  }

  private MusterProcess startIn(RunFolder folder) {
    var line = Stream.of("run", "--run-dir", folder.root().toString());
    var flags = Stream.of(SmallModel.flags(2, 10));
    return muster.command(folder, Stream.concat(line, flags).toArray(String[]::new));
  }
}
