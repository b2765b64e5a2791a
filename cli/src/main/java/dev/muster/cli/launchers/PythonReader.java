package dev.muster.cli.launchers;

import com.fasterxml.jackson.databind.JsonNode;
import com.fasterxml.jackson.databind.ObjectMapper;
import dev.muster.cli.UserError;
import dev.muster.cli.torchrun.PythonClient;
import java.io.File;
import java.io.IOException;
import java.lang.ProcessBuilder.Redirect;
import java.nio.charset.StandardCharsets;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;

/**
 * A script of {@code muster/_launchers}, which lets an installed program read its own line.
 *
 * @param program its name in messages
 */
record PythonReader(String program, String script, Map<String, String> environment) {
  /**
   * Runs the script. Its answer is the last line of its output, after what imports print.
   *
   * @param first the script's argument before the words of the request
   * @throws UserError if it fails or refuses the line
   */
  JsonNode ask(Launcher.Request request, String... first) {
    var reader =
        PythonClient.folder(System.getProperty("muster.home"))
            .orElseThrow(() ->
                UserError.failed("this installation lacks Muster's Python package; reinstall it"))
            .resolve("muster/_launchers/" + script);
    var command = new ArrayList<>(List.of(request.python(), reader.toString()));
    command.addAll(List.of(first));
    command.addAll(request.words());
    var builder =
        new ProcessBuilder(command)
            .redirectInput(new File("/dev/null"))
            .redirectError(Redirect.INHERIT);
    builder.environment().putAll(environment);
    try {
      var process = builder.start();
      var output = new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8);
      int code = process.onExit().join().exitValue();
      if (code != 0 || output.isBlank()) {
        throw UserError.failed(
            "%s could not read its line: python=%s exitCode=%d; its error is above"
                .formatted(program, request.python(), code));
      }
      var answer = new ObjectMapper().readTree(output.strip().lines().toList().getLast());
      if (answer.has("refusal")) {
        throw UserError.usage(answer.get("refusal").asText());
      }
      return answer;
    } catch (IOException e) {
      throw UserError.usage(
          "cannot ask %s: python=%s cause=%s; set PYTHON_EXEC to a Python that has it"
              .formatted(program, request.python(), e.getMessage()));
    }
  }
}
