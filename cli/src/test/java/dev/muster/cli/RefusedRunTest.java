package dev.muster.cli;

import static org.assertj.core.api.Assertions.assertThat;

import java.io.IOException;
import java.io.PrintWriter;
import java.io.StringWriter;
import java.net.InetAddress;
import java.net.ServerSocket;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.stream.Stream;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.io.TempDir;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A run that cannot begin gets one message and an exit code, and leaves no folder. */
@Tag("slow")
class RefusedRunTest {
  @TempDir Path temp;

  /** Returns the message. */
  private String refused(int exitCode, String... flags) {
    var folder = temp.resolve("runs/refused");
    var output = new StringWriter();
    var line = MusterCommand.commandLine();
    line.setOut(new PrintWriter(output, true));
    line.setErr(new PrintWriter(output, true));
    var words = Stream.concat(Stream.of("run", "--run-dir", folder.toString()), Stream.of(flags));

    assertThat(line.execute(words.toArray(String[]::new))).as("%s", output).isEqualTo(exitCode);
    assertThat(output.toString()).startsWith("muster: ").doesNotContain("\tat ");
    assertThat(folder).doesNotExist();
    return output.toString();
  }

  @ParameterizedTest
  @CsvSource({
    "2, --wrokers 3,                     unknown flag: --wrokers; did you mean --workers?",
    "2, -Dmuster.job.wrokers=3,          nearest known key: muster.job.workers",
    "2, --fail rank=7@step=3,            expects a rank below muster.job.workers = 4",
    "2, --data no-such-file,             cannot read the data: file=",
    "2, --data /dev/null,                cannot read the data: file=/dev/null",
    "1, --workers 16384 --agents 0 --model mlp -Dmuster.worker.settings.hidden=8192"
        + " -Dmuster.worker.settings.order=64,  not enough space: folder=/dev/shm",
    "2, --workers 1 ./not-there,         no such program: name=./not-there; expected an executable"
        + " file",
  })
  void givenAWrongCommandLine_whenRun_thenOneMessageAndNoFolder(
      int exitCode, String flags, String message) {
    assertThat(refused(exitCode, flags.split(" +"))).contains(message);
  }

  @Test
  void givenACommandThatIsNotThere_whenRun_thenOneMessageAndNothingIsWritten() {
    assertThat(refused(2, "--workers", "2", "--", "no-such-program", "-x"))
        .isEqualTo("muster: no such program: name=no-such-program; looked on the PATH\n");
  }

  @Test
  void givenAnEmptyDataFile_whenRun_thenItIsSaid() throws IOException {
    var empty = Files.createFile(temp.resolve("empty.txt"));
    assertThat(refused(2, "--data", empty.toString())).contains("the data is empty: file=" + empty);
  }

  @Test
  void givenCheckpointsOfAnotherRun_whenANewOneIsToKeepItsOwnThere_thenRefused()
      throws IOException {
    var place = Files.createDirectories(temp.resolve("kept/step-100")).getParent();
    assertThat(refused(2, "--model", "mlp", "--checkpoints", place.toString()))
        .contains("checkpoints of another run are here: place=" + place + " newestStep=100");
  }

  @Test
  void givenAPortInUse_whenListeningOnIt_thenItIsSaid() throws IOException {
    try (var taken = new ServerSocket(0, 1, InetAddress.getLoopbackAddress())) {
      var address = "127.0.0.1:" + taken.getLocalPort();
      assertThat(refused(1, "--model", "mlp", "--listen", address))
          .contains("cannot listen: address=" + address);
    }
  }
}
