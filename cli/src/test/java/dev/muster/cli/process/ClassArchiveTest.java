package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Which archive {@code scripts/classes.sh} chooses in an installation, and when it makes one. */
@Timeout(60)
class ClassArchiveTest {
  /** An installation as {@code package.sh} leaves it, whose {@code archive.sh} counts its calls. */
  private static final String INSTALLED =
      """
      set -eu
      . "$1"
      home="$PWD/a b" kept=cache JDK=none
      jar=$home/lib/muster.jar
      mkdir -p "$home/lib" "$home/scripts"
      printf '#!/bin/sh\\necho made; touch "$4"\\n' >"$home/scripts/archive.sh"
      chmod +x "$home/scripts/archive.sh"
      touch "$jar" "$home/lib/other.jar" "$home/lib/muster.jsa"
      date_jars "$home/lib"
      jars_key "$home/lib" >"$home/lib/muster.jsa.key"
      show() { find_archive; make_archive; echo "${archive#"$home"/}"; }
      """;

  @TempDir Path folder;

  private String after(String lines) throws Exception {
    var script = Path.of("../scripts/classes.sh").toAbsolutePath().toString();
    var shell =
        new ProcessBuilder("sh", "-c", INSTALLED + lines, "sh", script)
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .start();
    var printed = new String(shell.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(shell.waitFor()).as(printed).isZero();
    return printed;
  }

  @Test
  void givenJarsWithTheDateOfTheirInstallation_whenStarted_thenTheShippedArchiveIsUsed()
      throws Exception {
    assertThat(after("show; touch \"$home\"/lib/*.jar; show; stat -c %Y \"$jar\""))
        .isEqualTo("lib/muster.jsa\nlib/muster.jsa\n1700000000\n");
  }

  @Test
  void givenJarsThatCannotBeDated_whenStartedTogether_thenOneArchiveIsMadeInTheCache()
      throws Exception {
    var printed = after("touch \"$jar\"; date_jars() { false; }; show & show; wait");
    assertThat(printed.lines().filter("made"::equals)).hasSize(1);
    assertThat(printed.lines().filter(line -> line.startsWith("cache/muster-"))).hasSize(2);
  }

  @Test
  void givenAddedJars_whenStarted_thenEachSetOfJarsHasItsOwnArchive() throws Exception {
    var printed = after("touch \"$home/lib/a.jar\"; show; echo new >\"$home/lib/a.jar\"; show");
    assertThat(printed.lines().filter(line -> line.startsWith("cache/")).distinct()).hasSize(2);
  }

  @Test
  void givenAddedJarsAndNoCache_whenStarted_thenNoArchiveIsNamed() throws Exception {
    assertThat(after("kept=; touch \"$home/lib/a.jar\"; show")).isEqualTo("\n");
  }
}
