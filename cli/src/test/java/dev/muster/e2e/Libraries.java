package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import java.nio.file.Path;
import java.util.Map;
import java.util.Objects;

/** The sets of Python libraries in {@code scripts/libraries}, as installed in the user's cache. */
public final class Libraries {
  /** Undoes the variable with which {@code .ci/run} makes full garbage collections rare. */
  static final Map<String, String> STOCK_COLLECTIONS = Map.of("SUITE_RARE_COLLECTIONS", "");

  private Libraries() {}

  /** Returns the Python of a set, and fails the test if the set is not installed. */
  public static String python(String set) {
    var cache =
        Objects.requireNonNullElse(
            System.getenv("XDG_CACHE_HOME"), System.getProperty("user.home") + "/.cache");
    var folder = Path.of(cache, "muster-ci", set);
    assertThat(folder.resolve("installed.txt"))
        .as("the libraries are missing: run scripts/install-libraries.sh " + set)
        .exists();
    return folder.resolve("bin/python").toString();
  }

  /** Returns the Python with today's frameworks, unless the environment names another. */
  public static String frameworks() {
    return Objects.requireNonNullElseGet(
        System.getenv("MUSTER_FRAMEWORKS_PYTHON"), () -> python("frameworks"));
  }
}
