package dev.muster.worker.process;

import static java.nio.file.StandardCopyOption.COPY_ATTRIBUTES;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.os.UserEnvironment;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import java.util.HashMap;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** The launcher script with a fake JVM, which records how it was started. */
class UserEnvironmentTest {
  private static final Path ROOT = Path.of("..").toAbsolutePath().normalize();

  @TempDir Path temp;

  /** A built checkout, as far as the script looks. */
  private Path launcher() throws IOException {
    var home = Files.createDirectories(temp.resolve("a b/muster"));
    Files.createDirectories(home.resolve("cli/target"));
    Files.createFile(home.resolve("cli/target/muster.jar"));
    Files.createDirectory(home.resolve("scripts"));
    for (var sourced : List.of("scripts/jdk.sh", "scripts/launch.sh", "scripts/classes.sh")) {
      Files.copy(ROOT.resolve(sourced), home.resolve(sourced));
    }
    for (var module :
        List.of(
            "protocol",
            "collectives",
            "link",
            "state",
            "gangs",
            "worker",
            "agent",
            "console",
            "storage-s3",
            "scheduler-kubernetes",
            "master",
            "raft",
            "simulator",
            "planner",
            "trainer")) {
      Files.createDirectory(home.resolve(module));
    }
    var launcher = Files.copy(ROOT.resolve("muster"), home.resolve("muster"));
    var pom = Files.createFile(home.resolve("pom.xml"));
    Files.setLastModifiedTime(pom, FileTime.fromMillis(0));
    Files.createFile(home.resolve("cli/target/muster.built"));
    return launcher;
  }

  private Path jdk() throws IOException {
    var jdk = temp.resolve("jdk");
    Files.createDirectories(jdk.resolve("bin"));
    Files.writeString(jdk.resolve("release"), "JAVA_VERSION=\"25\"\n");
    var note = "#!/bin/sh\ncat /proc/$$/environ >'" + temp + "/noted'\n";
    for (var program : List.of("java", "javac")) {
      var file = Files.writeString(jdk.resolve("bin/" + program), note);
      assertThat(file.toFile().setExecutable(true)).isTrue();
    }
    return jdk;
  }

  private Map<String, String> noted() throws IOException {
    var noted = new HashMap<String, String>();
    for (var entry : Files.readString(temp.resolve("noted"), StandardCharsets.UTF_8).split("\0")) {
      var words = entry.split("=", 2);
      noted.put(words[0], words[1]);
    }
    return noted;
  }

  /** A PATH with only the programs that the script needs. */
  private String withoutGzip() throws IOException {
    var few = Files.createDirectory(temp.resolve("few"));
    for (var program : List.of("base64", "cat", "dirname", "find", "head", "readlink", "sed")) {
      Files.copy(Path.of("/usr/bin", program), few.resolve(program), COPY_ATTRIBUTES);
    }
    return few.toString();
  }

  @ParameterizedTest
  @ValueSource(booleans = {true, false})
  void givenWhatAShellChangesOrDrops_whenRestored_thenRanksHaveTheUsersEnvironment(boolean gzip)
      throws Exception {
    var users =
        Map.of(
            "PATH",
            gzip ? System.getenv("PATH") : withoutGzip(),
            "MUSTER_JAVA_HOME",
            jdk().toString(),
            "BASH_FUNC_module%%",
            "() {  eval x=1\n}",
            "a.b",
            "1=2",
            "target",
            "cpu",
            "EMPTY",
            "",
            "MANY",
            "x".repeat(gzip ? 100_000 : 50_000));
    var builder = new ProcessBuilder(launcher().toString(), "run").redirectErrorStream(true);
    builder.environment().clear();
    builder.environment().putAll(users);
    var process = builder.start();
    assertThat(new String(process.getInputStream().readAllBytes(), StandardCharsets.UTF_8))
        .isEmpty();
    assertThat(process.waitFor()).isZero();

    var ofJvm = noted();
    assertThat(ofJvm).as("a JVM reads all names").containsEntry("LC_ALL", "C.UTF-8");
    UserEnvironment.restore(ofJvm);
    assertThat(ofJvm).isEqualTo(users);
  }

  @Test
  void givenNoLauncher_whenRestored_thenNothingChanges() {
    var environment = new HashMap<>(Map.of("A", "1"));
    UserEnvironment.restore(environment);
    assertThat(environment).isEqualTo(Map.of("A", "1"));
    environment.put(UserEnvironment.VARIABLE, "somebody else's");
    UserEnvironment.restore(environment);
    assertThat(environment).isEqualTo(Map.of("A", "1"));
  }
}
