package dev.muster.e2e;

import dev.muster.cli.process.Programs;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Optional;
import java.util.TreeMap;
import java.util.stream.Stream;
import org.junit.jupiter.api.Assumptions;

/** The PyTorch of this machine, and scripts under its torchrun. */
final class Torch {
  /** Of each run. */
  static final int RANKS = 2;

  /** That of the distribution, whose PyTorch is 1.13 on Debian 12: the oldest that is supported. */
  static final String OLDEST = "/usr/bin/python3";

  private static final Map<String, Optional<String>> VERSIONS = new HashMap<>();

  private Torch() {}

  /** A Python that has it; without one the test is skipped. */
  static String python() {
    var python =
        Stream.of(Optional.ofNullable(System.getenv("PYTHON_EXEC")).orElse("python3"), OLDEST)
            .filter(candidate -> version(candidate).isPresent())
            .findFirst();
    Assumptions.assumeTrue(python.isPresent(), "no PyTorch (PYTHON_EXEC names a Python with it)");
    return python.get();
  }

  /** The same, if its PyTorch has device meshes and FSDP2. */
  static String current() {
    var version = Runtime.Version.parse(version(python()).orElseThrow().replaceAll("\\.0$", ""));
    Assumptions.assumeTrue(
        version.compareTo(Runtime.Version.parse("2.6")) >= 0, "PyTorch is older than 2.6");
    return python();
  }

  /** For tests of Muster rather than of PyTorch: 1.13 imports in a third of the time of 2.13. */
  static String quickest() {
    return hasOldest() ? OLDEST : python();
  }

  private static boolean hasOldest() {
    return version(OLDEST).equals(Optional.of("1.13"));
  }

  /** A Python with PyTorch 1.13. */
  static String oldest() {
    Assumptions.assumeTrue(hasOldest(), "no PyTorch 1.13 for " + OLDEST);
    return OLDEST;
  }

  /** Major and minor; read from the package's metadata, since an import takes seconds. */
  private static Optional<String> version(String python) {
    var ask = "import importlib.metadata as m; print(*m.version('torch').split('.')[:2], sep='.')";
    return VERSIONS.computeIfAbsent(
        python,
        p ->
            Optional.of(p)
                .filter(Programs::executable)
                .flatMap(found -> Programs.output(List.of(found, "-c", ask), Await.LONG))
                .map(String::strip));
  }

  /** Of the test resources. */
  static Path script(String name) {
    try {
      return Path.of(Torch.class.getResource("/torchrun/" + name).toURI());
    } catch (java.net.URISyntaxException e) {
      throw new AssertionError(e);
    }
  }

  /**
   * How a script ended.
   *
   * @param logs what each local rank left: file name under the rank to its bytes
   */
  record Ended(int exitCode, TreeMap<String, byte[]> logs) {
    String text(int localRank, String file) {
      return new String(logs.getOrDefault(localRank + "/" + file, new byte[0]));
    }

    /** From the folder that holds {@code ID/attempt_0}. */
    static Ended of(int exitCode, Path folder) throws IOException {
      var logs = new TreeMap<String, byte[]>();
      try (var ids = Files.list(folder)) {
        var attempt = ids.findFirst().orElseThrow().resolve("attempt_0");
        try (var files = Files.walk(attempt, java.nio.file.FileVisitOption.FOLLOW_LINKS)) {
          for (var file : files.filter(Files::isRegularFile).toList()) {
            logs.put(attempt.relativize(file).toString(), Files.readAllBytes(file));
          }
        }
      }
      return new Ended(exitCode, logs);
    }
  }

  /**
   * All output goes to files: of 1.13 under Python 3.11 neither {@code -r 3} nor the default of
   * these flags can be read, {@code -r 1 -t 2} can.
   */
  static Ended run(Path directory, int port, List<String> words) throws Exception {
    var logs = Files.createDirectories(directory.resolve("torchrun-logs"));
    var command =
        new ArrayList<>(
            List.of(quickest(), "-m", "torch.distributed.run", "--nproc_per_node", "" + RANKS));
    command.addAll(
        List.of("-r", "1", "-t", "2", "--log_dir", logs.toString(), "--master_port", "" + port));
    command.addAll(words);
    var builder =
        new ProcessBuilder(command)
            .directory(directory.toFile())
            .redirectErrorStream(true)
            .redirectOutput(directory.resolve("torchrun.log").toFile());
    builder.environment().put("PYTHON_EXEC", quickest()); // torchrun starts its ranks with that
    return Ended.of(builder.start().waitFor(), logs);
  }
}
