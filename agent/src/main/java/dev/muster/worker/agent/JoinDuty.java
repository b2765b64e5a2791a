package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.message.ToMaster.Milestone;
import java.util.ArrayList;
import java.util.List;

/**
 * Brings this node's members into a group that the master orders, and reports their milestones:
 * they have met, hold the state, have made the first step.
 */
final class JoinDuty {
  private final NodeId node;
  private final MasterLink link;
  private final Crew crew;
  private final CurrentGroup current;
  private final HangWatch hangs;
  private final CheckpointDuty checkpoints;
  private final FaultDuty faults;
  private final RevokeDuty revoking;
  private final MemberForms forms;
  private final GpuDuty gpus;
  private final StandInDuty standIns;
  private final GpuHandover handover;
  private final AwaitedFetch fetch = new AwaitedFetch();
  private final List<LocalGroup> retired = new ArrayList<>();

  /** The first step of a script that is restarted as a whole, 0 before that step; otherwise -1. */
  private long scriptStep = -1;

  private boolean awaitsGpus; // the members get the current group once their GPUs are free

  JoinDuty(
      NodeId node,
      MasterLink link,
      Crew crew,
      CurrentGroup current,
      HangWatch hangs,
      CheckpointDuty checkpoints,
      FaultDuty faults,
      RevokeDuty revoking,
      Devices devices,
      GpuDuty gpus,
      GpuHandover handover,
      StandInDuty standIns) {
    this.node = node;
    this.link = link;
    this.crew = crew;
    this.current = current;
    this.hangs = hangs;
    this.checkpoints = checkpoints;
    this.faults = faults;
    this.revoking = revoking;
    this.forms = new MemberForms(link, checkpoints, devices);
    this.gpus = gpus;
    this.handover = handover;
    this.standIns = standIns;
  }

  void form(ToAgent.Form order, Effects<AgentEvent> fx) {
    Generation generation = order.group().generation();
    if (current.get().generation().equals(generation)) {
      repeatMilestones(fx); // an order sent again
    } else if (revoking.isRevoked(generation) || !link.admit(generation)) {
      link.refuse(generation, "form group: revokedUpTo=" + revoking.revokedUpTo(), fx);
    } else {
      revoking.supersede(generation, fx);
      if (!link.terms().job().worker().script()) {
        retired.add(current.get());
      }
      enter(order, fx);
    }
  }

  private void enter(ToAgent.Form form, Effects<AgentEvent> fx) {
    var next = LocalGroup.of(form, node);
    current.becomes(next);
    scriptStep = -1;
    awaitsGpus = false;
    revoking.forget(fx);
    checkpoints.entered(next, fx);
    fx.note(
        "group.entered",
        "generation="
            + next.generation()
            + " members="
            + next.members().size()
            + "/"
            + next.worldSize()
            + " startStep="
            + next.start().step());
    if (next.members().isEmpty()) {
      return;
    }
    if (form.meeting() != null) {
      standIn(next, form.meeting(), fx);
      return;
    }
    var span = AgentAction.Span.of(form);
    fx.perform(
        ownGroups()
            ? new AgentAction.CallRoll(span)
            : new AgentAction.OpenGroup(next.key(bytesPerRank()), span));
    fetch
        .begin(next.generation(), fx)
        .ifPresentOrElse(
            order -> fx.perform(new AgentAction.FetchSnapshots(order)), () -> passOn(fx));
    faults.arm(next, fx);
    revokeIfMemberMissing(fx);
  }

  /** As for any script that is restarted as a whole, the group begins before its first step. */
  private void standIn(LocalGroup group, ToAgent.Meeting meeting, Effects<AgentEvent> fx) {
    if (!standIns.start(meeting, fx)) {
      revoking.end("a member is gone", fx);
      return;
    }
    for (var milestone : Milestone.values()) {
      group
          .members()
          .forEach(
              member -> passed(member.worker(), group.generation().number(), milestone, 0, fx));
    }
    group.members().forEach(member -> gpus.requireDevice(member.worker(), fx));
  }

  private boolean ownGroups() {
    return link.terms().job().worker().ownGroups();
  }

  private long bytesPerRank() {
    return link.terms().job().worker().sharedBytesPerRank();
  }

  /** Sends the group to its members; until then they cannot count as hung in it. */
  private void passOn(Effects<AgentEvent> fx) {
    var group = current.get();
    forms.begin(group);
    awaitsGpus = false;
    for (var member : group.members()) {
      awaitsGpus |= !handover.admits(member.worker(), fx);
    }
    if (awaitsGpus) {
      return;
    }
    revoking.membersKnow(group.generation());
    gpus.tellAssigned(fx);
    for (int local = 0; local < group.members().size(); local++) {
      tell(group.members().get(local), local, fx);
    }
    hangs.begin(link.terms().job(), fx);
    group.members().forEach(member -> gpus.requireDevice(member.worker(), fx));
  }

  /** Sends the group to its members, if they have waited for GPUs that are free now. */
  void joinAdmitted(Effects<AgentEvent> fx) {
    if (awaitsGpus && current.get().active()) {
      passOn(fx);
      revokeIfMemberMissing(fx);
    }
  }

  private void tell(Member member, int localRank, Effects<AgentEvent> fx) {
    var group = current.get();
    var start = group.start();
    crew.find(member.worker())
        .filter(worker -> worker.usable() && forms.hasDevice(member))
        .ifPresent(worker -> {
          boolean holds = !start.needsState(member.rank());
          crew.update(worker.id(), w -> w.entered(holds ? start.step() : -1));
          fx.perform(new AgentAction.Tell(worker.id(), forms.of(group, member, localRank)));
        });
  }

