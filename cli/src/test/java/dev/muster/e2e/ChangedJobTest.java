package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.rendezvous.RunPointer;
import dev.muster.protocol.NodeId;
import dev.muster.suite.RoutineCases;
import java.io.IOException;
import java.nio.charset.StandardCharsets;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.Optional;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.ValueSource;

/** A named run continues only the job that it began, and has succeeded only as that job. */
@Timeout(Await.TEST_SECONDS)
@Tag("resumes")
class ChangedJobTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private final String name = ProcessTable.unique("changed");
  private Path checkout;

  @BeforeEach
  void givenJob() throws IOException {
    muster.environment("PYTHON_EXEC", Libraries.python("frameworks"));
    checkOut("first");
  }

  /** Another folder with new time stamps and without the run folder, as on another host. */
  private void checkOut(String folder) throws IOException {
    checkout = Files.createDirectory(muster.directory().resolve(folder));
    muster.workIn(checkout);
    write("train.py", Files.readString(Torch.script("changing_job.py")));
    write("train.sh", "exec \"$PYTHON_EXEC\" train.py in_place");
    write("config.json", "{\"target\": 1}");
    write("data.txt", "1 2 3");
    write("progress.json", "of " + folder);
  }

  private void write(String file, String text) throws IOException {
    Files.writeString(checkout.resolve(file), text);
  }

  private void edit(String from, String to) throws IOException {
    write("train.py", Files.readString(checkout.resolve("train.py")).replace(from, to));
  }

  private MusterProcess start(String rest) {
    var home = checkout.resolve("runs").resolve(name);
    var line = "run --name %s --checkpoints %s --node-rank 0 --nnodes 1 --spares 0 %s";
    var words = line.formatted(name, muster.directory().resolve("saved"), rest).split(" ");
    return muster.command(new RunPointer(name, "").nodeFolder(home, new NodeId("n0")), words);
  }

  private String exits(int code, String line) {
    var run = start(line);
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(code);
    return run.output();
  }

  private void stopsInStep(int step, String line) throws IOException {
    write("hold-" + step, "");
    var run = start(line);
    run.await(
        "the step",
        () -> Optional.of(run.output()).filter(out -> out.contains("trained step " + step + ".")));
    ProcessHandle.of(run.pid()).orElseThrow().destroy();
    run.await(
        "the stop",
        () ->
            run.events().stream()
                .filter(event -> event.topic().matches("job.(draining|ending)"))
                .findFirst());
    Files.delete(checkout.resolve("hold-" + step));
    assertThat(run.awaitExit()).isEqualTo(143);
  }

  @ParameterizedTest
  @RoutineCases({3, 4})
  @ValueSource(
      strings = {
        "--elastic train.py in_place",
        "--elastic --no-python sh train.sh",
        "--elastic train.py trainer",
        "train.py from_memory"
      })
  void givenStoppedRun_thenChangesAreRefusedAndWhatIsNoChangeContinues(String script)
      throws IOException {
    var line = "--nproc-per-node 2 " + script;
    stopsInStep(10, line);

    write("config.json", "{\"target\": 2}");
    write("data.txt", "1 2 4");
    assertThat(exits(2, line))
        .contains("Changed: config.json, data.txt.", "--accept-changes", name + " --to 0")
        .doesNotContain("trained step", "restarted");

    checkOut("second");
    edit("SEED = 7", "SEED = 8");
    assertThat(exits(2, line)).contains("Changed: the initial weights.");

    edit("SEED = 8", "SEED = 7  # as before");
    assertThat(exits(0, line)).contains("trained step 199.").doesNotContain("trained step 5.");
    try (var files = Files.walk(muster.directory().resolve("saved/.muster/job"))) {
      assertThat(files.filter(Files::isRegularFile))
          .isNotEmpty()
          .allSatisfy(
              file -> assertThat(file).content(StandardCharsets.ISO_8859_1).doesNotContain("data"));
    }
    assertThat(exits(0, line)).contains("has already succeeded");
  }

  @Test
  void givenFlagThatStaysInTheLine_thenItAcceptsOneChangeAndRefusesTheNextOnce()
      throws IOException {
    var line = "--nproc-per-node 1 train.py from_memory";
    stopsInStep(5, line);
    write("data.txt", "4");
    stopsInStep(100, "--accept-changes " + line);

    write("data.txt", "5");
    assertThat(exits(2, "--accept-changes " + line)).contains("Changed: data.txt");
    assertThat(exits(0, "--accept-changes " + line))
        .contains("with these changes: data.txt")
        .doesNotContain("trained step 90.");
  }

  @Test
  void givenPlainScriptThatHasSucceeded_whenItIsEdited_thenItIsRefusedOrRunAgain()
      throws IOException {
    var line = "--nproc-per-node 1 train.py";
    write("helper.py", "WORD = 'first'");
    write("train.py", "import helper; print(helper.WORD, open('data.txt').read())");
    exits(0, line);
    write("data.txt", "1 2 3");
    assertThat(exits(0, line)).contains("has already succeeded");

    write("helper.py", "WORD = 'second'");
    write("data.txt", "4");
    assertThat(exits(2, line)).contains("Changed: data.txt, helper.py.");
    assertThat(exits(0, "--accept-changes " + line)).contains("second 4");
    assertThat(exits(0, "--accept-changes " + line)).contains("has already succeeded");
  }
}
