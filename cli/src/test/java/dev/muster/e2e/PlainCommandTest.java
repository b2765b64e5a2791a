package dev.muster.e2e;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.RunFolder;
import java.io.IOException;
import java.nio.file.Files;
import java.time.Duration;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Tag;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.api.Timeout;
import org.junit.jupiter.api.extension.RegisterExtension;

/** Any command, one process per rank, as users of torchrun expect it. */
@Timeout(Await.TEST_SECONDS)
@Tag("recovery")
class PlainCommandTest {
  @RegisterExtension final MusterRuns muster = new MusterRuns();

  private MusterProcess shell(int workers, String script, String... flags) {
    var all = new java.util.ArrayList<>(List.of("--workers", "" + workers));
    all.addAll(List.of(flags));
    all.addAll(List.of("--", "sh", "-c", script));
    return muster.run(all.toArray(String[]::new));
  }

  @Test
  void givenThreeRanks_whenTheyExitWithZero_thenEachHadItsEnvironmentAndItsOutputIsKept()
      throws IOException {
    var run =
        shell(3, "echo r=$RANK l=$LOCAL_RANK w=$WORLD_SIZE id=$MUSTER_RUN_ID; echo e$RANK >&2");
    assertThat(run.awaitExit()).isZero();
    for (int rank = 0; rank < 3; rank++) {
      var line = "r=" + rank + " l=" + rank + " w=3 id=" + run.folder().run();
      assertThat(run.output())
          .contains("[rank " + rank + "] " + line, "[rank " + rank + "] e" + rank);
      assertThat(run.folder().logs().resolve("n0-" + rank).resolve("stdout.log")).hasContent(line);
      assertThat(Files.readString(run.folder().logs().resolve("n0-" + rank).resolve("stderr.log")))
          .isEqualTo("e" + rank + "\n");
    }
    assertThat(run.output()).contains("succeeded: all 3 ranks exited with 0");
    assertThat(run.folder().samples()).isEmptyDirectory();
  }

  @Test
  void givenFlagsAfterTheCommand_whenRun_thenTheyAreTheCommands() {
    var run =
        muster.run("--workers", "1", "echo", "--workers", "9", "--help", "-Dx=y", "--", "--fail");
    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("[rank 0] --workers 9 --help -Dx=y -- --fail");
  }

  @Test
  void givenAScriptThatAsks_whenRun_thenItReadsTheUsersInputAndArguments() {
    muster.input("Ada\n");
    var asks = "printf 'name? '; read name; echo \"$name of $0, $*, ${OMP_NUM_THREADS-all cores}\"";
    var run =
        muster.run(
            "--nproc-per-node", "1", "--no-python", "sh", "-c", asks, "${local_rank}", "@x", "a b");
    assertThat(run.awaitExit()).isZero();
    assertThat(run.output()).contains("[rank 0] name? Ada of 0, @x a b, all cores\n");
  }

  @Test
  void givenARankThatExitsWithThree_whenRestarted_thenTheBudgetCountsAndTheFirstCauseIsNamed() {
    var run =
        shell(
            3,
            "echo attempt $TORCHELASTIC_RESTART_COUNT; test $RANK != 1 || exit 3; sleep 1000",
            "--max-restarts",
            "3");
    assertThat(run.awaitExit()).isEqualTo(1);
    var result = run.awaitResult();
    assertThat(result.generations()).as("the first and three restarts").isEqualTo(4);
    assertThat(result.reason()).contains("budget used up", "exit code 3", "maxRestarts=3");
    assertThat(result.firstCause().rank()).isEqualTo(1);
    assertThat(run.output())
        .contains("[rank 1] attempt 0", "[rank 1] attempt 3", "first cause         rank 1");
  }

