package dev.muster.master.job.group;

import static dev.muster.master.job.JobFixtures.leavingOnSignal;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpecException;
import dev.muster.protocol.job.JobSpecReader;
import dev.muster.protocol.message.Retirement;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import java.util.Map;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.CsvSource;

/**
 * Which of several failed ranks of an unmanaged command is the cause. Each test reports the exits
 * in the order in which it lists them.
 */
class StandInExitsTest {
  private static final NodeId NODE = new NodeId("a");
  private static final String PEER_LOST =
      "RuntimeError: [../gloo/transport/tcp/pair.cc:598] Connection closed by peer [127.0.0.1]:3";
  private static final String OWN = "ValueError: no such column";

  private DrivenJob job = new DrivenJob(DrivenJob.plain(3, 1));
  private long generation;

  private List<WorkerId> start() {
    job.registers(NODE, 1);
    job.passes(2 * DrivenJob.SECOND);
    return next();
  }

  private List<WorkerId> next() {
    generation++;
    int launched = job.launched().size();
    assertThat(launched).isEqualTo((int) (3 * generation));
    return job.launched().subList(launched - 3, launched);
  }

  private void exits(WorkerId worker, Exit exit, String error) {
    job.says(
        NODE, new ToMaster.WorkerExited(worker, new Generation(generation), exit, 0, 0, error));
  }

  /** Every restart of the budget is used up in the same way. */
  private void until(Runnable attempt) {
    while (job.result() == null && generation < 10) {
      attempt.run();
      job.passes(2 * DrivenJob.SECOND);
    }
  }

  private void announces(WorkerId worker, String kind) {
    var of = new Generation(generation);
    job.says(NODE, new ToMaster.Anomaly(worker, of, 3, kind, List.of(), 3, "a reason", Map.of()));
  }

  @ParameterizedTest
  @CsvSource({"refused, 93, FAILED, 2", "planned-exit, 0, CANCELLED, 0"})
  void givenEndThatRanksAnnounce_thenItDecidesTheResult(
      String kind, int ofRanks, String state, int ofRun) {
    var ranks = start();
    announces(ranks.getFirst(), kind);
    ranks.forEach(rank -> exits(rank, Exit.code(ofRanks), ""));

    assertThat(job.result().state().name()).isEqualTo(state);
    assertThat(job.result().exitCode()).isEqualTo(ofRun);
    assertThat(job.result().reason()).startsWith("a reason");
    assertThat(job.result().anomalies()).isEmpty();
  }

  @Test
  void givenPlannedExitOfAnEarlierGroup_whenTheNextOneEnds_thenTheJobHasSucceeded() {
    var ranks = start();
    announces(ranks.getFirst(), "planned-exit");
    ranks.forEach(rank -> exits(rank, Exit.signal(9), ""));
    job.passes(2 * DrivenJob.SECOND);
    next().forEach(rank -> exits(rank, Exit.code(0), ""));

    assertThat(job.result().state().name()).isEqualTo("SUCCEEDED");
  }

  @Test
  void givenARankThatLostItsPeerFirst_whenThePeerSaysWhy_thenThePeerIsTheCause() {
    until(() -> {
      var ranks = generation == 0 ? start() : next();
      exits(ranks.get(0), Exit.code(1), PEER_LOST);
      exits(ranks.get(2), Exit.code(1), OWN);
      exits(ranks.get(1), Exit.signal(15), "");
    });
    var cause = job.result().firstCause();
    assertThat(cause.rank()).isEqualTo(2);
    assertThat(cause.trace()).isEqualTo(OWN);
    assertThat(cause.text()).contains("rank 0, which ended before, only lost its peer");
    assertThat(job.result().generations()).as("each incident is charged once").isEqualTo(4);
  }

  @Test
  void givenAKilledRank_whenItsPeersAreSeenFirst_thenNoUserErrorIsCharged() {
    for (int incident = 1; incident <= 6; incident++) {
      var ranks = incident == 1 ? start() : next();
      exits(ranks.get(1), Exit.code(1), PEER_LOST);
      exits(ranks.get(0), Exit.code(1), PEER_LOST);
      exits(ranks.get(2), Exit.signal(9), "");
      job.passes(2 * DrivenJob.SECOND);
    }
    assertThat(job.result()).as("more incidents than user errors are tolerated").isNull();
  }

