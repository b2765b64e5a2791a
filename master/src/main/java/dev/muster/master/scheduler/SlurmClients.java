package dev.muster.master.scheduler;

import java.io.IOException;
import java.io.InterruptedIOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Comparator;
import java.util.List;
import java.util.Map;
import java.util.concurrent.TimeUnit;
import java.util.regex.Pattern;

/**
 * Runs Slurm's clients without a shell, and without the variables of the step that calls them:
 * {@code sbatch} would take these variables for options, and hand them to the new job.
 */
class SlurmClients {
  private static final long LIMIT_SECONDS = 60;
  private static final Pattern OF_THIS_STEP =
      Pattern.compile(
          "(?!SLURM_CONF)(SLURMD?|SRUN|SQUEUE|SCANCEL|PMIX?)_.*"
              + "|SBATCH_(ARRAY_INX|DEPENDENCY|WAIT|GPUS_PER_NODE|SEGMENT_SIZE)"
              + "|(CUDA|ROCR|HIP)_VISIBLE_DEVICES|GPU_DEVICE_ORDINAL|ZE_AFFINITY_MASK"
              + "|HOSTNAME|TMPDIR|ENVIRONMENT|MUSTER_SHARED_NOTE|MUSTER_SLURM_.*");

  private final Map<String, String> environment;

  /** Takes the variables that the user's job was started with. */
  SlurmClients(Map<String, String> environment) {
    this.environment = environment;
  }

  String run(String... command) throws IOException {
    return run(List.of(command), Map.of(), "");
  }

  /**
   * Returns the command's standard output. The command runs in an empty folder, where scontrol
   * leaves scripts.
   */
  String run(List<String> command, Map<String, String> extraVariables, String input)
      throws IOException {
    var folder = Files.createTempDirectory("muster-slurm");
    try {
      var builder =
          new ProcessBuilder(command)
              .directory(folder.toFile())
              .redirectInput(
                  Files.writeString(folder.resolve("in"), input, StandardCharsets.ISO_8859_1)
                      .toFile())
              .redirectOutput(folder.resolve("out").toFile())
              .redirectError(folder.resolve("errors").toFile());
      builder.environment().clear();
      builder.environment().putAll(environment);
      builder.environment().keySet().removeIf(name -> OF_THIS_STEP.matcher(name).matches());
      builder.environment().putAll(extraVariables);
      var process = builder.start();
      if (!process.waitFor(LIMIT_SECONDS, TimeUnit.SECONDS)) {
        process.destroyForcibly();
        throw new IOException(
            "%s has not answered in %d s".formatted(command.getFirst(), LIMIT_SECONDS));
      }
      if (process.exitValue() != 0) {
        var words = text(folder.resolve("errors")).strip();
        throw new IOException(words.isEmpty() ? command.getFirst() + " has failed" : words);
      }
      return text(folder.resolve("out"));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new InterruptedIOException("interrupted while " + command.getFirst() + " ran");
    } finally {
      try (var files = Files.walk(folder)) {
        files.sorted(Comparator.reverseOrder()).forEach(file -> file.toFile().delete());
      }
    }
  }

  private static String text(Path file) throws IOException {
    return new String(Files.readAllBytes(file), StandardCharsets.UTF_8);
  }
}
