package dev.muster.cli.build;

import java.io.IOException;
import java.io.UncheckedIOException;
import java.nio.charset.StandardCharsets;
import java.util.List;
import java.util.Objects;

/**
 * What released versions offered, kept in {@code src/test/resources/released/COMMIT}. {@code
 * scripts/record-release.sh} adds a release.
 */
public final class Releases {
  /** Commits whose users were promised that their programs and files keep working, oldest first. */
  public static final List<String> ALL = commits();

  private Releases() {}

  private static List<String> commits() {
    try (var in = Releases.class.getResourceAsStream("/released/all.txt")) {
      return new String(in.readAllBytes(), StandardCharsets.UTF_8).lines().toList();
    } catch (IOException e) {
      throw new UncheckedIOException(e);
    }
  }

  /** One of the files that the release left, whole. */
  public static byte[] bytes(String release, String file) throws IOException {
    var name = "/released/" + release + "/" + file;
    try (var in = Releases.class.getResourceAsStream(name)) {
      return Objects.requireNonNull(in, name).readAllBytes();
    }
  }

  /** The lines of one of its text files. */
  public static List<String> lines(String release, String file) throws IOException {
    return new String(bytes(release, file), StandardCharsets.UTF_8).lines().toList();
  }
}
