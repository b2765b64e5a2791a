package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.attach.ConsoleClient;
import dev.muster.cli.attach.RunChoice;
import java.io.IOException;
import java.nio.file.Files;
import java.nio.file.Path;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;
import java.util.regex.Pattern;

/**
 * An operator of a run whose ranks all restart. Its script waits in step N while a file {@code
 * hold-N} exists, so each operation meets a known step.
 */
final class Operations {
  /** The master refuses an order to save while a periodic checkpoint is due. */
  static final String NO_PERIODIC_CHECKPOINT = "-Dmuster.checkpoint.persist=1h";

  private static final Pattern STEP = Pattern.compile("step (\\d+) will be saved");
  private static final int STEPS_BETWEEN = 4;

  private final MusterRuns muster;
  private MusterProcess run;
  private int held = STEPS_BETWEEN;

  /** Must be created before the run starts. */
  Operations(MusterRuns muster) throws IOException {
    this.muster = muster;
    Files.createFile(holdOf(held));
  }

  /** Pauses and resumes the run, saves a checkpoint, and replaces a rank. */
  void pauseSaveAndReplace(MusterProcess started) throws IOException {
    run = started;
    run.awaitStep(held - 1);
    order("pause", "");
    awaitHalt();
    moveOnTo(held + STEPS_BETWEEN);
    run.awaitProgress("the pause", now -> now.detail().startsWith("paused"));
    assertThat(run.output()).contains("stopped after step " + STEPS_BETWEEN);
    order("resume", "");

    run.awaitStep(held - 1);
    var named = STEP.matcher(order("checkpoint", "")).results().findFirst().orElseThrow();
    int saved = Integer.parseInt(named.group(1));
    moveOnTo(saved + 2);
    run.awaitEvent("checkpoint.committed", event -> event.text().startsWith("step " + saved + " "));

    order("replace", run.awaitStep(held - 1).ranks().getLast().worker());
    run.awaitEvent("generation.formed");
    moveOnTo(held + STEPS_BETWEEN);
    run.awaitStep(held - 1);
  }

  /** Returns the step in which the ranks wait, which a reload lets them complete. */
  int held() {
    return held;
  }

  /** Returns the output of {@code muster reload}. No step is held afterwards. */
  String reload(int exitCode, String... arguments) throws IOException {
    var words = new ArrayList<>(List.of("reload", run.folder().root().toString()));
    words.addAll(List.of(arguments));
    var command = muster.command(run.folder(), words.toArray(String[]::new));
    if (Files.exists(holdOf(held))) {
      awaitHalt();
      Files.delete(holdOf(held));
    }
    assertThat(command.awaitExit()).as(command.output()).isEqualTo(exitCode);
    return command.output();
  }

  private void awaitHalt() {
    for (int rank = 0; rank < 2; rank++) {
      var file = muster.directory().resolve("halted-" + held + "-" + rank);
      run.await(file.toString(), () -> Optional.of(file).filter(Files::exists));
    }
  }

  private String order(String act, String target) throws IOException {
    var console = new ConsoleClient(RunChoice.of(run.folder()).requireConsole());
    var answer = console.order(act, target, console.view().job().generation());
    assertThat(answer.accepted()).as(answer.message()).isTrue();
    return answer.message();
  }

  private void moveOnTo(int step) throws IOException {
    Files.createFile(holdOf(step));
    Files.delete(holdOf(held));
    held = step;
  }

  private Path holdOf(int step) {
    return muster.directory().resolve("hold-" + step);
  }
}
