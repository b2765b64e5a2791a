package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.util.ArrayList;
import java.util.List;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/** A run resumes only its own state, and all of it. */
@Timeout(Await.TEST_SECONDS)
@Tag("frameworks")
class OwnStateTest {
  private static final String SCRIPT = "own_state.py";

  @RegisterExtension final MusterRuns muster = new MusterRuns();

  @Test
  void givenDatedFolderRefusalAndGather_whenRankZeroIsKilled_thenTheOtherKeepsItsProcess() {
    var runs = new FrameworkRuns(muster, SCRIPT, "dated", "refuses", "gathers").withoutSpares();
    var run = runs.elastic("0@step=7");

    runs.assertSameAsTorchrun(run);
    runs.assertSucceeded(run, 1);
    assertThat(runs.processesOf(1)).hasSize(1);
    assertThat(run.output()).contains("new processes work in", "is this run's own output");
  }

  /** The heads make the script one that is restarted as a whole, also under --elastic. */
  @ParameterizedTest
  @CsvSource({"--nnodes=1, refuses", "--elastic, counts"})
  void givenScriptThatAvoidsExistingOutput_whenRequeuedWithoutRunFolder_thenItResumesInItsOwn(
      String flag, String habit) {
    var run = requeuedAt(7, flag, "-Dmuster.checkpoint.memory-every=2", habit, "heads");

    assertThat(run.output()).contains("is this run's own output", "resumed from the snapshot of");
    assertThat(muster.directory().resolve("out2")).doesNotExist();
  }

  @Test
  void givenTrainerWithoutSnapshots_whenRequeuedWithoutRunFolder_thenItResumesFromItsCheckpoint() {
    var run = requeuedAt(7, "--nnodes=1", "-Dmuster.checkpoint.memory-every=0");

    assertThat(run.output()).contains("checkpoint-4, the newest checkpoint of this run");
  }

  @Test
  void givenParametersThatDdpIgnores_whenRankIsKilled_thenEachRankResumesWithItsOwn() {
    var runs = new FrameworkRuns(muster, SCRIPT, "heads").withoutSpares();
    var run = runs.flags("-Dmuster.checkpoint.memory-every=2").elastic("1@step=7");

    runs.assertSameAsTorchrun(run);
    assertThat(runs.assertSucceeded(run, 1).inDoubt()).isEmpty();
    assertThat(run.output())
        .contains("each rank trains its own `head.weight`", "resumed from the snapshot of step");
  }

  /** Both folds have one output folder, so only the stored note tells them apart. */
  @ParameterizedTest
  @CsvSource({"--nnodes=1, its training has ended", "--elastic, now skips its first training"})
  void givenSecondFold_whenRequeuedWithoutRunFolder_thenItGetsNoStateOfTheFirst(
      String flag, String line) {
    var snapshots = "-Dmuster.checkpoint.memory-every=2";
    failsAt(21, flag, snapshots, "folds");
    assertThat(failsAt(19, flag, snapshots, "folds")).contains(line);

    assertThat(ends(flag, snapshots, "folds").output()).contains("resumed from the snapshot");
  }

  @Test
  void givenFailureBetweenTwoFoldsInPlace_whenTheFirstIsSkipped_thenTheSecondGetsNoState()
      throws Exception {
    var snapshots = "-Dmuster.checkpoint.memory-every=2";
    failsBetweenTrainings(snapshots, "folds");

    assertThat(ends("--elastic", snapshots, "folds").output())
        .contains("now skips its first training");
  }

  /** No loop variable tells the trainings apart, so the second may be the first with a new rate. */
  @Test
  void givenFailureBetweenTwoRates_whenTheFirstIsSkipped_thenTheRunIsRefusedOrInDoubt()
      throws Exception {
    var snapshots = "-Dmuster.checkpoint.memory-every=2";
    failsBetweenTrainings(snapshots, "rates");

    var edited = onNewHost("--elastic", snapshots, "rates", "edited");
    assertThat(edited.awaitExit()).as(edited.output()).isEqualTo(2);
    assertThat(edited.output()).contains("a training that had ended", "--accept-changes");

    var run = onNewHost("--elastic", snapshots, "rates");
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(94);
    assertThat(run.output()).contains("may belong to an earlier training");
  }

