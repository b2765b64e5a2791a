package dev.muster.cli.console;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.cli.attach.Status;
import dev.muster.cli.attach.StatusTable;
import dev.muster.cli.check.CheckTable;
import dev.muster.cli.check.Finding;
import dev.muster.cli.process.ForkParents;
import dev.muster.master.jmx.JobMXBean;
import dev.muster.master.jmx.JobSnapshot;
import dev.muster.master.jmx.JobStatus;
import dev.muster.master.jmx.MasterSnapshot;
import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.FirstCause;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.Recovery;
import dev.muster.protocol.run.Result;
import dev.muster.protocol.run.RunFixtures;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Standing;
import java.io.ByteArrayOutputStream;
import java.io.PrintStream;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/** Golden texts: what a person sees, letter by letter. */
class ConsoleTest {
  @Test
  void givenARunningJob_whenRendered_thenOneLineSaysItAll() {
    assertThat(ProgressLine.text(progress(RunState.RUNNING, "")))
        .isEqualTo(
            "step 120/300  loss 2.3142  52.1k tokens/s  generation 2  workers 4/4+1  left 6:00");
    assertThat(ProgressLine.text(progress(RunState.RECOVERING, "rank 2 lost")))
        .isEqualTo(
            "step 120/300  loss 2.3142 (4 s ago)  generation 2  workers 4/4+1  recovering for 3 s:"
                + " rank 2 lost");
    assertThat(ProgressLine.plainCommand(progress(RunState.RUNNING, ""), 187))
        .isEqualTo(
            "running 3:07  step 120/300  loss 2.3142  52.1k tokens/s  generation 2  workers 4/4");
  }

  @Test
  void givenALineWiderThanTheTerminal_whenFitted_thenCut() {
    assertThat(ProgressLine.fit("0123456789", 11)).isEqualTo("0123456789");
    assertThat(ProgressLine.fit("0123456789", 10)).isEqualTo("01234567…");
  }

  @Test
  void givenATerminal_whenALineComes_thenTheLiveLineMovesDown() {
    var out = new ByteArrayOutputStream();
    var screen = new Screen(new PrintStream(out, true), 40);
    screen.live("step 1");
    screen.live("step 1");
    screen.line("rank 2 lost");
    screen.live("step 2");
    screen.settle();
    assertThat(out.toString().replace("\r\u001b[2K", "<"))
        .isEqualTo("<step 1<rank 2 lost\nstep 1<step 2\n");
  }

  @Test
  void givenNoTerminal_whenALiveLineComes_thenNothingIsPrinted() {
    var out = new ByteArrayOutputStream();
    var screen = new Screen(new PrintStream(out, true), 0);
    screen.live("step 1");
    screen.line("rank 2 lost");
    screen.settle();
    assertThat(out.toString()).isEqualTo("rank 2 lost\n");
  }

  @Test
  void givenARecoveredRun_whenSummarised_thenPhasesInATable() {
    var recoveries =
        List.of(
            new Recovery(
                2,
                "rank 2 (n0/2) lost: SIGKILL",
                1.25,
                0.5,
                3,
                20.4,
                30.6,
                41,
                96.75,
                1,
                Recovery.Kind.SPARE),
            new Recovery(
                3,
                "rank 0 (n0/0) hung",
                2000,
                Double.NaN,
                3,
                20,
                31,
                41,
                Double.NaN,
                0,
                Recovery.Kind.COLD));
    var result =
        RunFixtures.calmResult(
            RunState.SUCCEEDED,
            0,
            "all steps committed",
            300,
            3,
            2.0134,
            "ab",
            List.of("held-out unigram 3.1, bigram 2.4"),
            new Result.Samples(300, 9600, 0, 0, true, 1),
            null,
            recoveries,
            0);
    assertThat(summary(result))
        .isEqualTo(
            """
            succeeded: all steps committed
              final loss          2.0134
              held-out unigram 3.1, bigram 2.4
              committed steps     300
              generations         3
              samples             9600, each used exactly once
              training loss       2.3142
              redone steps        3
              goodput             90.00 %
              recoveries          2 (times in ms)
              gen  kind      total  detect  decide  revoke  regroup   state  first step  redone  cause
                2  spare        97     1.3     0.5     3.0       20      31          41       1  rank 2 (n0/2) lost: SIGKILL
                3  cold          -    2000       -     3.0       20      31          41       0  rank 0 (n0/0) hung
              files               runs/r1\
            """);
  }

