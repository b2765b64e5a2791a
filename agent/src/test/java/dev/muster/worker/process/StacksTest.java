package dev.muster.worker.process;

import static org.assertj.core.api.Assertions.assertThat;
import static org.assertj.core.api.Assertions.assertThatThrownBy;

import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.concurrent.TimeUnit;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.io.TempDir;

/** Real processes say where they are, and go on. */
@Timeout(120)
class StacksTest {
  private static final Path PRELOAD = Path.of("..", "python", "muster", "preload").toAbsolutePath();

  @TempDir Path temp;

  private Process start(String... command) throws IOException {
    return new ProcessBuilder(command).redirectError(temp.resolve("err").toFile()).start();
  }

  /** Its first line says that it is ready. */
  private static void awaitReady(Process process) throws IOException {
    assertThat(process.inputReader().readLine()).isEqualTo("ready");
  }

  private String script() throws IOException {
    var script = temp.resolve("stuck.py");
    Files.writeString(
        script,
        """
        import sys
        sys.path.insert(0, %s)
        import muster_stack

        def waits_for_a_line():
            print("ready", flush=True)
            sys.stdin.readline()

        muster_stack.begin()
        muster_stack.begin()
        waits_for_a_line()
        """
            .formatted("'" + PRELOAD + "'"));
    return script.toString();
  }

  @Test
  void givenAPythonProcess_whenAskedTwice_thenItSaysWhereItIsAndGoesOn() throws Exception {
    var process = start("/usr/bin/python3", script());
    try {
      awaitReady(process);
      for (int i = 0; i < 2; i++) {
        assertThat(Stacks.of(process.pid()))
            .startsWith("Current thread")
            .contains("in waits_for_a_line")
            .containsOnlyOnce("Current thread");
      }
      process.getOutputStream().write('\n');
      process.getOutputStream().flush();
      assertThat(process.waitFor(60, TimeUnit.SECONDS)).isTrue();
      assertThat(process.exitValue()).isZero();
    } finally {
      process.destroyForcibly();
    }
  }

  @Test
  void givenAShellThatStartedPython_whenAsked_thenItsChildSays() throws Exception {
    var process = start("/bin/sh", "-c", "/usr/bin/python3 \"$0\"; true", script());
    try {
      awaitReady(process);
      assertThat(Stacks.of(process.pid())).startsWith("process ").contains("in waits_for_a_line");
    } finally {
      process.descendants().forEach(ProcessHandle::destroyForcibly);
      process.destroyForcibly();
    }
  }

  @Test
  void givenThisJvm_whenAsked_thenItsThreadsSay() throws Exception {
    assertThat(Stacks.of(ProcessHandle.current().pid()))
        .contains("givenThisJvm_whenAsked_thenItsThreadsSay");
  }

  /** The signal would end it. */
  @Test
  void givenAnyOtherProgram_whenAsked_thenItIsLeftAlone() throws Exception {
    var process = start("/bin/sleep", "60");
    try {
      assertThatThrownBy(() -> Stacks.of(process.pid()))
          .isInstanceOf(IOException.class)
          .hasMessageContaining("is no JVM, and no Python");
      assertThat(process.isAlive()).isTrue();
    } finally {
      process.destroyForcibly();
    }
  }
}