  @Test
  void givenOnlyRanksThatLostTheirPeer_whenAllHaveEnded_thenTheFirstIsCharged() {
    until(() -> {
      var ranks = generation == 0 ? start() : next();
      exits(ranks.get(1), Exit.code(1), PEER_LOST);
      exits(ranks.get(0), Exit.code(1), PEER_LOST);
      exits(ranks.get(2), Exit.signal(15), "");
    });
    assertThat(job.result().firstCause().rank()).isEqualTo(1);
  }

  /** As a script whose checkpoint cannot be read, or whose data are damaged. */
  @Test
  void givenRanksThatTellTheirSteps_whenOneAbortsAtTheSameStepAgainAndAgain_thenItIsNotRestarted() {
    until(() -> {
      var ranks = generation == 0 ? start() : next();
      long step = generation == 1 ? 70 : 50;
      var aborted = new Generation(generation);
      job.says(NODE, new ToMaster.WorkerExited(ranks.get(1), aborted, Exit.signal(6), step, 0, ""));
      exits(ranks.get(0), Exit.signal(15), "");
      exits(ranks.get(2), Exit.signal(15), "");
    });
    assertThat(job.result().generations()).isEqualTo(4);
    assertThat(job.result().reason()).contains("the same failure occurred at step=50 times=3");
  }

  @Test
  void givenARankThatIgnoresSigterm_whenItIsKilledAfterTheGrace_thenItIsNotTheCause() {
    until(() -> {
      var ranks = generation == 0 ? start() : next();
      exits(ranks.get(1), Exit.code(1), PEER_LOST);
      exits(ranks.get(0), Exit.signal(15), "");
      exits(ranks.get(2), Exit.signal(9), Retirement.tagged("killed after its grace period"));
    });
    assertThat(job.result().firstCause().rank()).isEqualTo(1);
  }

  private void failsAfter(List<WorkerId> ranks, long step, Exit exit, String error) {
    var current = new Generation(generation);
    job.says(NODE, new ToMaster.WorkerExited(ranks.get(1), current, exit, step, 0, error));
    exits(ranks.get(0), Exit.signal(15), "");
    exits(ranks.get(2), Exit.signal(15), "");
    job.passes(2 * DrivenJob.SECOND);
  }

  @Test
  void givenRestartsThatFailBeforeAStep_whenTheJobEnds_thenTheKillIsFirstAndTheFlagIsNamed()
      throws JobSpecException {
    var keys =
        Map.of(
            "muster.job.workers", "3",
            "muster.worker.managed", "false",
            "muster.worker.command", "[x]",
            "muster.worker.environment.MUSTER_RESUME_ARGS", "--from");
    job = new DrivenJob(DrivenJob.config(JobSpecReader.read(List.of(), keys).job(), 1));
    failsAfter(start(), 17, Exit.signal(9), "");
    until(() -> failsAfter(next(), 0, Exit.code(1), OWN));
    var cause = job.result().firstCause();
    assertThat(cause.text()).contains("SIGKILL").doesNotContain("--resume-args");
    assertThat(cause.step()).isEqualTo(18);
    assertThat(cause.trace())
        .containsOnlyOnce("the last failure: rank 1")
        .contains("--resume-args '--from'")
        .endsWith(OWN);
  }

  @Test
  void givenAKillThatTrainingHasPassed_whenTheJobFailsLater_thenTheKillIsNotTheCause() {
    failsAfter(start(), 17, Exit.signal(9), "");
    until(() -> failsAfter(next(), 40, Exit.code(1), OWN));
    assertThat(job.result().firstCause().step()).isEqualTo(41);
    assertThat(job.result().firstCause().trace()).isEqualTo(OWN);
  }

  private static final String NO_MODULE =
      "Traceback (most recent call last):\n  File \"train.py\", line 1\nModuleNotFoundError: no";

