package dev.muster.master.job.group;

import static org.assertj.core.api.Assertions.assertThat;

import dev.muster.master.job.DrivenJob;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.LostHolders;
import dev.muster.master.job.state.Evidence;
import dev.muster.master.job.state.HeldShards;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.StepProgress;
import dev.muster.master.job.state.WorkersPerNode;
import dev.muster.master.rendezvous.Rendezvous;
import dev.muster.master.virtual.VirtualEffects;
import dev.muster.protocol.Generation;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.job.JobSpec;
import dev.muster.protocol.message.ToMaster;
import java.util.List;
import org.junit.jupiter.api.Test;

/** A later group of two, of spares only: no member of the former group is left. */
class MemberSelectionTest {
  private final Fleet fleet = new Fleet();
  private final JobState state =
      new JobState(
          DrivenJob.config(2, 1, 3, JobSpec.Checkpoint.OFF),
          fleet,
          new StepProgress(new LostHolders()));
  private final WorkerId first = spare("n0");
  private final WorkerId second = spare("n1");
  private final WorkerId third = spare("n2");

  private WorkerId spare(String name) {
    var node = fleet.node(new NodeId(name));
    fleet.registered(node, register(node.id), 0);
    var worker = fleet.add(new WorkerId(node.id, 0), 0);
    fleet.ready(worker, true, 0);
    return worker.id;
  }

  private static ToMaster.Register register(NodeId node) {
    return new ToMaster.Register(node, 1, "host", 1, Generation.NONE, List.of());
  }

  private void holds(WorkerId worker, long step) {
    fleet.holds(fleet.worker(worker).orElseThrow(), step);
  }

  private List<WorkerId> chosen() {
    state.seen(new Generation(1));
    var shares = new WorkersPerNode(state, fleet);
    var layouts = new LayoutChoice(state);
    var meanwhile = new ShrinkOrWait(state, layouts, new Recoveries(new Evidence()));
    var parts = new HeldShards();
    var seating = new MeshSeating(state, fleet, shares, parts);
    var selection =
        new MemberSelection(
            state, fleet, shares, parts, new SlowNodes(), meanwhile, layouts, seating);
    return ((Rendezvous.Decision.Form) selection.decide(new VirtualEffects<>())).workers();
  }

  @Test
  void givenNobodyHoldsAStep_whenTheGroupIsChosen_thenTheFirstAreTaken() {
    assertThat(chosen()).containsExactly(first, second);
  }

  @Test
  void givenASpareAloneHoldsTheNewestStep_whenTheGroupIsChosen_thenItIsTaken() {
    holds(first, 9);
    holds(third, 10);
    assertThat(chosen()).containsExactly(first, third);
  }

  @Test
  void givenAChosenOneHoldsTheNewestStepToo_whenTheGroupIsChosen_thenItIsLeftAsItIs() {
    holds(first, 10);
    holds(third, 10);
    assertThat(chosen()).containsExactly(first, second);
  }
}
