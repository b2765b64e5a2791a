package dev.muster.master.job;

import static dev.muster.master.job.DrivenJob.SECOND;
import static dev.muster.master.job.JobFixtures.workerReport;
import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** A host loses its power, or is only busy; other hosts find out which. */
class HostProbesTest {
  private static final Generation FIRST = new Generation(1);
  private static final NodeId LOST = new NodeId("n1");
  private static final List<NodeId> OTHERS = List.of(new NodeId("n0"), new NodeId("n2"));

  private final DrivenJob job = new DrivenJob(3, 2, 3).withDoors();

  @BeforeEach
  void trains() {
    for (var node : List.of(OTHERS.get(0), LOST, OTHERS.get(1))) {
      job.registers(node, 1);
      job.says(
          node, new ToMaster.WorkerReady(new WorkerId(node, 0), 1, "tokens", false, node + ":0"));
    }
    job.trains(10);
    job.passes(SECOND); // the hosts learn how to reach each other
  }

  private void othersEnd(boolean inDoubt) {
    for (var node : OTHERS) {
      var survivors = List.of(new ToMaster.Survivor(new WorkerId(node, 0), 10));
      job.says(node, new ToMaster.Revoked(node, FIRST, survivors, List.of(), inDoubt));
    }
    var next = new WorkerId(OTHERS.get(0), 1);
    job.says(next.node(), new ToMaster.WorkerReady(next, 1, "tokens", false, "n0:1"));
  }

  @Test
  void givenAHostWithoutPower_whenTheOthersAreNotAnswered_thenItIsGivenUpLongBeforeItsTime() {
    job.losesPower(LOST);
    job.passes(SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isEqualTo(FIRST);
    assertThat(job.notes())
        .containsPattern("silent for [01]\\.\\d s, and its host does not answer n");
    othersEnd(false);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenABusyHost_whenItAnswersTheOthers_thenItHasItsTime() {
    job.fallsSilent(LOST);
    job.passes(4 * SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isNull();
    job.passes(2 * SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isEqualTo(FIRST);
    assertThat(job.notes()).containsPattern("silent for 5\\.\\d s, though its host answers n");
    assertThat(job.differentInReplay()).isEmpty();
  }

  @Test
  void givenAHostWithoutPower_whenItMayHoldOneStepMore_thenItsLeaseIsNotWaitedFor() {
    job.losesPower(LOST);
    job.passes(2 * SECOND);
    othersEnd(true);
    assertThat(job.groups()).as(job.notes()).isEqualTo(2);
  }

  @Test
  void givenAHostThatWentWithTheMaster_whenTheOthersAreNotAnswered_thenTheNextMasterGivesItUp() {
    job.losesPower(LOST);
    job.masterReplaced(job.journaled());
    job.passes(SECOND);
    comesBack(OTHERS.get(0));
    job.passes(SECOND / 10);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isNull();
    comesBack(OTHERS.get(1));
    job.passes(SECOND / 10);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isEqualTo(FIRST);
    assertThat(job.notes()).contains("and its host does not answer n0 and n2");
    assertThat(job.differentInReplay()).isEmpty();
  }

  /** The node's host answers, since the agent only looks for the master a little longer. */
  @Test
  void givenAnAgentThatFindsTheNextMasterLate_thenItHasItsTime() {
    job.masterReplaced(job.journaled());
    comesBack(OTHERS.get(0));
    comesBack(OTHERS.get(1));
    job.passes(SECOND / 2);
    comesBack(LOST);
    job.passes(5 * SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isNull();
    assertThat(job.groups()).as(job.notes()).isEqualTo(1);
  }

  /** On a host that is overloaded a link takes seconds. */
  @Test
  void givenAnAgentThatIsVeryLate_whenItsHostAnswersTheOthers_thenItsRanksKeepTheirPlaces() {
    job.masterReplaced(job.journaled());
    comesBack(OTHERS.get(0));
    comesBack(OTHERS.get(1));
    job.passes(4 * SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isNull();
    comesBack(LOST);
    job.passes(5 * SECOND);
    assertThat(job.revoked(OTHERS.getFirst())).as(job.notes()).isNull();
    assertThat(job.differentInReplay()).isEmpty();
  }

  private void comesBack(NodeId node) {
    job.registers(node, 1, workerReport(new WorkerId(node, 0), 1, true, FIRST, 10));
  }

  @Test
  void givenAHostThatWasGivenUp_whenItComesBack_thenItsNodeIsWelcome() {
    job.losesPower(LOST);
    job.passes(2 * SECOND);
    othersEnd(false);
    job.registers(LOST, 2);
    job.passes(SECOND);
    assertThat(job.notes()).contains("node n1 registered again after it was declared dead");
    assertThat(job.groups()).isEqualTo(2);
  }
}