  @Test
  void givenAScriptThatCannotBegin_whenItFails_thenItIsStartedOnceAndOnlyTheFirstTime() {
    exits(start().get(1), Exit.code(1), NO_MODULE);
    job.passes(4 * DrivenJob.SECOND);
    assertThat(job.result().exitCode()).isEqualTo(1);
    assertThat(job.result().generations()).isEqualTo(1);
    assertThat(job.result().reason()).contains("cannot start");
    assertThat(job.result().firstCause().trace()).isEqualTo(NO_MODULE);
  }

  /** A disk that is away for a moment. */
  @Test
  void givenAScriptThatRanBefore_whenItCannotBegin_thenItIsStartedAgain() {
    var ranks = start();
    exits(ranks.get(1), Exit.signal(9), "");
    exits(ranks.get(0), Exit.signal(15), "");
    exits(ranks.get(2), Exit.signal(15), "");
    job.passes(2 * DrivenJob.SECOND);
    exits(next().get(1), Exit.code(1), NO_MODULE);
    assertThat(job.result()).isNull();
  }

  @Test
  void givenAMostOfRanksPerAgent_whenOneLeaves_thenTheOtherTakesNoneOfItsRanks() {
    var other = new NodeId("b");
    var pair = new DrivenJob(DrivenJob.plain(2, 1, 2).withRanksPerAgent(1));
    pair.registers(NODE, 1);
    pair.registers(other, 1);
    pair.passes(2 * DrivenJob.SECOND);
    assertThat(pair.launched()).extracting(WorkerId::node).containsExactly(NODE, other);
    pair.says(other, leavingOnSignal(other, "told to"));
    for (var rank : List.copyOf(pair.launched())) {
      pair.says(
          rank.node(),
          new ToMaster.WorkerExited(rank, new Generation(1), Exit.signal(15), 0, 0, ""));
    }
    pair.passes(5 * DrivenJob.SECOND);
    assertThat(pair.launched()).hasSize(3).last().extracting(WorkerId::node).isEqualTo(NODE);
  }

  @Test
  void givenASmallerGroup_whenMoreNodesCome_thenItsRanksBeginAgainWithThemOnce() {
    var elastic = new DrivenJob(DrivenJob.plain(3, 1, 3).withRanksPerAgent(1));
    elastic.registers(NODE, 1);
    elastic.passes(5 * DrivenJob.SECOND);
    assertThat(elastic.launched()).hasSize(1);
    elastic.registers(new NodeId("b"), 1);
    elastic.registers(new NodeId("c"), 1);
    assertThat(elastic.killed()).as("more may come").isEmpty();
    elastic.passes(5 * DrivenJob.SECOND);
    assertThat(elastic.killed()).hasSize(1);
    elastic.says(
        NODE,
        new ToMaster.WorkerExited(
            elastic.launched().getFirst(), new Generation(1), Exit.signal(15), 0, 0, ""));
    elastic.passes(5 * DrivenJob.SECOND);
    assertThat(elastic.launched()).hasSize(4);
    assertThat(elastic.killed()).as("it is whole").hasSize(1);
    assertThat(elastic.result()).isNull();
  }

  /** No node is on its way, so the group waits for none. */
  @Test
  void givenANodeThatIsLost_whenEnoughAreLeft_thenTheyBeginAgainAtOnce() {
    var elastic = new DrivenJob(DrivenJob.plain(3, 2, 3).withRanksPerAgent(1));
    var lost = new NodeId("c");
    for (var node : List.of(NODE, new NodeId("b"), lost)) {
      elastic.registers(node, 1);
    }
    elastic.passes(5 * DrivenJob.SECOND);
    assertThat(elastic.launched()).hasSize(3);
    elastic.fallsSilent(lost);
    elastic.passes(5 * DrivenJob.SECOND + DrivenJob.SECOND / 2); // declared dead
    for (var rank : List.copyOf(elastic.launched()).subList(0, 2)) {
      elastic.says(
          rank.node(),
          new ToMaster.WorkerExited(rank, new Generation(1), Exit.signal(15), 0, 0, ""));
    }
    elastic.passes(DrivenJob.SECOND);
    assertThat(elastic.launched()).as(elastic.notes()).hasSize(5);
  }
}