  @Test
  void givenEndedTrainingWithAcceptedStepsAdded_whenItFailsInThem_thenItResumesWithoutDoubt() {
    var snapshots = "-Dmuster.checkpoint.memory-every=2";
    var first = onNewHost(List.of("--elastic", snapshots));
    assertThat(first.awaitExit()).as(first.output()).isZero();

    muster.environment("FAILS_AT", "19");
    var accepted = List.of("--elastic", snapshots, "--accept-changes");
    var longer = onNewHost(accepted, "longer");
    assertThat(longer.awaitExit()).as(longer.output()).isEqualTo(1);

    muster.environment("FAILS_AT", "never");
    var last = onNewHost("--elastic", snapshots, "longer");
    assertThat(last.awaitExit()).as(last.output()).isZero();
  }

  /** Other data also make the first fold look like a later one, which would begin at step 0. */
  @Test
  void givenTwoFoldsInPlace_whenTheirDataFileHasChanged_thenTheResumeIsRefused() throws Exception {
    var snapshots = "-Dmuster.checkpoint.memory-every=2";
    var rows = Files.writeString(muster.directory().resolve("rows.txt"), "64");
    failsAt(21, "--elastic", snapshots, "folds", "reads");
    Files.delete(muster.directory().resolve("finished0"));
    Files.writeString(rows, "48");

    var run = onNewHost("--elastic", snapshots, "folds", "reads");

    assertThat(run.awaitExit()).as(run.output()).isEqualTo(2);
    assertThat(run.output()).contains("the job has changed", "rows.txt");
  }

  private void failsBetweenTrainings(String snapshots, String habit) throws IOException {
    var breaks = Files.createFile(muster.directory().resolve("breaks"));
    failsAt(99, "--elastic", snapshots, habit);
    Files.delete(breaks);
  }

  /** Returns the second start, which has ended with the results of torchrun. */
  private MusterProcess requeuedAt(int step, String flag, String snapshots, String... habits) {
    failsAt(step, flag, snapshots, habits);
    return ends(flag, snapshots, habits);
  }

  /** The script names the variable, so each start counts as an edited one. Returns the output. */
  private String failsAt(int step, String flag, String snapshots, String... habits) {
    muster.environment("FAILS_AT", String.valueOf(step));
    var run = onNewHost(flag, snapshots, habits);
    assertThat(run.awaitExit()).as(run.output()).isEqualTo(1);
    return run.output();
  }

  private MusterProcess ends(String flag, String snapshots, String... habits) {
    final var runs = new FrameworkRuns(muster, SCRIPT, habits);
    muster.environment("FAILS_AT", "never");
    var run = onNewHost(flag, snapshots, habits);

    assertThat(run.awaitExit()).as(run.output()).isZero();
    assertThat(runs.results()).isEqualTo(runs.underTorchrun());
    return run;
  }

  private MusterProcess onNewHost(String flag, String snapshots, String... habits) {
    return onNewHost(List.of(flag, snapshots), habits);
  }

  private MusterProcess onNewHost(List<String> flags, String... habits) {
    muster.environment("PYTHON_EXEC", FrameworkRuns.python());
    muster.environment("PYTHONPATH", FrameworkRuns.SCRIPTS.toString());
    var around = new RunFolder(muster.directory().resolve(ProcessTable.unique("host")));
    var words = new ArrayList<>(List.of("run", "--run-dir", around.root() + "/own"));
    words.addAll(flags);
    words.addAll(List.of("--name", "own", "--checkpoints", "saved", "--max-restarts", "0"));
    words.add("-Dmuster.checkpoint.persist=1ms");
    words.addAll(List.of("--spares", "0", "--nproc-per-node", "2"));
    words.add(FrameworkRuns.SCRIPTS.resolve(SCRIPT).toString());
    words.addAll(List.of(habits));
    return muster.command(around, words.toArray(String[]::new));
  }
}
