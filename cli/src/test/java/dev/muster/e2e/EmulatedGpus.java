package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.Programs;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import java.util.Objects;
import org.junit.jupiter.api.Assumptions;

/** The GPU emulator in {@code emulator/}, with the CUDA build of PyTorch that it was built for. */
final class EmulatedGpus {
  static final Path FOLDER = Path.of("..", "emulator").toAbsolutePath().normalize();

  private EmulatedGpus() {}

  /**
   * The variables that {@code emulator/run} sets, {@code PYTHON_EXEC} among them. Skips the test if
   * the emulator is not built.
   */
  static Map<String, String> environment() {
    var build = Objects.requireNonNullElse(System.getenv("GPU_EMULATOR_BUILD"), FOLDER + "/build");
    Assumptions.assumeTrue(
        Files.exists(Path.of(build, "python")), "no GPU emulator (emulator/install.sh builds it)");
    return variables(build);
  }

  /** The same for another set of libraries than {@code pytorch}; fails if there is no build. */
  static Map<String, String> environment(String set) {
    var build = FOLDER.resolve("build").resolve(set);
    assertThat(build.resolve("python")).as("run emulator/install.sh " + set).exists();
    return variables(build.toString());
  }

  private static Map<String, String> variables(String build) {
    var command = List.of("env", "GPU_EMULATOR_BUILD=" + build, FOLDER + "/run", "env", "-0");
    var all = Programs.output(command, Await.LONG).orElseThrow();
    var changed = new HashMap<String, String>();
    for (var entry : all.split("\0")) {
      var pair = entry.split("=", 2);
      if (pair.length == 2 && !pair[1].equals(System.getenv(pair[0]))) {
        changed.put(pair[0], pair[1]);
      }
    }
    changed.keySet().removeAll(List.of("_", "PWD", "SHLVL")); // of the shell
    return changed;
  }
}
