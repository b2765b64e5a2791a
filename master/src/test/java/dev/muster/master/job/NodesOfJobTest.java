package dev.muster.master.job;

import static dev.muster.master.job.JobFixtures.revokedHolding;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.state.JobConfig;
import dev.muster.master.job.state.JobEvent;
import dev.muster.protocol.Exit;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.ArrayList;
import java.util.List;
import java.util.Map;
import java.util.stream.IntStream;
import org.junit.jupiter.api.AfterEach;
import org.junit.jupiter.api.Test;

/** Jobs of {@code --nnodes}, whose ranks and spares belong to nodes. */
class NodesOfJobTest {
  private static final long SECOND = 1_000_000_000L;
  private static final NodeId A = new NodeId("a");
  private static final NodeId B = new NodeId("b");
  private static final NodeId C = new NodeId("c");

  private final List<WorkerId> ready = new ArrayList<>();
  private DrivenJob job;

  private static JobConfig nodes(int min, int max, int ranks) {
    return DrivenJob.config(max * ranks, min * ranks, max, JobSpec.Checkpoint.OFF)
        .with(new JobEvent.Resized(max * ranks, min * ranks, 1, max))
        .withRanksPerAgent(ranks);
  }

  private void joins(NodeId node, int ranks) {
    job.withLine(ranks, Map.of()).registers(node, 1);
  }

  private void allGetReady() {
    for (var worker : List.copyOf(job.launched())) {
      if (!ready.contains(worker)) {
        ready.add(worker);
        job.ready(worker);
      }
    }
  }

  private List<NodeId> nodeOfEachRank() {
    return job.latestForm().group().members().stream().map(m -> m.worker().node()).toList();
  }

  private void killed(int rank) {
    var group = job.latestForm().group();
    var worker = group.worker(rank);
    job.says(
        worker.node(),
        new ToMaster.WorkerExited(worker, group.generation(), Exit.signal(9), 5, 0, ""));
    revokedOn(group.nodes(), worker);
  }

  private void revokedOn(List<NodeId> nodes, WorkerId dead) {
    var group = job.latestForm().group();
    for (var node : nodes) {
      var survivors =
          group.on(node).stream()
              .filter(member -> !member.worker().equals(dead))
              .map(member -> new ToMaster.Survivor(member.worker(), 5))
              .toList();
      job.says(node, revokedHolding(node, group.generation(), survivors, List.of()));
    }
  }

  @AfterEach
  void theJournalReplays() {
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenFewerNodesThanTheMaximum_whenARankDies_thenTheSpareOfItsNodeTakesItAtOnce() {
    job = new DrivenJob(nodes(1, 8, 1));
    joins(A, 1);
    joins(B, 1);
    job.passes(SECOND);
    allGetReady();
    assertThat(nodeOfEachRank())
        .as("the last call passed while they started")
        .containsExactly(A, B);
    job.trains(5);
    assertThat(job.launched()).extracting(WorkerId::node).containsExactly(A, A, B, B);

    joins(C, 1); // its workers are not waited for
    killed(1);

    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(nodeOfEachRank()).containsExactly(A, B);
    job.trains(5);
    allGetReady();
    job.passes(SECOND);
    revokedOn(List.of(A, B), null);
    assertThat(nodeOfEachRank()).as(job.notes()).containsExactly(A, B, C);
  }

  /** A group of the new node alone would grow at once, end its own ranks, and so on for ever. */
  @Test
  void givenRanksThatEndWithTheirGroup_whenItGrows_thenTheirSuccessorsAreAwaited() {
    job = new DrivenJob(nodes(1, 2, 2).with(new JobEvent.Resized(4, 2, 0, 2)));
    joins(A, 2);
    job.passes(SECOND);
    allGetReady();
    job.trains(5);
    joins(B, 2);
    allGetReady();

    var ended = job.latestForm().group();
    for (var member : ended.members()) {
      job.says(
          A,
          new ToMaster.WorkerExited(
              member.worker(), ended.generation(), Exit.FENCED, 5, 0, "[retires] ended"));
    }
    job.says(A, revokedHolding(A, ended.generation(), List.of(), List.of()));
    allGetReady();

    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(nodeOfEachRank()).containsExactly(A, A, B, B);
  }

  @Test
  void givenOneNodeTooMany_whenANodeIsLost_thenItsWarmWorkersTakeAllRanksOfThatNode() {
    job = new DrivenJob(nodes(2, 2, 2));
    List.of(A, B, C).forEach(node -> joins(node, 2));
    allGetReady();
    job.trains(5);
    assertThat(nodeOfEachRank()).containsExactly(A, A, B, B);

    killed(2);
    assertThat(nodeOfEachRank()).as("a node keeps its ranks").containsExactly(A, A, B, B);
    job.trains(5);
    job.loses(B);
    job.passes(2 * SECOND);
    revokedOn(List.of(A), null);

    assertThat(nodeOfEachRank()).as(job.notes()).containsExactly(A, A, C, C);
  }

  @Test
  void givenSparesOnFullNodes_whenANodeIsToBeCordoned_thenTheyDoNotCountAsItsSuccessors() {
    job = new DrivenJob(nodes(2, 2, 1));
    List.of(A, B).forEach(node -> joins(node, 1));
    allGetReady();
    job.trains(5);

    assertThat(job.rested(B, true).accepted()).isFalse();
  }

  @Test
  void givenNodesOfUnequalSize_whenTheyHaveJoined_thenTheWorldIsTheirSumForEveryWorker() {
    job = new DrivenJob(nodes(2, 2, 1));
    joins(A, 1);
    joins(B, 3);
    allGetReady();

    assertThat(nodeOfEachRank()).containsExactly(A, B, B, B);
    assertThat(job.launches()).extracting(ToAgent.Launch::firstWorldSize).containsOnly(4);
  }

  @Test
  void givenElevenNodesOfUnequalSize_whenAScriptStarts_thenRanksFollowTheNodeRanks() {
    job = new DrivenJob(DrivenJob.plain(22, 11).withRanksPerAgent(2));
    IntStream.range(0, 11).forEach(rank -> joins(new NodeId("n" + rank), rank == 0 ? 2 : 1));

    var group = job.latestForm().group();
    assertThat(group.members())
        .extracting(member -> member.worker().node().name())
        .containsExactly("n0", "n0", "n1", "n2", "n3", "n4", "n5", "n6", "n7", "n8", "n9", "n10");
    assertThat(group.positionOf(new NodeId("n10"))).isEqualTo(10);
  }

  @Test
  void givenANodeWithOtherFlags_whenItRegisters_thenItIsRejectedWithTheDifference() {
    job = new DrivenJob(nodes(1, 2, 1));

    job.withLine(1, Map.of("--nnodes", "3", "--seed", "1")).registers(B, 1);

    assertThat(job.notes()).contains("--nnodes is 3 on node b, but 1:2 in the run; give");
    assertThat(job.launched()).isEmpty();
  }

  @Test
  void givenARunThatEnds_whenANodeComesLate_thenItLearnsTheOutcomeToo() {
    job = new DrivenJob(DrivenJob.plain(2, 1, 2).withRanksPerAgent(1));
    joins(A, 1);
    job.passes(2 * SECOND);
    var rank = job.launched().getFirst();
    job.says(A, new ToMaster.WorkerExited(rank, new Generation(1), Exit.code(93), 0, 0, ""));

    joins(B, 1);

    assertThat(job.shutDown()).containsExactly(A, B);
    assertThat(job.shutdowns())
        .extracting(ToAgent.Shutdown::end)
        .containsOnly(new ToAgent.RunEnd(93, true));
  }
}
