package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Exit;
import dev.muster.protocol.ExitEvidence;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.function.IntConsumer;
import org.junit.jupiter.api.Test;

/** Back-off between restarts, and the end of a job whose starts are all killed. */
class CrashLoopTest {
  private static final NodeId NODE = new NodeId("a");
  private static final Exit KILLED = Exit.signal(9);
  private static final ExitEvidence OOM = new ExitEvidence(-1, true, 7, 8L << 30, "/job_42", false);
  private static final int MANY = 30;

  private DrivenJob job;
  private final List<Double> backoffSeconds = new ArrayList<>();

  private void startScript() {
    job = new DrivenJob(DrivenJob.plain(1, 1));
    job.registers(NODE, 1);
    job.passes(2 * SECOND);
  }

  private void startManaged() {
    job = new DrivenJob(1, 1, 1);
    job.registers(NODE, 1);
    job.passes(2 * SECOND);
  }

  /** Ends the newest process, and waits for the next process. */
  private void kill(Exit exit, long generation, long step, ExitEvidence evidence) {
    final int launched = job.launched().size();
    var in = new Generation(generation);
    job.says(
        NODE, new ToMaster.WorkerExited(job.launched().getLast(), in, exit, step, 0, "", evidence));
    job.says(NODE, new ToMaster.Revoked(NODE, in, List.of()));
    double seconds = 0;
    for (; job.launched().size() == launched && job.result() == null; seconds += 0.5) {
      assertThat(seconds).as(job.notes()).isLessThan(100);
      job.passes(SECOND / 2);
    }
    backoffSeconds.add(seconds);
  }

  private void repeat(IntConsumer attempt) {
    for (int start = 1; start <= MANY && job.result() == null; start++) {
      attempt.accept(start);
    }
  }

  private static ExitEvidence printed(long counter) {
    return new ExitEvidence(counter, false, 0, 0, "/", false);
  }

