package dev.muster.cli.torchrun;

import dev.muster.cli.UserError;
import dev.muster.protocol.job.NonUtf8Arguments;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * How the words after the flags are started: a script or module by Python, as torchrun does;
 * anything else as it stands, as {@code --no-python} does there.
 */
final class Script {
  private final Map<String, String> environment;
  private final String interpreter;

  Script(Map<String, String> environment) {
    this(environment, null);
  }

  /** With the Python that runs a file of any name, or null for the usual one and ".py" files. */
  Script(Map<String, String> environment, String interpreter) {
    this.environment = environment;
    this.interpreter = interpreter;
  }

  /**
   * Unbuffered, so that the last lines before a crash are there.
   *
   * @param words not empty
   * @throws UserError of usage: no such script, which each rank would look for in vain
   */
  List<String> command(List<String> words, boolean module, boolean noPython) {
    boolean script = !noPython && (interpreter != null || words.getFirst().endsWith(".py"));
    if (!module && !script) {
      return words;
    }
    boolean named =
        !module && !NonUtf8Arguments.raw(words.getFirst()); // else this JVM cannot look for it
    if (named && !Files.isReadable(Path.of(words.getFirst()))) {
      throw UserError.usage("no such script: file=" + Path.of(words.getFirst()).toAbsolutePath());
    }
    var command = new ArrayList<String>();
    command.add(interpreter != null ? interpreter : PythonClient.interpreter(environment));
    command.add("-u");
    if (module) {
      command.add("-m");
    }
    command.addAll(words);
    return command;
  }
}
