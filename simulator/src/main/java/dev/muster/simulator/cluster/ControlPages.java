package dev.muster.simulator.cluster;

import dev.muster.protocol.OverheadTime;
import dev.muster.protocol.local.ControlPage.Phase;
import dev.muster.protocol.message.ToMaster.Milestone;
import dev.muster.worker.agent.AgentAction;
import dev.muster.worker.agent.AgentEvent;
import dev.muster.worker.agent.Reading;
import java.util.ArrayList;
import java.util.List;

/** What an agent reads when it looks at its workers, now or at a time since the group began. */
final class ControlPages {
  private ControlPages() {}

  /**
   * Without the arrivals of all ranks as long as their group goes on: nobody asks who waits for
   * whom.
   */
  static AgentEvent.Looked lookedBack(Processes processes, AgentAction.Look look, long atNs) {
    var there = there(processes, look);
    for (var process : there) {
      if (process.group != null && process.group.endedBy(atNs)) {
        return looked(processes, look, atNs);
      }
    }
    return new AgentEvent.Looked(
        look.purpose(), readings(there, look, atNs), List.of(), List.of(), List.of());
  }

  static AgentEvent.Looked looked(Processes processes, AgentAction.Look look, long atNs) {
    var there = there(processes, look);
    var arrivals = look.purpose() == Reading.Purpose.HANG ? arrivals(there, atNs) : List.<Long>of();
    return new AgentEvent.Looked(
        look.purpose(), readings(there, look, atNs), arrivals, processes.census(look), List.of());
  }

  private static List<SimulatedWorker> there(Processes processes, AgentAction.Look look) {
    var there = new ArrayList<SimulatedWorker>(look.workers().size());
    for (var worker : look.workers()) {
      var process = processes.find(worker);
      if (process != null) {
        there.add(process);
      }
    }
    return there;
  }

  private static List<Reading> readings(
      List<SimulatedWorker> there, AgentAction.Look look, long atNs) {
    boolean registers = look.purpose() == Reading.Purpose.REGISTER;
    var readings = new Reading[there.size()];
    for (int i = 0; i < readings.length; i++) {
      var process = there.get(i);
      readings[i] = reading(process, registers ? process.applied(atNs) : process.shown(atNs), atNs);
    }
    return List.of(readings);
  }

  private static Reading reading(SimulatedWorker process, long applied, long atNs) {
    if (process.place != null) {
      long generation = process.place.generation().number();
      return new Reading(
          process.id,
          generation,
          applied,
          applied + 1,
          Phase.COMPUTING,
          applied,
          1.0,
          1.0,
          0,
          0,
          false,
          List.of(),
          OverheadTime.NONE);
    }
    var group = process.group;
    boolean training = group != null && group.restored(atNs);
    return new Reading(
        process.id,
        group == null ? 0 : group.generation(),
        applied,
        applied + 1,
        phase(process, training, atNs),
        group == null ? 0 : group.progress(atNs),
        1.0,
        1.0,
        group == null ? 0 : group.steps().stepNs(atNs),
        0,
        false,
        List.of(),
        OverheadTime.NONE);
  }

  private static Phase phase(SimulatedWorker process, boolean training, long atNs) {
    if (process.hung) {
      return Phase.COMPUTING; // only a member that trained hangs, and it stays where it was
    }
    if (process.group == null || process.group.revokedBy(atNs)) {
      return Phase.IDLE;
    }
    if (!training) {
      return process.group.passedNs(Milestone.JOINED) <= atNs ? Phase.RESTORING : Phase.JOINING;
    }
    return process.group.waits(process.id, atNs) ? Phase.WAITING : Phase.COMPUTING;
  }

  /** One synchronisation point a step; whoever holds up the others is one behind. */
  private static List<Long> arrivals(List<SimulatedWorker> there, long atNs) {
    return there.stream()
        .map(process -> process.group)
        .filter(g -> g != null && g.restored(atNs))
        .findFirst()
        .map(g -> g.arrivals(atNs))
        .orElse(List.of());
  }
}
