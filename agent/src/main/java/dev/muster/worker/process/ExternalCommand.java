package dev.muster.worker.process;

import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import java.util.Optional;
import java.util.concurrent.TimeUnit;
import java.util.stream.Stream;

/** Programs of the machine that are asked for something and end at once. */
public final class ExternalCommand {
  private static final long SECONDS = 10;

  private ExternalCommand() {}

  /** Where it is, by the search path of this process. */
  public static Optional<Path> find(String name) {
    return Stream.of(System.getenv().getOrDefault("PATH", "").split(File.pathSeparator))
        .filter(folder -> !folder.isEmpty())
        .map(folder -> Path.of(folder, name))
        .filter(Files::isExecutable)
        .findFirst();
  }

  /**
   * What it prints to standard output.
   *
   * @throws IOException it cannot be started, fails, or takes longer than 10 s
   */
  public static String ask(List<String> command) throws IOException {
    var answer = run(command);
    if (answer.exitCode() != 0) {
      throw new IOException(
          "failed, exit=%d: command=%s".formatted(answer.exitCode(), String.join(" ", command)));
    }
    return answer.text();
  }

  /** How a program ended, and what it printed to standard output. */
  public record Answer(int exitCode, String text) {}

  /**
   * Runs a program whose output matters even if it fails.
   *
   * @throws IOException it cannot be started, or takes longer than 10 s
   */
  public static Answer run(List<String> command) throws IOException {
    var answer = Files.createTempFile("muster", ".txt");
    try {
      var process =
          new ProcessBuilder(command)
              .redirectInput(Redirect.from(new File("/dev/null")))
              .redirectOutput(answer.toFile())
              .redirectError(Redirect.DISCARD)
              .start();
      boolean ended = process.waitFor(SECONDS, TimeUnit.SECONDS);
      process.destroyForcibly();
      if (!ended) {
        throw new IOException(
            "no answer in %d s: command=%s".formatted(SECONDS, String.join(" ", command)));
      }
      return new Answer(
          process.exitValue(), new String(Files.readAllBytes(answer), StandardCharsets.UTF_8));
    } catch (InterruptedException e) {
      Thread.currentThread().interrupt();
      throw new IOException("interrupted: command=" + command.getFirst(), e);
    } finally {
      Files.deleteIfExists(answer);
    }
  }
}
