package dev.muster.storage.s3;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.state.storage.Checkpoints;
import dev.muster.state.storage.Storages;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Path;
import java.util.Map;

/** Writes a checkpoint in a JVM of its own, because credentials come from the environment. */
final class SavingProcess {
  private SavingProcess() {}

  static void main(String[] arguments) throws IOException {
    Checkpoints.write(Storages.open(arguments[0]), 1, 1, 1);
  }

  static void assertSaves(String uri, Path home, Map<String, String> variables) throws Exception {
    var builder =
        new ProcessBuilder(
            Path.of(System.getProperty("java.home"), "bin", "java").toString(),
            "-XX:TieredStopAtLevel=1",
            "-cp",
            System.getProperty("java.class.path"),
            SavingProcess.class.getName(),
            uri);
    builder.environment().clear();
    builder
        .environment()
        .putAll(Map.of("HOME", home.toString(), "AWS_EC2_METADATA_DISABLED", "true"));
    builder.environment().putAll(variables);
    var process = builder.redirectOutput(ProcessBuilder.Redirect.DISCARD).start();
    var errors = new String(process.getErrorStream().readAllBytes(), StandardCharsets.UTF_8);
    assertThat(process.waitFor()).as(errors).isZero();
  }
}