  @Test
  void givenRecoveryThatRedoesSteps_whenSummarised_thenItIsARollback() {
    var recoveries =
        List.of(
            new Recovery(2, "a", 1, 1, 1, 1, 1, 1, 6, 9, Recovery.Kind.RESTART),
            new Recovery(3, "b", 1, 1, 1, 1, 1, 1, 6, 0, Recovery.Kind.RESTART));
    var result =
        RunFixtures.calmResult(
            RunState.SUCCEEDED, 0, "", 9, 3, 1, "ab", List.of(), null, null, recoveries, 0);
    assertThat(summary(result))
        .contains("kind       total", "2  rollback     6.0", "3  restart      6.0");
  }

  @Test
  void givenRestartedScript_whenItHasMadeNoStepYet_thenEarlierStepsAreNotDenied() {
    var progress =
        RunFixtures.calmProgress(
            RunState.RUNNING, "", 2, 0, 0, Double.NaN, 0, "", 2, 2, 0, 0, 0, List.of());
    var standing = standing(Condition.RECOVERING);
    assertThat(ProgressLine.text(progress.recorded(0, 0, standing)))
        .startsWith("step 120")
        .endsWith("recovering for 3 s");
  }

  @Test
  void givenThousandsOfRecoveries_whenSummarised_thenTheNewestAreShown() {
    var recoveries =
        IntStream.rangeClosed(1, 10_000)
            .mapToObj(
                n -> new Recovery(n + 1, "c" + n, 1, 1, 1, 1, 1, 1, 6, 0, Recovery.Kind.SPARE))
            .toList();
    var result =
        RunFixtures.calmResult(
            RunState.SUCCEEDED, 0, "", 9, 10_001, 1, "ab", List.of(), null, null, recoveries, 0);
    assertThat(Summary.lines(result, "runs/r1"))
        .hasSizeLessThan(100)
        .anyMatch(line -> line.contains("10000 (times in ms); showing the last 50"))
        .anyMatch(line -> line.endsWith(" c10000"))
        .noneMatch(line -> line.endsWith(" c1"));
  }

  @Test
  void givenAFailedRun_whenSummarised_thenTheFirstCauseWithItsTrace() {
    var cause =
        new FirstCause(
            "n0/1",
            1,
            50,
            "trainer threw IllegalStateException: loss is NaN",
            "java.lang.IllegalStateException: loss is NaN\n\tat x.Y.z(Y.java:1)");
    var result =
        RunFixtures.calmResult(
            RunState.FAILED,
            1,
            "more user errors than maxRestarts=3",
            49,
            4,
            Double.NaN,
            "",
            List.of(),
            new Result.Samples(49, 1568, 2, 1, false, 3),
            cause,
            List.of(),
            48);
    assertThat(summary(result))
        .isEqualTo(
            """
            failed: more user errors than maxRestarts=3 (exit code 1)
              committed steps     49
              generations         4
              samples             1568, NOT exactly once: duplicates=2 missing=1
              training loss       2.3142
              redone steps        3
              goodput             90.00 %
              recoveries          none
              first cause         trainer threw IllegalStateException: loss is NaN (rank 1, worker n0/1, step 50)
                java.lang.IllegalStateException: loss is NaN
                  at x.Y.z(Y.java:1)
              saved               step 48; resume with: ./muster run --resume runs/r1
              files               runs/r1\
            """);
  }

