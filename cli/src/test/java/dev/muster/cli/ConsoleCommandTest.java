package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.nio.file.Files;
import java.nio.file.Path;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;

/** {@code muster console} and {@code muster top} of runs whose master is gone. */
@Tag("slow")
@Tag("gate")
class ConsoleCommandTest {
  private static final String EVENTS =
      """
      {"atEpochMillis":1000,"topic":"node.registered","text":"n0","fields":{"node":"n0","slots":2}}
      {"atEpochMillis":2000,"topic":"job.detail","text":"waiting","fields":{"doing":"waiting"}}
      {"atEpochMillis":3000,"topic":"torn
      """;

  @TempDir private Path temp;
  private final StringWriter out = new StringWriter();
  private final StringWriter err = new StringWriter();
  private RunFolder folder;

  @BeforeEach
  void create() throws IOException {
    folder = RunFolder.create(temp.resolve("r1"));
    Files.writeString(folder.job(), "muster.worker.command = [\"true\"]");
  }

  private int execute(String... arguments) {
    return MusterCommand.commandLine(arguments)
        .setOut(new PrintWriter(out, true))
        .setErr(new PrintWriter(err, true))
        .execute(arguments);
  }

  /** The run's master was killed, or is of a version that wrote no page. */
  @Test
  void givenARunWithoutAPage_whenShown_thenItIsMadeOfItsEvents() throws IOException {
    Files.writeString(folder.events(), EVENTS.stripTrailing());
    assertThat(execute("console", "--no-browser", folder.root().toString()))
        .as(err.toString())
        .isZero();
    assertThat(out.toString().strip()).isEqualTo(folder.report().toString());
    assertThat(folder.report()).content().contains("Run <b>r1</b>", "waiting");
  }

  @Test
  void givenARunThatHasToldNothing_whenShown_thenThatIsSaid() {
    assertThat(execute("console", "--no-browser", folder.root().toString())).isEqualTo(1);
    assertThat(err.toString()).contains("nothing to show yet");
  }

  @Test
  void givenNoTerminal_whenWatched_thenTheMasterIsNotBlamed() {
    assertThat(execute("top", folder.root().toString())).isEqualTo(2);
    assertThat(err.toString()).contains("needs a terminal", "--once").doesNotContain("master");
  }

  @Test
  void givenNoLivingMaster_whenWatched_thenThatIsSaid() {
    assertThat(execute("top", "--once", folder.root().toString())).isEqualTo(1);
    assertThat(err.toString()).contains("the run has no master yet");
    assertThat(execute("top", "--json", folder.root().toString())).isEqualTo(2);
  }
}
