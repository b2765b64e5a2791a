package dev.muster.worker.agent;

import dev.muster.protocol.core.Effects;
import java.util.List;

/** Arms the faults that a drill wants in the ranks of this node, each once. */
final class FaultDuty {
  private final MasterLink link;
  private final Crew crew;
  private FaultPlan faults = FaultPlan.of(List.of());

  FaultDuty(MasterLink link, Crew crew) {
    this.link = link;
    this.crew = crew;
  }

  /** Arms the injected faults for a group that begins, or for the ranks of a plain command. */
  void arm(LocalGroup group, Effects<AgentEvent> fx) {
    faults = faults.withFaults(link.terms().job().faults());
    fx.perform(new AgentAction.ArmFaults(faults.arm(group)));
  }

  /** The ranks resume after this step, so earlier faults have fired, perhaps on another node. */
  void passed(long step) {
    for (var fault : link.terms().job().faults()) {
      if (fault.step() <= step) {
        faults = faults.fired(fault.rank(), fault.step());
      }
    }
  }

  void disarm(Effects<AgentEvent> fx) {
    fx.perform(new AgentAction.ArmFaults(List.of()));
  }

  void fired(AgentEvent.FaultFired event, Effects<AgentEvent> fx) {
    faults = faults.fired(event.rank(), event.step());
    crew.update(event.worker(), w -> w.hitAt(event.atNs()));
    fx.note(
        "fault.fired",
        "rank=" + event.rank() + " step=" + event.step() + " worker=" + event.worker());
  }
}
