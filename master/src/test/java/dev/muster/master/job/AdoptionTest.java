package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.checkpointsListed;
import static dev.muster.master.job.JobFixtures.workerReady;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.journal.JournalEntry;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.wiring.JournalSnapshots;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Group;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.NodeHistory;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterAddresses;
import dev.muster.protocol.run.RunState;
import java.io.IOException;
import java.util.ArrayList;
import java.util.Collections;
import java.util.List;
import java.util.Random;
import java.util.stream.IntStream;
import org.junit.jupiter.api.Test;

/**
 * The masters of a new round have an empty journal, and the agents of the former round are alive.
 */
class AdoptionTest {
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");
  private static final ToAgent.Form FOURTH = form(4, 30, A, B);

  private static WorkerId worker(NodeId node) {
    return new WorkerId(node, 2);
  }

  private static ToAgent.Form form(long generation, long startStep, NodeId... nodes) {
    var members =
        IntStream.range(0, nodes.length).mapToObj(r -> new Member(worker(nodes[r]), r)).toList();
    return new ToAgent.Form(
        new Group(new Generation(generation), members), startStep, 0, List.of());
  }

  private static DrivenJob round(int workers, NodeId... living) {
    return DrivenJob.ofRound(DrivenJob.config(workers, 1, workers, JobSpec.Checkpoint.OFF), living);
  }

  private static NodeHistory history(ToAgent.Form form) {
    return new NodeHistory(5, form, true, 0, List.of(), false, "tokens");
  }

  private static void member(DrivenJob job, NodeId node, ToAgent.Form form, long step) {
    member(job, node, history(form), step);
  }

  private static void member(DrivenJob job, NodeId node, NodeHistory history, long step) {
    var generation = history.form().group().generation();
    var report = workerReport(worker(node), 1, true, generation, step);
    job.registers(node, generation, history, List.of(report));
  }

  private static void fresh(DrivenJob job, NodeId node) {
    job.registers(node, Generation.NONE, NodeHistory.NONE, List.of());
  }

  private static void leaves(DrivenJob job, NodeId node, long step, boolean inDoubt) {
    var survivors = List.of(new ToMaster.Survivor(worker(node), step));
    job.says(node, new ToMaster.Revoked(node, job.revoked(node), survivors, List.of(), inDoubt));
  }

  /** Does what agents do unasked: workers become ready, and storage turns out to be empty. */
  private static void settle(DrivenJob job) {
    for (var node : List.copyOf(job.asked())) {
      job.says(node, checkpointsListed(node, List.of(), ""));
    }
    List.copyOf(job.launched()).forEach(job::ready);
    job.passes(2 * SECOND);
  }

  @Test
  void givenFreshNodes_whenTheLastRegisters_thenItIsWelcomedBeforeItsLaunches() {
    var job = round(2, A, B);
    fresh(job, A);
    fresh(job, B);

    assertThat(job.launched()).extracting(WorkerId::node).contains(A, B);
    assertThat(job.refused()).isEmpty();
  }

