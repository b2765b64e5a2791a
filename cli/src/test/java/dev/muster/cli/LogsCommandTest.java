package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.console.Screen;
import dev.muster.protocol.run.RunFolder;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.io.PrintWriter;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.nio.file.attribute.FileTime;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;
import picocli.CommandLine;

class LogsCommandTest {
  @TempDir Path temp;

  @Test
  void givenALogOfAnyBytes_whenShown_thenAllOfIt_alsoALastLineWithoutAnEnd() throws Exception {
    var folder = RunFolder.create(temp.resolve("r1"));
    var logs = Files.createDirectories(folder.logs().resolve("n0-0"));
    var printed = "a±\0b\r\n" + "x".repeat(200_000) + "\n\r10%\r20%";
    Files.writeString(logs.resolve("stdout.log"), printed, StandardCharsets.ISO_8859_1);
    var out = new ByteArrayOutputStream();
    var command = new LogsCommand(new Screen(new PrintStream(out, true), 0));
    assertThat(new CommandLine(command).execute("--worker", "n0/0", folder.root().toString()))
        .isZero();
    assertThat(out.toString(StandardCharsets.ISO_8859_1)).isEqualTo(printed + "\n");
  }

  @ParameterizedTest
  @CsvSource({"stderr, stdout", "stdout, stderr"})
  void givenBothStreams_whenShown_thenTheNewestLineIsLast(String older, String newer)
      throws Exception {
    var folder = RunFolder.create(temp.resolve("r1"));
    var logs = Files.createDirectories(folder.logs().resolve("n0-0"));
    var old = Files.writeString(logs.resolve(older + ".log"), "old\nold without an end");
    Files.setLastModifiedTime(old, FileTime.fromMillis(1000));
    Files.writeString(logs.resolve(newer + ".log"), "new\n");
    var out = new ByteArrayOutputStream();
    var terminal = new PrintStream(out, true);
    var command =
        new CommandLine(new LogsCommand(new Screen(terminal, 0)))
            .setErr(new PrintWriter(terminal, true));

    assertThat(command.execute("--worker", "n0/0", folder.root().toString())).isZero();

    assertThat(out.toString(StandardCharsets.UTF_8).lines())
        .containsExactly(
            "muster: all of " + older + ":",
            "old",
            "old without an end",
            "muster: all of " + newer + ":",
            "new");
  }
}
