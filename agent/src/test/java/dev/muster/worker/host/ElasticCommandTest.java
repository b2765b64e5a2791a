package dev.muster.worker.host;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.List;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** Which commands under {@code --elastic} get the launcher. */
class ElasticCommandTest {
  @TempDir Path folder;

  private String file(String name, String text) throws IOException {
    var file = Files.writeString(folder.resolve(name), text).toFile();
    assertThat(file.setExecutable(true)).isTrue();
    return file.toString();
  }

  private static String launched(String... words) {
    return ElasticCommand.launched(List.of(words)).map(all -> String.join(" ", all)).orElse("");
  }

  @Test
  void givenScriptOrModule_whenLaunched_thenTheLauncherFollowsTheOptionsOfPython()
      throws IOException {
    var script = file("train.py", "# needs no muster.elastic(train)\nimport transformers\n");
    assertThat(launched("/venv/bin/python3.11", "-u", "-X", "dev", script, "-m", "x"))
        .isEqualTo("/venv/bin/python3.11 -u -X dev -m muster._launch " + script + " -m x");
    assertThat(launched("python", "-m", "pkg.train"))
        .isEqualTo("python -m muster._launch -m pkg.train");
  }

  @Test
  void givenCommandOfPythonPackage_whenLaunched_thenItsInterpreterRunsTheLauncher()
      throws IOException {
    var command = file("trl", "#!/venv/bin/python\nfrom trl.cli import main\n");
    assertThat(launched(command, "sft"))
        .isEqualTo("/venv/bin/python -m muster._launch " + command + " sft");
  }

  @ParameterizedTest
  @ValueSource(
      strings = {
        "import transformers\nfrom muster import elastic\nelastic(f)\n",
        "import muster\n# muster run --elastic (see the README)\n",
        "import muster\nif own:\n    muster.elastic(train)\nelse:\n    Trainer(model).train()\n"
      })
  void givenScriptThatNamesElastic_whenLaunched_thenTheLauncherDecides(String source)
      throws IOException {
    assertThat(launched("python", file("train.py", source))).contains("muster._launch");
  }

  @Test
  void givenNoScript_whenLaunched_thenTheCommandStays() throws IOException {
    assertThat(launched("python", "-c", "pass")).isEmpty();
    assertThat(launched(file("run.sh", "#!/bin/sh\nexec python own.py\n"))).isEmpty();
  }
}