  @Test
  void givenAStatus_whenRendered_thenJobNodesAndRanks() {
    var job =
        new JobStatus(
            "RUNNING",
            "",
            2,
            2,
            1,
            2,
            1,
            120,
            300,
            370,
            2.3142,
            52_100,
            "tokens",
            1,
            0.097,
            Map.of("infrastructure", 1L),
            3,
            new JobSnapshot.Failure(
                "infrastructure", "n0", "n0/1", 1, 99, 0, "rank 1 (n0/1) lost: SIGKILL"),
            100,
            12,
            "rank 1 (worker n0/2) is slow",
            List.of(
                new JobMXBean.RankRow(0, "n0/0", "n0", 71, 120, 0),
                new JobMXBean.RankRow(1, "n0/2", "n0", 73, 119, 1)),
            List.of(),
            Map.of(),
            List.of(),
            null,
            null,
            standing(Condition.TRAINING),
            new Outlook(false, false, true, true, false, 112, 0));
    var status =
        new Status(
            "r1",
            "ACTIVE",
            1,
            "127.0.0.1:4000",
            0,
            "0.1.0",
            List.of(
                new MasterSnapshot.NodeRow("n0", "127.0.0.1", "UN", 3, 3, 0.42, 9, ""),
                new MasterSnapshot.NodeRow(
                    "n1", "127.0.0.1", "DN", 3, 0, Double.NaN, 9, "end of file")),
            job,
            List.of(new ForkParents.Row("n0", 70, 190L << 20, 34L << 20)),
            List.of());
    assertThat(String.join("\n", StatusTable.lines(status)))
        .isEqualTo(
            """
            run r1  TRAINING  generation 2  step 120/300 (40.0 %)  left 6:10
            loss 2.3142  52.1k tokens/s  workers 2/2 (at least 1)  spares 1
            recoveries 1 (last 97 ms)  steps redone 3
            failures 1 infrastructure  user errors left 3
            checkpoint step 100, 12 s ago
            a failed rank costs about 8 steps, back to the snapshot of step 112
            slow  rank 1 (worker n0/2) is slow
            last failure  rank 1 (n0/1) lost: SIGKILL
            goodput  90.00 %

            NODE         STATE SLOTS  RANKS        HEARTBEAT  NOTE
            n0           up      3/3  0,1              0.4 s
            n1           down    0/3  -                    -  end of file

            RANK  WORKER       NODE              PID      STEP   LAG
               0  n0/0         n0                 71       120     0
               1  n0/2         n0                 73       119     1

            PARENT            PID     SHARED       OWN
            n0                 70    190 MiB    34 MiB\
            """);
  }

  @Test
  void givenFindings_whenRendered_thenTheVerdictIsLast() {
    var findings =
        List.of(
            new Finding("jdk", Finding.Verdict.OK, "25"),
            new Finding("/dev/shm", Finding.Verdict.WARN, "64 MiB free"),
            new Finding("setsid", Finding.Verdict.FAIL, "not on the PATH"));
    assertThat(CheckTable.lines(findings))
        .containsExactly(
            "ok    jdk           25",
            "warn  /dev/shm      64 MiB free",
            "fail  setsid        not on the PATH",
            "",
            "not ready: 1 failure");
    assertThat(CheckTable.lines(findings.subList(0, 2))).endsWith("ready, with 1 warning");
  }

  private static Progress progress(RunState state, String detail) {
    return RunFixtures.calmProgress(
            state, detail, 2, 120, 300, 2.31421, 52_123, "tokens", 4, 4, 1, 1, 0, List.of())
        .recorded(0, 1, standing(Condition.of(state)));
  }

  private static Standing standing(Condition condition) {
    return new Standing(condition, 3, 120, 4, 2, 360, 2.31421, 0, 3, 0, 0.9);
  }

  private static String summary(Result result) {
    var recorded =
        result.with(
            result.steps(),
            result.samples(),
            result.recoveries(),
            standing(Condition.of(result.state())));
    return String.join("\n", Summary.lines(recorded, "runs/r1"));
  }
}
