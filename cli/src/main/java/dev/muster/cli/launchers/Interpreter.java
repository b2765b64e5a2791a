package dev.muster.cli.launchers;

import dev.muster.cli.torchrun.PythonClient;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Map;
import java.util.Optional;
import java.util.regex.Pattern;
import java.util.stream.Stream;

/** Finds the Python that a launcher is installed in, since that one has the script's libraries. */
final class Interpreter {
  private static final int HEAD_BYTES = 1024;

  /** The first line of an installed command, or the second, which pip and uv use for long paths. */
  private static final Pattern PYTHON =
      Pattern.compile(
          "#!\\s*(/\\S*/python[\\d.]*)\\s|#!/bin/sh\n"
              + "'''exec' ['\"]?(/[^\n"
              + "]*?/python[\\d.]*)['\" ]");

  private Interpreter() {}

  /**
   * Returns PYTHON_EXEC, else the launcher's Python, else that of any script.
   *
   * @param program the launcher as it was typed, or null if it was not
   */
  static String of(String program, Map<String, String> environment) {
    return Optional.ofNullable(environment.containsKey("PYTHON_EXEC") ? null : program)
        .flatMap(name -> file(name, environment.getOrDefault("PATH", "")))
        .flatMap(Interpreter::named)
        .orElseGet(() -> PythonClient.interpreter(environment));
  }

  private static Optional<Path> file(String program, String path) {
    var candidates =
        program.contains("/")
            ? Stream.of(Path.of(program))
            : Stream.of(path.split(":")).map(folder -> Path.of(folder, program));
    return candidates
        .filter(file -> Files.isRegularFile(file) && Files.isExecutable(file))
        .filter(file -> !Files.exists(file.resolveSibling(Shims.MARK)))
        .findFirst();
  }

  private static Optional<String> named(Path command) {
    try (var in = Files.newInputStream(command)) {
      var match = PYTHON.matcher(new String(in.readNBytes(HEAD_BYTES), StandardCharsets.UTF_8));
      return match.lookingAt()
          ? Optional.of(match.group(1) != null ? match.group(1) : match.group(2))
          : Optional.empty();
    } catch (IOException unreadable) {
      return Optional.empty();
    }
  }
}
