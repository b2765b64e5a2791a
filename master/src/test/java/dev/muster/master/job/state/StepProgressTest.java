package dev.muster.master.job.state;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import org.junit.jupiter.api.BeforeEach;
import org.junit.jupiter.api.Test;

/** What a member may hold that is lost; the master heard of step 10 last. */
class StepProgressTest {
  private static final long KNOWN = 10;

  private final Fleet fleet = new Fleet();
  private final StepProgress steps = new StepProgress(new LostHolders());
  private final Worker member = fleet.add(new WorkerId(new NodeId("n0"), 0), 0);

  @BeforeEach
  void know() {
    steps.reached(KNOWN);
  }

  private long mostHeld(Phase phase, long appliedStep) {
    fleet.holds(member, appliedStep);
    return steps.mostHeld(member, phase);
  }

  @Test
  void givenAGroupThatTrains_whenNobodyHasToldItsLastStep_thenAMemberMayHoldAny() {
    assertThat(mostHeld(Phase.TRAINING, 4)).isEqualTo(LostHolders.ANY_STEP);
    assertThat(mostHeld(Phase.REVOKING, 4)).isEqualTo(LostHolders.ANY_STEP);
    assertThat(mostHeld(Phase.JOINING, 4)).as("it may have begun").isEqualTo(LostHolders.ANY_STEP);
  }

  @Test
  void givenAGroupThatHasEnded_whenAMemberToldTheLastStep_thenTheOthersHoldNoLaterOne() {
    steps.last(KNOWN + 1);
    assertThat(mostHeld(Phase.REVOKING, 4)).isEqualTo(KNOWN + 1);
    assertThat(mostHeld(Phase.REVOKING, KNOWN + 2)).isEqualTo(KNOWN + 2);
  }

  @Test
  void givenAMachineInDoubt_whenItTellsWhatItHolds_thenAMemberElsewhereMayStillHoldAny() {
    steps.reached(KNOWN + 1);
    assertThat(steps.committed()).isEqualTo(KNOWN + 1);
    assertThat(mostHeld(Phase.REVOKING, 4)).isEqualTo(LostHolders.ANY_STEP);
  }

  @Test
  void givenTheNextGroup_whenItBegins_thenItsLastStepIsUnknownAgain() {
    steps.last(KNOWN);
    steps.begin();
    assertThat(mostHeld(Phase.TRAINING, 4)).isEqualTo(LostHolders.ANY_STEP);
  }

  @Test
  void givenAMemberThatHoldsNothing_whenTheGroupHasEnded_thenItDoesNotTellTheLastStep() {
    steps.last(-1);
    assertThat(mostHeld(Phase.REVOKING, 4)).isEqualTo(LostHolders.ANY_STEP);
  }

  @Test
  void givenANewcomer_whenItIsLostBeforeTheGroupTrains_thenItHoldsNothing() {
    assertThat(mostHeld(Phase.JOINING, -1)).isEqualTo(-1);
  }

  /** Its own word may be lost with its link. */
  @Test
  void givenANewcomer_whenAnotherHasRestored_thenItMayTrainToo() {
    steps.someRestored();
    assertThat(mostHeld(Phase.JOINING, -1)).isEqualTo(LostHolders.ANY_STEP);
    steps.begin();
    assertThat(mostHeld(Phase.JOINING, -1)).as("of the next group").isEqualTo(-1);
  }

  @Test
  void givenAGroupThatIsOnlyOrdered_whenAMemberIsLost_thenItHoldsWhatItBroughtAlong() {
    assertThat(mostHeld(Phase.ORDERED, 4)).isEqualTo(4);
  }
}