  /** A member may have died while the order was under way. */
  private void revokeIfMemberMissing(Effects<AgentEvent> fx) {
    current
        .missing()
        .ifPresent(member -> revoking.end("member is gone: worker=" + member.worker(), fx));
  }

  /** Takes an order to fetch. An early fetch begins at once; any other begins with its group. */
  void fetch(ToAgent.Fetch order, Effects<AgentEvent> fx) {
    if (order.generation().equals(Generation.NONE)) {
      fx.perform(new AgentAction.FetchSnapshots(order));
    } else if (order.generation().isBefore(link.seen())) {
      link.refuse(order.generation(), "fetch snapshots", fx);
    } else {
      fetch.order(order);
    }
  }

  void arriving(
      AgentEvent.SnapshotsArriving event, ProgressReports progress, Effects<AgentEvent> fx) {
    // The group's own fetch waits behind an early one.
    boolean isEarly = event.generation() == Generation.NONE.number() && fetch.isOrdered();
    if ((isEarly ? current.get().active() : current.active(event.generation()))
        && tellProgress(fx)) {
      progress.fetches(current.get().generation(), fx);
    }
  }

  /** Has the master also wait for a large state that the members read themselves. */
  void restoring(Effects<AgentEvent> fx) {
    if (current.get().active() && hangs.seesRestoring()) {
      tellProgress(fx);
    }
  }

  /** Returns whether a report of progress was due. */
  private boolean tellProgress(Effects<AgentEvent> fx) {
    boolean due = fetch.tellsProgress(link.terms().job().startTimeoutNs(), fx);
    if (due) {
      link.tell(new ToMaster.Fetching(node, current.get().generation()), fx);
    }
    return due;
  }

  /** The master may need an early copy, if its source is lost before the group forms. */
  void holds(List<ToMaster.Snapshot> snapshots, Effects<AgentEvent> fx) {
    link.tell(new ToMaster.SnapshotsHeld(node, snapshots), fx);
  }

  void fetched(AgentEvent.SnapshotsFetched event, Effects<AgentEvent> fx) {
    if (event.generation() == Generation.NONE.number()) {
      fx.perform(new AgentAction.Look(Reading.Purpose.FETCHED, List.of()));
      return;
    }
    if (!current.active(event.generation())) {
      return; // the group has ended meanwhile
    }
    fetch.ended();
    if (event.problem().isEmpty()) {
      passOn(fx);
      revokeIfMemberMissing(fx);
    } else {
      unrestored(event.unread(), "node " + node + " cannot fetch: " + event.problem(), fx);
    }
  }

  /** Ends the group without blaming a worker. Its members resume from another state. */
  void restoreFailed(WorkerId worker, FromWorker.RestoreFailed failed, Effects<AgentEvent> fx) {
    if (current.activeMember(worker, failed.generation())) {
      unrestored(node, "worker " + worker + " cannot restore: " + failed.problem(), fx);
    }
  }

  private void unrestored(NodeId unread, String problem, Effects<AgentEvent> fx) {
    var generation = current.get().generation();
    fx.note("group.unrestored", "generation=" + generation + " " + problem);
    link.tell(new ToMaster.RestoreFailed(node, generation, unread, problem), fx);
    revoking.end(problem, fx);
  }

  /**
   * A member has reached a milestone; the master is notified once all local members have.
   *
   * @param step as the worker reported it; for JOINED the group's start step is taken
   */
  void passed(
      WorkerId worker, long generation, Milestone milestone, long step, Effects<AgentEvent> fx) {
    var group = current.get();
    if (group.generation().number() != generation || group.member(worker).isEmpty()) {
      return; // the milestone belongs to an earlier group
    }
    final boolean before = group.allPassed(milestone);
    group = group.with(milestone, worker);
    current.becomes(group);
    if (milestone == Milestone.RESTORED) {
      crew.update(worker, w -> w.holding(Math.max(w.heldStep(), step)));
    }
    boolean stepped = milestone == Milestone.STEPPED;
    boolean news = !before || stepped && scriptStep == 0 && step > 0;
    if (news && group.allPassed(milestone) && group.active()) {
      scriptStep = stepped && (before || step == 0) ? step : scriptStep;
      long at = milestone == Milestone.JOINED ? group.start().step() : step;
      link.tell(new ToMaster.Reached(node, group.generation(), milestone, at), fx);
      if (fx.buggified(Buggify.MILESTONES_AGAIN, generation)) {
        repeatMilestones(fx);
      }
      if (milestone == Milestone.JOINED) {
        removeRetired(fx); // no worker can still be joining an older group
      }
    }
  }

  private void removeRetired(Effects<AgentEvent> fx) {
    for (LocalGroup old : retired) {
      if (!old.members().isEmpty()) {
        fx.perform(new AgentAction.RemoveGroup(old.key(bytesPerRank())));
      }
    }
    retired.clear();
  }

  /** Reports the milestones again, since the master may have missed them. */
  void repeatMilestones(Effects<AgentEvent> fx) {
    var group = current.get();
    if (!group.active() || group.members().isEmpty()) {
      return;
    }
    for (Milestone milestone : Milestone.values()) {
      if (group.allPassed(milestone)) {
        long next = Math.min(group.start().step() + 1, link.terms().job().steps());
        long first = scriptStep < 0 ? next : scriptStep;
        long step = milestone == Milestone.STEPPED ? first : group.start().step();
        link.tell(new ToMaster.Reached(node, group.generation(), milestone, step), fx);
      }
    }
  }
}
