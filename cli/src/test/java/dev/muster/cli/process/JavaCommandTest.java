package dev.muster.cli.process;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.File;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

class JavaCommandTest {
  @TempDir Path target;

  @Test
  void givenClassesKeptBesideTheJar_whenStarted_thenEveryProcessIsToldOfThem() throws IOException {
    var archive = Files.createFile(target.resolve("muster.jsa"));
    var classPath = target.resolve("muster.jar") + File.pathSeparator + "/own/classes";
    assertThat(JavaCommand.archive(classPath, null)).contains("-XX:SharedArchiveFile=" + archive);
    assertThat(JavaCommand.archive("/usr/share/muster/lib/muster.jar", archive.toString()))
        .contains("-XX:SharedArchiveFile=" + archive);
  }

  @Test
  void givenAnAgent_whenItMaySendStateOverTheNetwork_thenOnlyThenItGetsTheFullCompiler() {
    var quick = "-XX:TieredStopAtLevel=1";
    assertThat(JavaCommand.agent("127.0.0.1", "/shared/llama", "agent")).contains(quick);
    assertThat(JavaCommand.agent("127.0.0.1", "s3://bucket/llama", "agent")).doesNotContain(quick);
    assertThat(JavaCommand.agent("192.0.2.1", "/shared/llama", "agent")).doesNotContain(quick);
  }

  @Test
  void givenAnAgentOfSeveralHosts_whenStarted_thenTheJvmLimitsItsFullCompiler() throws Exception {
    var agent = JavaCommand.agent("192.0.2.1", "/shared/llama", "--version");
    var process = new ProcessBuilder(agent).redirectErrorStream(true).start();
    assertThat(process.inputReader().lines()).contains("2 compiler directives added");
    assertThat(process.waitFor()).isZero();
  }

  @Test
  void givenNoneKept_whenStarted_thenTheClassesOfTheJdkAreUsed() {
    assertThat(JavaCommand.archive(target.resolve("muster.jar").toString(), null)).isEmpty();
    assertThat(JavaCommand.archive("muster.jar", null)).isEmpty();
    assertThat(JavaCommand.archive("muster.jar", "")).isEmpty();
  }
}