  @Test
  void givenARankThatIsKilled_whenRestarted_thenNoUserErrorIsCharged() {
    var run =
        shell(
            2, "test $TORCHELASTIC_RESTART_COUNT = 0 || exit 0; sleep 1000", "--max-restarts", "0");
    run.awaitProgress("running", p -> p.ranks().size() == 2 && p.ranks().get(1).pid() > 0);
    ProcessTable.kill(run.rankPid(1));
    assertThat(run.awaitExit()).isZero();
    assertThat(run.awaitResult().generations()).isEqualTo(2);
    assertThat(run.events("failure.charged"))
        .extracting(Event::text)
        .singleElement()
        .asString()
        .contains("ended by INFRASTRUCTURE (SIGKILL)");
  }

  @Test
  void givenRanksThatIgnoreSigterm_whenStopped_thenTheGraceEndsThemWithTheirChildren() {
    var run =
        shell(
            2,
            "trap '' TERM; sleep 1000 & echo ready; while :; do wait; sleep 1; done",
            "-Dmuster.job.grace=1s");
    run.await(
        "both are ready",
        () ->
            Optional.of(1)
                .filter(s ->
                    run.output().contains("[rank 0] ready")
                        && run.output().contains("[rank 1] ready")));
    long stopNs = System.nanoTime();
    ProcessTable.signal(run.pid(), "INT");
    assertThat(run.awaitExit(Duration.ofSeconds(60))).isEqualTo(130);
    System.out.printf("grace 1 s: ended after %.1f s%n", (System.nanoTime() - stopNs) / 1e9);
    assertThat(run.processes()).isEmpty();
    assertThat(run.folder().shared()).doesNotExist();
  }

  /** As Slurm announces the end to whoever has asked for it. */
  @Test
  void givenASignalToHandle_whenTheLauncherHearsIt_thenTheRanksDoAndNothingIsLeft() {
    var run =
        shell(
            2,
            "trap 'echo heard; exit 0' USR1; echo ready; while :; do sleep 0.1; done",
            "--signals-to-handle",
            "SIGTERM,SIGUSR1");
    run.await(
        "both are ready",
        () ->
            Optional.of(1)
                .filter(s ->
                    run.output().contains("[rank 0] ready")
                        && run.output().contains("[rank 1] ready")));
    ProcessTable.signal(run.pid(), "USR1");
    assertThat(run.awaitExit()).isEqualTo(138);
    assertThat(run.output()).contains("[rank 0] heard", "[rank 1] heard");
    assertThat(run.processes()).isEmpty();
  }

  @Test
  void givenANamedRun_whenItsOnlyNodeHearsASignalToHandle_thenTheRanksDoAndItsJournalReplays() {
    var name = ProcessTable.unique("named");
    var nowhere = new RunFolder(muster.directory().resolve(name));
    var script = "trap 'echo heard; exit 0' USR1; echo ready; while :; do sleep 0.1; done";
    var run =
        muster.command(
            nowhere,
            "run",
            "--name",
            name,
            "--workers",
            "1",
            "--signals-to-handle",
            "SIGUSR1",
            "--",
            "sh",
            "-c",
            script);
    run.await("it is ready", () -> Optional.of(1).filter(_ -> run.output().contains("] ready")));
    ProcessTable.signal(run.pid(), "USR1");
    assertThat(run.awaitExit()).isEqualTo(138);
    assertThat(run.output()).contains("[rank 0] heard");

    var replay = muster.command(nowhere, "drill", "replay", name);
    assertThat(replay.awaitExit()).as(replay.output()).isZero();
    var resumed = muster.command(nowhere, "run", "--resume", name);
    resumed.await(
        "it is ready", () -> Optional.of(1).filter(_ -> resumed.output().contains("] ready")));
    ProcessTable.signal(resumed.pid(), "TERM");
    assertThat(resumed.awaitExit()).isEqualTo(143);
    assertThat(resumed.output()).contains("the run is resumed");
  }

  @Test
  void givenAScriptThatCannotBegin_whenRun_thenItIsStartedOnceAndItsTextIsTheCause() {
    var run = shell(2, "no-such-trainer --lr 1");
    assertThat(run.awaitExit()).isEqualTo(1);
    assertThat(run.awaitResult().generations()).isEqualTo(1);
    assertThat(run.awaitResult().firstCause().trace()).contains("no-such-trainer");
  }
}