  @Test
  void givenScriptKilledAtEachStart_whenRestarted_thenBacksOffAndEnds() {
    startScript();

    repeat(start -> kill(KILLED, start, 0, printed(-1)));

    assertThat(backoffSeconds).containsExactly(0.0, 1.0, 2.0, 4.0, 8.0, 0.0);
    assertThat(job.result().exitCode()).isEqualTo(93);
    assertThat(job.result().reason())
        .contains("6 starts in a row", "rank 0 on node a by SIGKILL", "OOM kill count of 0");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenScriptThatCrashesAtEachStart_whenRestarted_thenEnds() {
    startScript();

    repeat(start -> kill(Exit.signal(11), start, 0, ExitEvidence.NONE));

    assertThat(job.result().reason()).contains("6 starts in a row", "SIGSEGV");
  }

  @Test
  void givenOomKillsAfterMinutesOfLoading_whenRestarted_thenEndsWithTheLimit() {
    startScript();

    repeat(start -> {
      job.passes(300 * SECOND);
      kill(KILLED, start, 0, OOM);
    });

    assertThat(job.result().generations()).isEqualTo(4);
    assertThat(job.result().reason())
        .contains("cgroup /job_42 has a memory limit of 8.0 GiB and an OOM kill count of 7");
    assertThat(job.result().firstCause().text()).contains("out of memory");
  }

  @Test
  void givenSilentScriptThatLivesLong_whenKilledOften_thenRestartsAtOnce() {
    startScript();

    repeat(start -> {
      job.passes(61 * SECOND);
      kill(KILLED, start, 0, ExitEvidence.NONE);
    });

    assertThat(backoffSeconds).hasSize(MANY).containsOnly(0.0);
  }

  @Test
  void givenScriptThatPrintsGrowingSteps_whenKilledOften_thenRestartsAtOnce() {
    startScript();

    repeat(start -> kill(KILLED, start, 0, printed(10L * start)));

    assertThat(backoffSeconds).hasSize(MANY).containsOnly(0.0);
  }

  @Test
  void givenScriptThatCatchesUpAfterRollback_whenKilledOften_thenContinues() {
    startScript();

    repeat(start -> kill(KILLED, start, start == 1 ? 1000 : 500 + start, ExitEvidence.NONE));

    assertThat(backoffSeconds).hasSize(MANY);
    assertThat(job.result()).isNull();
  }

  @Test
  void givenKillsAroundOneReportedStep_whenRestarted_thenEndsHoweverLongEachRuns() {
    startScript();

    repeat(start -> {
      job.passes(100 * SECOND);
      kill(KILLED, start, 50 + start % 2, ExitEvidence.NONE);
    });

    assertThat(job.result().reason()).contains("no progress between them (after step 50)");
  }

  @Test
  void givenJournalWithoutEvidence_whenManyKillsAreReplayed_thenDecisionsStayTheSame() {
    startScript();

    repeat(start -> kill(KILLED, start, 0, null));

    assertThat(backoffSeconds).hasSize(MANY).containsOnly(0.0);
  }

  @Test
  void givenNoLimit_whenKilledAtEachStart_thenRestartsAtOnce() {
    job = new DrivenJob(DrivenJob.plain(1, 1).withMaxKillsWithoutProgress(0));
    job.registers(NODE, 1);
    job.passes(2 * SECOND);

    repeat(start -> kill(KILLED, start, 0, OOM));

    assertThat(backoffSeconds).hasSize(MANY).containsOnly(0.0);
  }

  @Test
  void givenEndedCrashLoop_whenResumed_thenCountsFromZero() {
    startScript();
    repeat(start -> kill(KILLED, start, 0, OOM));
    job.reopened();
    job.registers(NODE, 2);
    job.passes(2 * SECOND);

    kill(KILLED, 5, 0, OOM);

    assertThat(job.result()).isNull();
  }

  @Test
  void givenManagedWorkerKilledWhileStarting_whenRestarted_thenBacksOffAndEnds() {
    startManaged();

    repeat(start -> kill(KILLED, 0, 0, ExitEvidence.NONE));

    assertThat(backoffSeconds).containsExactly(0.0, 1.0, 2.0, 4.0, 8.0, 0.0);
    assertThat(job.result().exitCode()).isEqualTo(93);
  }

  @Test
  void givenManagedRankKilledAtOneStep_whenRestarted_thenEnds() {
    startManaged();

    repeat(start -> trainAndKill(start, 49));

    assertThat(job.result().reason()).contains("6 starts in a row", "after step 49");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenManagedRankThatStepsBetweenKills_whenKilledOften_thenRestartsAtOnce() {
    startManaged();

    repeat(start -> trainAndKill(start, start));

    assertThat(backoffSeconds).hasSize(MANY).containsOnly(0.0);
  }

  private void trainAndKill(long generation, long step) {
    job.ready(job.launched().getLast());
    job.passes(SECOND);
    job.trains(step);
    kill(KILLED, generation, step, ExitEvidence.NONE);
  }

  @Test
  void givenSparesKilledAtEachStart_whenRankIsLost_thenOnlySparesHadToWait() {
    startManaged();
    WorkerId member = job.launched().getLast();
    job.ready(member);
    job.passes(SECOND);
    job.trains(5);
    assertThat(job.resized(1, 1).text()).isNotEmpty();

    for (int start = 0; start < 8; start++) {
      kill(KILLED, 0, 0, OOM);
    }
    assertThat(backoffSeconds).containsExactly(0.0, 1.0, 2.0, 4.0, 8.0, 16.0, 32.0, 64.0);
    assertThat(job.notes()).contains("8 spares in a row were killed (out of memory: cgroup");

    var spare = job.launched().getLast();
    job.says(NODE, new ToMaster.WorkerExited(spare, Generation.NONE, KILLED, 0, 0, "", OOM));
    job.says(NODE, new ToMaster.WorkerExited(member, new Generation(1), KILLED, 5, 0, "", OOM));
    assertThat(job.launched().getLast()).isNotEqualTo(spare);
    assertThat(job.result()).isNull();
  }
}