  @Test
  void givenGroupThatTrains_whenItsNodesRegisterSlowly_thenItContinuesUntouched() {
    var job = round(2, A, B);
    member(job, A, FOURTH, 50);
    job.passes(10 * SECOND);
    member(job, B, FOURTH, 90);
    job.passes(60 * SECOND);

    assertThat(job.notes()).contains("generation 4: 2 workers from step 90: adopted");
    assertThat(job.revoked(A)).as(job.notes()).isNull();
    assertThat(job.groups()).isZero();
    assertThat(job.killed()).isEmpty();
    assertThat(job.launched()).isEmpty();
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenAdoptedGroup_whenRankDies_thenNamesAndGenerationsContinue() {
    var job = round(2, A, B);
    member(job, A, FOURTH, 50);
    member(job, B, FOURTH, 50);

    var fourth = new Generation(4);
    job.says(A, new ToMaster.WorkerExited(worker(A), fourth, Exit.signal(9), 60, 0, ""));
    job.says(A, new ToMaster.Revoked(A, fourth, List.of()));
    leaves(job, B, 60, false);
    settle(job);

    assertThat(job.launched()).containsExactly(new WorkerId(A, 5));
    assertThat(job.latestForm().group().generation()).isEqualTo(new Generation(5));
    assertThat(job.latestForm().startStep()).isEqualTo(60);
  }

  @Test
  void givenLostNode_whenNoMemberTellsWhereItHasStopped_thenTheExtendedLeaseIsWaitedFor() {
    var job = round(2, B);
    member(job, B, FOURTH, 50);
    job.passes(3 * SECOND);
    job.says(B, new ToMaster.Revoked(B, job.revoked(B), List.of(), List.of(), true));
    settle(job);

    job.passes(2 * DrivenJob.LEASE_NS);
    assertThat(job.groups()).as(job.notes()).isZero();
    job.passes(DrivenJob.LEASE_NS);
    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(50);
  }

  @Test
  void givenShardsWithReplicas_whenOneNodeIsLost_thenTheOtherReplicaContinues() {
    var job = round(2, B);
    member(job, B, new NodeHistory(5, FOURTH, true, 0, List.of(0, 0), true, "x"), 50);
    job.passes(3 * SECOND);
    leaves(job, B, 50, false);
    job.says(B, workerReady(job.launched().getLast(), 1, "x", true));

    assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(50);
    assertThat(job.latestForm().sourceRank()).as("shards have no single source").isEqualTo(-1);
  }

  @Test
  void givenListedNodeThatNeverRegisters_thenTheOthersContinueOnceItsRanksAreDead() {
    var job = round(1, A, C);
    fresh(job, A);
    job.passes(MasterAddresses.LEASES_TO_BEGIN * DrivenJob.LEASE_NS);
    assertThat(job.launched()).isEmpty();

    job.passes(3 * SECOND);
    settle(job);
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
  }

  @Test
  void givenListedNodeThatIsFoundDead_thenTheOthersStartAtOnceAndNobodyFails() {
    var job = round(2, A, B, C);
    fresh(job, A);
    fresh(job, B);
    job.happens(new JobEvent.NodesAlive(List.of(A, B)));

    assertThat(job.launched()).containsExactly(new WorkerId(A, 0), new WorkerId(B, 0));
    assertThat(job.notes()).doesNotContain("INFRASTRUCTURE");
  }

  @Test
  void givenUnknownNodeWithRolledBackSteps_whenItRegistersLate_thenItsWorkerIsKilled() {
    var job = round(1, C);
    fresh(job, C);
    settle(job);
    job.trains(10);

    member(job, A, FOURTH, 500);

    assertThat(job.killed()).contains(worker(A));
  }

  @Test
  void givenNoGroupYet_whenUnlistedNodeBringsMember_thenTrainingContinuesFromItsStep() {
    for (var listed : List.of(A, C)) { // a node that has lost its member, and an unknown node
      var job = round(2, listed);
      job.registers(listed, Generation.NONE, NodeHistory.NONE, List.of());
      member(job, B, FOURTH, 500);
      job.passes(3 * SECOND);
      leaves(job, B, 500, false);
      settle(job);

      assertThat(job.killed()).isEmpty();
      assertThat(job.latestForm().startStep()).as(job.notes()).isEqualTo(500);
      assertThat(job.differentInReplay()).isEmpty();
    }
  }

  @Test
  void givenLeasedRanges_whenAdoptedGroupAsksForOne_thenItIsFormedAgain() {
    var job = round(2, A, B);
    member(job, A, FOURTH, 50);
    member(job, B, FOURTH, 50);

    job.says(A, new ToMaster.TakeRange(worker(A), new Generation(4), 51, 0, 1_000, 10));

    assertThat(job.lent()).isEmpty();
    assertThat(job.revoked(B)).as(job.notes()).isEqualTo(new Generation(4));
  }

  @Test
  void givenCompactedJournalWhileItWaits_thenTheRestoredCoreAdopts() throws IOException {
    var config = DrivenJob.config(2, 1, 2, JobSpec.Checkpoint.OFF);
    var job = DrivenJob.ofRound(config, A, B);
    member(job, A, FOURTH, 50);
    member(job, B, FOURTH, 50);
    var carried = new JobEvent.Carried(Generation.NONE, 0, List.of(), List.of(), config.size());

    var core = new Job(config);
    for (var entry : job.journal()) {
      var snapshot = JournalSnapshots.of(core, config, new JournalEntry(0, carried, List.of()));
      core = JournalSnapshots.job(snapshot, config);
      assertThat(core.replay(entry).same()).as("%s", entry).isTrue();
    }
    assertThat(JournalSnapshots.of(core, config, new JournalEntry(0, carried, List.of())).state())
        .isNotEmpty();
  }

  @Test
  void givenLeaderThatIsLostWhileItWaits_thenTheNextOneAdopts() {
    var job = round(2, A, B);
    member(job, A, FOURTH, 50);
    job.masterReplaced(job.journaled());
    member(job, B, FOURTH, 60);
    job.passes(5 * SECOND);
    member(job, A, FOURTH, 70);
    job.passes(30 * SECOND);

    assertThat(job.notes()).contains("generation 4: 2 workers from step 70: adopted");
    assertThat(job.revoked(A)).as(job.notes()).isNull();
  }

  @Test
  void givenFewerWorkersThanTheGroupHas_thenItShrinksAtItsNewestStep() {
    var job = round(1, A, B);
    member(job, A, FOURTH, 50);
    member(job, B, FOURTH, 50);
    leaves(job, A, 51, false);
    leaves(job, B, 51, false);
    settle(job);

    assertThat(job.latestForm().group().worldSize()).as(job.notes()).isEqualTo(1);
    assertThat(job.latestForm().startStep()).isEqualTo(51);
  }

  /**
   * The former masters had left node a out and trained on with b and c. Any node may come first,
   * and one node may be gone.
   */
  @Test
  void givenAnyOrderAndLoss_thenTheNextGroupStartsAtTheNewestStepThatLives() {
    var fifth = form(5, 40, B, C);
    for (long seed = 0; seed < 200; seed++) {
      var random = new Random(seed);
      var living = new ArrayList<>(List.of(A, B, C));
      Collections.shuffle(living, random);
      if (random.nextBoolean()) {
        living.removeLast();
      }
      var job = round(3, living.toArray(NodeId[]::new));
      for (var node : living) {
        job.passes(random.nextInt(6) * SECOND);
        member(job, node, node.equals(A) ? FOURTH : fifth, node.equals(A) ? 40 : 90);
        if (random.nextInt(4) == 0) {
          job.happens(new JobEvent.LinkLost(node, "reset"));
          member(job, node, node.equals(A) ? FOURTH : fifth, node.equals(A) ? 40 : 90);
        }
      }
      for (int round = 0; round < 20 && job.groups() == 0; round++) {
        living.stream()
            .filter(node -> job.revoked(node) != null)
            .forEach(node -> leaves(job, node, node.equals(A) ? 40 : 90, false));
        settle(job);
      }

      var story = "seed=" + seed + job.notes();
      assertThat(job.groups()).as(story).isPositive();
      assertThat(job.latestForm().startStep()).as(story).isEqualTo(90);
      assertThat(job.latestForm().group().generation().number()).as(story).isGreaterThan(5);
      assertThat(job.killed()).as(story).isEmpty();
      assertThat(job.launched()).as(story).allMatch(worker -> worker.number() >= 5);
      assertThat(job.differentInReplay()).as(story).isEmpty();
    }
  }

  private static void rank(DrivenJob job, NodeId node) {
    var form = form(2, 0, A, B).meeting(new ToAgent.Meeting(1, ""));
    var second = form.group().generation();
    job.runs(node, form);
    job.registers(
        node,
        second,
        new NodeHistory(5, form, true, 0, List.of(), false, ""),
        List.of(workerReport(worker(node), 1, true, second, 0)));
  }

  @Test
  void givenUnmanagedRanksThatRunOrHaveSucceeded_thenNoneIsRestarted() {
    var job = DrivenJob.ofRound(DrivenJob.plain(2, 2), A, B);
    rank(job, A);
    job.says(A, new ToMaster.WorkerExited(worker(A), new Generation(2), Exit.code(0), 0, 0, ""));
    rank(job, B);
    job.passes(30 * SECOND);
    job.says(B, new ToMaster.WorkerExited(worker(B), new Generation(2), Exit.code(0), 0, 0, ""));

    assertThat(job.killed()).isEmpty();
    assertThat(job.launched()).isEmpty();
    assertThat(job.result().state()).as(job.notes()).isEqualTo(RunState.SUCCEEDED);
  }

  @Test
  void givenUnmanagedRankThatWasLostWithItsNode_thenTheOthersAreRestarted() {
    var job = DrivenJob.ofRound(DrivenJob.plain(2, 1, 2), B);
    rank(job, B);
    job.passes(10 * SECOND);
    assertThat(job.killed()).contains(worker(B));

    job.says(B, new ToMaster.WorkerExited(worker(B), new Generation(2), Exit.signal(15), 0, 0, ""));
    job.passes(5 * SECOND);
    assertThat(job.notes()).contains("generation 3:");
    assertThat(job.launched()).first().extracting(WorkerId::node).isEqualTo(B);
    assertThat(job.launched()).allMatch(worker -> worker.number() >= 5);
    assertThat(job.latestForm().meeting().restarts()).isEqualTo(2);
  }
}
