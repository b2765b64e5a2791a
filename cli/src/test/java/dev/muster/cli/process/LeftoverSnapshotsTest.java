package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class LeftoverSnapshotsTest {
  @TempDir Path place;

  @Test
  void givenSnapshotsThatStay_thenSoDoesTheMarkOfTheirRun() throws IOException {
    var folder = RunFolder.create(place.resolve("left"));
    var kept = Files.createDirectories(folder.shared().resolve("snapshots-n0"));
    var empty = Files.createDirectories(folder.shared().resolve("snapshots-n1"));
    var staying = List.of(kept.resolve("n0-0.snap"), kept.resolve("owner"));
    for (var file : staying) {
      Files.createFile(file);
    }
    Files.createFile(empty.resolve("owner"));
    try {
      LeftoverSnapshots.freeSharedMemory(folder, false);

      assertThat(staying).allMatch(Files::exists);
      assertThat(empty).doesNotExist();
      assertThat(LeftoverSnapshots.inMemory(folder))
          .singleElement()
          .asString()
          .contains("folder=" + folder.shared());
    } finally {
      LeftoverSnapshots.freeSharedMemory(folder, true);
    }
    assertThat(folder.shared()).doesNotExist();
    assertThat(LeftoverSnapshots.inMemory(folder)).isEmpty();
  }
}
