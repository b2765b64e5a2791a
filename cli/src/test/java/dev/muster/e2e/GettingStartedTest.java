package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.process.JavaCommand;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.regex.Pattern;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Follows docs/getting-started.md as it stands, from the section after the installation. */
@Timeout(Await.TEST_SECONDS)
@Tag("scripts")
@Tag("gate")
class GettingStartedTest {
  private static final Pattern BLOCK =
      Pattern.compile("(?s)(?:`([\\w.]+)`:\n\n)?```(python|bash|text)\n(.*?)```");

  @TempDir Path folder;

  @Test
  void givenThePage_whenItsCommandsAreTyped_thenTheyEndAsItShows() throws Exception {
    var page = Files.readString(Path.of("..", "docs", "getting-started.md"));
    var blocks = BLOCK.matcher(page.substring(page.indexOf("\n## ", page.indexOf("## Install"))));
    var output = "";
    while (blocks.find()) {
      var text = blocks.group(3);
      switch (blocks.group(2)) {
        case "python" -> Files.writeString(folder.resolve(blocks.group(1)), text);
        case "bash" -> output = shell(text);
        default -> assertThat(shape(output)).contains(shape(text.lines().toList().getLast()));
      }
    }
    assertThat(folder.resolve("model.safetensors")).isNotEmptyFile();
    assertThat(folder.resolve("runs/demo/report.html")).isNotEmptyFile();
  }

  /** Without what differs between runs: times with a fraction, and the padding of tables. */
  private static String shape(String output) {
    return output.replaceAll("[\\d:]+\\.\\d+", "N").replaceAll(" +", " ").strip();
  }

  private String shell(String commands) throws Exception {
    var script = "m=(\"$@\"); muster() { \"${m[@]}\" \"$@\"; }\n" + commands;
    var command = new ArrayList<>(List.of("bash", "-ec", script, "bash"));
    command.addAll(JavaCommand.service("run"));
    command.removeLast(); // the page names the subcommand
    var log = folder.resolve("output.log");
    var builder =
        new ProcessBuilder(command)
            .directory(folder.toFile())
            .redirectErrorStream(true)
            .redirectOutput(log.toFile());
    builder.environment().put("PYTHON_EXEC", Torch.python());
    builder.environment().put("PYTHONPATH", Path.of("..", "python").toAbsolutePath().toString());
    builder.environment().put("XDG_CACHE_HOME", folder.resolve("cache").toString());
    var process = builder.start();
    try {
      int exitCode = process.waitFor();
      var output = Files.readString(log);
      assertThat(exitCode).as(commands + output).isZero();
      return output;
    } finally {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
    }
  }
}
