package dev.muster.benchmarks.released;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.build.Releases;
import java.nio.file.Path;
import java.util.zip.ZipFile;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

/** The commands, keys, exit codes, beans, routes and metrics of each release are still there. */
@Tag("slow")
@Tag("gate")
class ReleasedSurfaceTest {
  @ParameterizedTest
  @EnumSource(Surface.class)
  void givenWhatReleasesOffered_whenThisVersionIsListed_thenNoLineIsMissing(
      Surface surface, @TempDir Path scratch) throws Exception {
    var offered = surface.list(scratch);
    // Only classes, flags and application.conf were recorded for the first release.
    for (var release : Releases.ALL.subList(1, Releases.ALL.size())) {
      var released = Releases.lines(release, surface.file());
      assertThat(released).isNotEmpty();
      assertThat(released.stream().filter(line -> !offered.contains(line)))
          .as("lines of released/%s/%s that no longer hold", release, surface.file())
          .isEmpty();
    }
  }

  @Test
  void whenThisVersionIsRecorded_thenItsJarHasTheBeans(@TempDir Path scratch) throws Exception {
    var jar = scratch.resolve("api.jar");
    ApiJar.write(Path.of(".."), jar);
    try (var zip = new ZipFile(jar.toFile())) {
      assertThat(zip.stream()).anyMatch(entry -> entry.getName().endsWith("MXBean.class"));
    }
  }
}
