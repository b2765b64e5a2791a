package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.time.Duration;
import java.time.Instant;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class EarlierFilesTest {
  private static final Instant BEGAN = Instant.ofEpochSecond(1000);
  private static final Duration MINUTE = Duration.ofMinutes(1);

  @TempDir Path working;

  private Path write(String name, String text) throws IOException {
    Files.createDirectories(working.resolve(name).getParent());
    return Files.writeString(working.resolve(name), text);
  }

  @Test
  void givenFilesOfAnAttempt_whenKept_thenSmallOnesAreCopiedAndLargeOnesLinked()
      throws IOException {
    Files.setLastModifiedTime(write("data.txt", "old"), FileTime.fromMillis(0));
    write("runs/a/job.conf", "of Muster");
    var best = write("best", "small");
    var large = write("out/step-9/weights", "more than is copied");
    var kept = working.resolve("runs/a/kept");

    var line = new EarlierFiles(working, 10, MINUTE).keep(BEGAN, kept);

    assertThat(line.orElseThrow()).contains("kept in " + kept, "1 large ones are hard links");
    assertThat(Files.isSameFile(large, kept.resolve("out/step-9/weights"))).isTrue();
    assertThat(best).hasContent("small");
    Files.writeString(best, "worse");
    assertThat(kept.resolve("best")).hasContent("small");
    assertThat(kept.toFile().list()).containsExactlyInAnyOrder("best", "out");
  }

  @Test
  void givenNoFiles_whenKept_thenNothingIsSaidOrMade() {
    assertThat(new EarlierFiles(working, 10, MINUTE).keep(BEGAN, working.resolve("kept")))
        .isEmpty();
    assertThat(working).isEmptyDirectory();
  }

  @Test
  void givenSearchThatEndsEarly_thenNoFileIsSaidToBeKept() throws IOException {
    write("best", "small");

    var line = new EarlierFiles(working, 10, Duration.ZERO).keep(BEGAN, working.resolve("kept"));

    assertThat(line.orElseThrow()).contains("may overwrite").doesNotContain("are kept");
  }
}
