package dev.muster.master.job.resume;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.checkpoint.CheckpointLedger.Choice;
import dev.muster.master.checkpoint.CheckpointLedger.Point;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.local.RestoreProblem;
import dev.muster.protocol.message.ToAgent.Medium;
import dev.muster.protocol.message.ToMaster.Snapshot;
import java.util.List;
import java.util.Optional;
import org.junit.jupiter.api.Test;
import org.junit.jupiter.params.ParameterizedTest;
import org.junit.jupiter.params.provider.EnumSource;

class StateChoiceTest {
  private static final NodeId NODE = new NodeId("a");
  private static final Generation FIRST = new Generation(1);
  private static final Point NEWEST = new Point(200, FIRST);

  private final CheckpointLedger ledger = new CheckpointLedger();
  private final StateChoice choice = new StateChoice(ledger);

  private Optional<Choice> next() {
    return choice.next(holders -> !holders.isEmpty());
  }

  private void snapshotIsDamaged() {
    ledger.registered(NODE, List.of(new Snapshot(FIRST, NEWEST.step(), 0, 1)));
    var problem = RestoreProblem.UNREADABLE.tagged(RestoreProblem.DAMAGED.tagged("a bad sum"));
    choice.failed(next().orElseThrow(), NODE, problem);
  }

  @ParameterizedTest
  @EnumSource(names = {"RAISED", "OUTAGE"})
  void givenDamagedSnapshot_whenItsCheckpointFailsOnce_thenThatIsTriedAgain(RestoreProblem kind) {
    ledger.stored(new Point(100, FIRST));
    ledger.stored(NEWEST);
    snapshotIsDamaged();

    choice.failed(next().orElseThrow(), NODE, kind.tagged("a timeout"));

    assertThat(next()).contains(new Choice(Medium.STORAGE, NEWEST, List.of()));
  }

  @Test
  void givenDamagedSnapshot_andNoCheckpoint_thenStepZeroIsRefused() {
    snapshotIsDamaged();

    assertThat(next()).isEmpty();
    assertThat(choice.refusalOfStepZero().orElseThrow().opening())
        .contains("step 200", "a bad sum");
  }
}
