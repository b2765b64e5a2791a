package dev.muster.master.job;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.group.AdoptedGroup;
import dev.muster.master.job.group.TrainingGroup;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.TrainingFigures;
import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.MasterAddresses;
import java.util.Collection;
import java.util.List;
import java.util.Set;
import java.util.TreeSet;

/**
 * Takes over the nodes of an earlier round. The newest group that still has a member becomes this
 * job's group, as if this journal had formed it. Everything that follows is then an ordinary change
 * of leader: nodes that stay away are declared dead, and their leases are waited for.
 */
final class Adoption {
  private final JobState state;
  private final Fleet fleet;
  private final Heartbeats heartbeats;
  private final CheckpointLedger ledger;
  private final TrainingFigures figures;
  private final Set<WorkerId> doomed;
  private final Registration registration;
  private final TrainingGroup groupLife;

  private final Set<NodeId> known = new TreeSet<>(); // have registered in this round
  private boolean done;
  private AdoptedGroup adopted; // null if no group had a living member

  /**
   * Adopts nothing yet.
   *
   * @param doomed workers that are killed when their node registers
   */
  Adoption(
      JobState state,
      Fleet fleet,
      Heartbeats heartbeats,
      CheckpointLedger ledger,
      TrainingFigures figures,
      Set<WorkerId> doomed,
      Registration registration,
      TrainingGroup groupLife) {
    this.state = state;
    this.fleet = fleet;
    this.heartbeats = heartbeats;
    this.ledger = ledger;
    this.figures = figures;
    this.doomed = doomed;
    this.registration = registration;
    this.groupLife = groupLife;
  }

  /** Adopts all these nodes at once. Their registrations are handled afterwards. */
  void takeOver(Collection<ToMaster.Register> nodes, Effects<JobEvent> fx) {
    done = true;
    adopted = AdoptedGroup.of(nodes).orElse(null);
    state.gathersSince(fx.nowNs());
    state.masterReplaced();
    if (adopted != null) {
      adopt(fx);
    }
    for (var register : nodes) {
      known.add(register.node());
      learn(register);
      if (adopted == null || !adopted.follows(register)) {
        doomHolders(register);
      }
      registration.meet(register, fx);
    }
    if (adopted != null && adopted.trained()) {
      passMilestones(fx);
    }
  }

  private void adopt(Effects<JobEvent> fx) {
    var highest = state.highest();
    groupLife.adopt(adopted, fx);
    state.seen(highest);
    for (var member : adopted.group().members()) {
      fleet.numberFrom(member.worker().node(), member.worker().number() + 1);
    }
    state.masterReplaced();
    adopted.group().nodes().stream()
        .filter(node -> !known.contains(node))
        .forEach(node -> awaitMembers(node, fx.nowNs()));
  }

  /** The node's agent may have learned of this round just now, and extended its lease. */
  private void awaitMembers(NodeId node, long nowNs) {
    for (var member : adopted.group().on(node)) {
      fleet.ready(fleet.add(member.worker(), nowNs), true, nowNs);
    }
    var health = heartbeats.health();
    health.heard(node, nowNs);
    health.leased(node, nowNs + (MasterAddresses.LEASES_TO_BEGIN - 1) * state.config().leaseNs());
    health.closed(node, nowNs);
  }

  /** One committed step proves that all members have met and restored, including absent members. */
  private void passMilestones(Effects<JobEvent> fx) {
    var group = adopted.group();
    for (var milestone : ToMaster.Milestone.values()) {
      for (var node : group.nodes()) {
        groupLife.reached(
            new ToMaster.Reached(node, group.generation(), milestone, adopted.form().startStep()),
            fx);
      }
    }
  }

  /** Regroups if the new round wants fewer workers than the adopted group has. */
  void fitSize(Effects<JobEvent> fx) {
    if (state.grouped() && state.group().worldSize() > state.spec().workers()) {
      groupLife.ending().regroup("the run continues with fewer workers", fx);
    }
  }

  /**
   * Screens a node that this round has not seen before. The node's state may stem from steps that
   * were rolled back in its absence, and must never become the state of a later group.
   */
  void beforeRegistration(ToMaster.Register register, Effects<JobEvent> fx) {
    if (!done) {
      return;
    }
    fleet.numberFrom(register.node(), AdoptedGroup.history(register).nextWorker());
    if (known.contains(register.node())) {
      return;
    }
    adoptLate(register, fx);
    known.add(register.node());
    if (!isExpected(register)) {
      doomHolders(register);
      // The ranks of a command roll back only by saving, and their own snapshots then prove the
      // rollback.
      if (!state.group().isEmpty() && !state.hasStandIns()) {
        register.snapshots().forEach(snapshot -> disown(register.node(), snapshot));
      }
    }
    learn(register);
  }

  /** Returns whether the node is part of the adopted group, and no later one has been formed. */
  private boolean isExpected(ToMaster.Register register) {
    return adopted != null
        && adopted.group().spans(register.node())
        && adopted.follows(register)
        && state.isNewest(adopted.group().generation());
  }

  /**
   * As long as no group has been formed, nothing was rolled back, so a late group can be adopted.
   */
  private void adoptLate(ToMaster.Register register, Effects<JobEvent> fx) {
    var late =
        AdoptedGroup.of(List.of(register))
            .filter(_ -> state.group().isEmpty() && state.phase() == Phase.GATHERING)
            .filter(found -> found.group().members().stream().noneMatch(this::isNameTaken));
    if (late.isEmpty()) {
      return;
    }
    adopted = late.get();
    final boolean broken = adopted.group().nodes().stream().anyMatch(known::contains);
    adopt(fx);
    learn(register);
    registration.meet(register, fx);
    if (broken) { // those nodes have reported no member
      groupLife.ending().regroup("some of its members are gone", fx);
    } else if (adopted.trained()) {
      passMilestones(fx);
    }
  }

  private boolean isNameTaken(Member member) {
    return fleet.worker(member.worker()).isPresent();
  }

  private void learn(ToMaster.Register register) {
    var history = AdoptedGroup.history(register);
    fleet.numberFrom(register.node(), history.nextWorker());
    if (!history.unit().isEmpty()) {
      figures.counts(history.unit());
      state.sharded(history.sharded());
    }
  }

  private void doomHolders(ToMaster.Register register) {
    register.workers().stream()
        .filter(report -> !report.generation().equals(Generation.NONE) || report.appliedStep() > 0)
        .forEach(report -> doomed.add(report.worker()));
  }

  private void disown(NodeId node, ToMaster.Snapshot snapshot) {
    var point = new CheckpointLedger.Point(snapshot.step(), snapshot.generation());
    ledger.unreadable(new CheckpointLedger.Choice(ToAgent.Medium.MEMORY, point, List.of(node)));
  }
}
