package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.local.FromWorker;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.worker.agent.LocalGroup.Status;
import java.util.List;

/**
 * Ends this node's part of a group, and reports to the master which steps its members hold.
 *
 * <p>A lost member ends the group here and now, without a round trip to the master; the answer with
 * the survivors follows the report of the lost member. A revoke that the master ordered is answered
 * as soon as nothing can commit.
 */
final class RevokeDuty {
  /** The count of snapshots for a job that ends while a member is still in its step. */
  private enum EarlyCount {
    NOT_BEGUN,
    UNDER_WAY,
    DONE
  }

  private final NodeId node;
  private final MasterLink link;
  private final Crew crew;
  private final CurrentGroup current;
  private final HangWatch hangs;
  private final CheckpointDuty checkpoints;
  private final FaultDuty faults;
  private final Leavers leavers;
  private final StandInDuty standIns;
  private final FinalStepHalt lastStep;
  private Generation told = Generation.NONE; // the newest group sent to its members
  private Generation revokedUpTo = Generation.NONE;
  private Generation orderedUpTo = Generation.NONE; // newest revoke order not answered yet
  private Generation endedByMembers = Generation.NONE; // the newest that members left first
  private boolean answerDue; // a revoke begun here, not answered yet
  private boolean lastCount; // all members have left, and the count of snapshots has begun
  private boolean savedLate; // a save ended after the snapshots were counted for the answer
  private EarlyCount early = EarlyCount.NOT_BEGUN;
  private int counts; // how many counts of snapshots are under way

  RevokeDuty(
      NodeId node,
      MasterLink link,
      Crew crew,
      CurrentGroup current,
      HangWatch hangs,
      CheckpointDuty checkpoints,
      FaultDuty faults,
      StandInDuty standIns) {
    this.node = node;
    this.link = link;
    this.crew = crew;
    this.current = current;
    this.hangs = hangs;
    this.checkpoints = checkpoints;
    this.faults = faults;
    this.standIns = standIns;
    this.leavers = new Leavers(link, crew);
    this.lastStep = new FinalStepHalt(node, link, crew, checkpoints);
  }

  // ---- the next group

  /** Whether no member may enter this generation any more. */
  boolean isRevoked(Generation generation) {
    return generation.compareTo(revokedUpTo) <= 0;
  }

  Generation revokedUpTo() {
    return revokedUpTo;
  }

  /** Ends the group because the master has formed the next one, and needs no answer. */
  void supersede(Generation next, Effects<AgentEvent> fx) {
    end("superseded by generation " + next, fx);
    answerDue = false;
    if (current.is(Status.REVOKING)) { // the step that it reached will never be reported
      current.get().members().forEach(m -> crew.update(m.worker(), w -> w.holding(-1)));
    }
  }

  /** Another group begins, and may end otherwise. */
  void forget(Effects<AgentEvent> fx) {
    savedLate = false;
    lastCount = false;
    early = EarlyCount.NOT_BEGUN;
    lastStep.forget();
    leavers.forget(fx);
  }

  /** Members have been told of this group; until then they hold their earlier state. */
  void membersKnow(Generation generation) {
    told = generation;
  }

  // ---- why the group ends

  /**
   * Ends the group.
   *
   * @param order the master's order, which also ends older generations
   */
  void revoke(ToAgent.Revoke order, Effects<AgentEvent> fx) {
    Generation generation = order.generation();
    if (generation.isBefore(current.get().generation())) {
      link.tell(
          new ToMaster.Revoked(node, generation, List.of()), fx); // its members have long moved on
      return;
    }
    link.admit(generation);
    revokedUpTo = max(revokedUpTo, generation);
    orderedUpTo = max(orderedUpTo, generation);
    end(order.reason(), fx);
    answerIfKnown(fx);
  }

  /** Ends the group if the master has a newer generation: the revoke was lost with a link. */
  void overtaken(Generation newest, Effects<AgentEvent> fx) {
    if (current.get().active() && current.get().generation().isBefore(newest)) {
      end("overtaken by generation " + newest, fx);
    }
  }

  void lost(WorkerId worker, String reason, Effects<AgentEvent> fx) {
    if (current.get().member(worker).isPresent()) {
      end(reason + ": worker=" + worker, fx);
      saveWhenEnded(fx); // the last save may have waited for this member
    }
  }

  /** Ends the current group if it is active. */
  void end(String reason, Effects<AgentEvent> fx) {
    var ended = current.get();
    if (!ended.active()) {
      return;
    }
    checkpoints.ended();
    current.becomes(ended.revoking());
    revokedUpTo = max(revokedUpTo, ended.generation());
    answerDue = true;
    if (ended.members().isEmpty()) {
      current.becomes(ended.revoked(ended.start().step(), List.of(), false));
      return;
    }
    fx.note("group.revoked", "generation=" + ended.generation() + " reason=" + reason);
    hangs.end(fx);
    faults.disarm(fx);
    if (hasStandIns()) {
      standIns.end(reason, fx);
      considerLeft(fx);
      return;
    }
    if (ownGroups() && !told.equals(ended.generation())) {
      leavers.noneEntered();
      considerLeft(fx);
    } else if (ownGroups()) {
      leavers.begin(ended, hangs.patienceNs(), fx);
    } else {
      var key = ended.key(link.terms().job().worker().sharedBytesPerRank());
      var members = ended.members().stream().map(Member::worker).toList();
      fx.perform(new AgentAction.RevokeGroup(key, members, reason));
    }
    var order = new ToWorker.Revoke(ended.generation().number(), reason);
    current.survivors().forEach(w -> fx.perform(new AgentAction.Tell(w.id(), order)));
  }

  private boolean ownGroups() {
    return link.terms().job().worker().ownGroups();
  }

  private boolean hasStandIns() {
    return link.terms().job().worker().hasStandIns();
  }

  // ---- the end of the job

  /** The job is to end, and no step is to be half done then. */
  void halt(ToAgent.Halt order, Effects<AgentEvent> fx) {
    if (hasStandIns() && order.generation().equals(current.get().generation())) {
      standIns.halt(order, fx);
      answerDue |= !current.get().active();
      answerIfKnown(fx);
      return;
    }
    boolean halts =
        current.active(order.generation().number()) && lastStep.halts(current.get(), order, fx);
    if (halts) {
      hangs.end(fx); // a halted member does not count as hung
    } else {
      revoke(new ToAgent.Revoke(order.generation(), "the job ends"), fx);
    }
  }

  void halted(WorkerId worker, FromWorker.Halted answer, Effects<AgentEvent> fx) {
    if (current.activeMember(worker, answer.generation())) {
      lastStep.halted(current.get(), worker, answer, fx);
    }
  }

  /** Revokes the group, and then has its members save their state in this node's memory. */
  void saveLast(ToAgent.SaveLast order, Effects<AgentEvent> fx) {
    if (current.any().isEmpty()) {
      link.tell(new ToMaster.LastSaved(node, order.generation()), fx); // a former agent's group
    } else if (!order.generation().isBefore(current.get().generation())) {
      lastStep.want(order.generation());
    }
    revoke(new ToAgent.Revoke(order.generation(), order.reason()), fx);
  }

  void lastSaved(WorkerId worker, FromWorker.LastSaved answer, Effects<AgentEvent> fx) {
    lastStep.saved(worker, answer, fx);
    answerIfKnown(fx);
  }

  /** Whether the master has announced the end of the job. */
  boolean jobEnds() {
    return lastStep.begun() || standIns.isHalted();
  }

  void ready(WorkerId worker, FromWorker.Ready ready) {
    lastStep.ready(worker, ready);
  }

  private void saveWhenEnded(Effects<AgentEvent> fx) {
    if (current.is(Status.REVOKED)) {
      lastStep.save(current.get(), () -> count(fx), fx);
    }
  }

  // ---- what members hold

  /** Takes a heartbeat's readings, and has the master wait for members that leave or save. */
  void looked(List<Reading> readings, ProgressReports progress, Effects<AgentEvent> fx) {
    if (!link.terms().job().worker().script()) {
      return;
    }
    if (hasStandIns() ? current.is(Status.REVOKING) : leavers.looked(readings, fx.nowNs())) {
      progress.leave(current.get().generation(), fx);
    }
    progress.saving(current.get().generation(), lastStep.unsaved(), readings, fx);
    boolean waits = lastStep.isWanted() && current.is(Status.REVOKING) && !lastCount;
    if (waits && early == EarlyCount.NOT_BEGUN && counts == 0) {
      early = EarlyCount.UNDER_WAY;
      count(fx);
    }
  }

  void leaversDue(Effects<AgentEvent> fx) {
    leavers.due(fx);
    answerIfKnown(fx);
  }

  /** Counts the snapshots once all members have left: a snapshot may be newer than their state. */
  private void considerLeft(Effects<AgentEvent> fx) {
    if (current.is(Status.REVOKING)
        && !lastCount
        && (hasStandIns() ? standIns.haveEnded() : ownGroups() && leavers.allLeft(fx))) {
      lastCount = true;
      count(fx);
    }
  }

  private void count(Effects<AgentEvent> fx) {
    counts++;
    fx.perform(new AgentAction.Look(Reading.Purpose.SNAPSHOTS, List.of()));
  }

  private void allLeft(List<ToMaster.Snapshot> snapshots, Effects<AgentEvent> fx) {
    long newest = current.survivors().stream().mapToLong(LocalWorker::heldStep).max().orElse(-1);
    boolean inDoubt = ownGroups() && leavers.inDoubt(newest);
    current.becomes(current.get().revoked(newest, snapshots, inDoubt));
    answerIfKnown(fx);
    countAgain(fx);
  }

  void revoked(AgentEvent.GroupRevoked event, Effects<AgentEvent> fx) {
    var group = current.get();
    if (group.generation().number() != event.generation() || !current.is(Status.REVOKING)) {
      return;
    }
    current.becomes(group.revoked(event.committedStep(), event.snapshots(), event.inDoubt()));
    if (told.equals(group.generation())) { // otherwise members keep their earlier state
      settle(event.committedStep());
    }
    answerIfKnown(fx);
    countAgain(fx);
  }

  private void settle(long committedStep) {
    var group = current.get();
    for (Member member : group.members()) {
      boolean holds = group.holdsState(member, committedStep);
      crew.update(member.worker(), w -> w.holding(holds ? committedStep : -1));
    }
  }

  /**
   * A copy that was under way when its group ended is finished before the worker leaves. The next
   * group may have to start from it, so the master is told again what this node holds.
   */
  void saved(FromWorker.Saved message, Effects<AgentEvent> fx) {
    var group = current.get();
    if (!group.active() && group.generation().number() == message.generation()) {
      savedLate = true;
      countAgain(fx);
    }
  }

  private void countAgain(Effects<AgentEvent> fx) {
    if (savedLate && current.is(Status.REVOKED)) {
      savedLate = false;
      count(fx);
    }
  }

  void counted(List<ToMaster.Snapshot> snapshots, Effects<AgentEvent> fx) {
    boolean newest = --counts == 0; // an earlier count may lack the newest snapshot
    if (early == EarlyCount.UNDER_WAY) {
      early = EarlyCount.DONE;
      link.tell(new ToMaster.SnapshotsHeld(node, snapshots), fx);
    } else if (lastCount && current.is(Status.REVOKING)) {
      allLeft(snapshots, fx);
    } else if (current.is(Status.REVOKED)) { // otherwise the next group has been ordered
      var group = current.get();
      current.becomes(group.revoked(group.committedStep(), snapshots, group.inDoubt()));
      answerDue = true;
      orderedUpTo = newest ? max(orderedUpTo, lastStep.counting()) : orderedUpTo;
      answerIfKnown(fx);
      if (newest) {
        lastStep.counted(fx);
      }
    }
  }

  /**
   * The state a worker holds after it unwound is known already; a difference would be a broken
   * invariant. A worker leaves a group that is still active here if another host has ended the
   * group, or is silent.
   */
  void left(WorkerId worker, FromWorker.Left left, Effects<AgentEvent> fx) {
    if (current.activeMember(worker, left.generation())) {
      endedByMembers = current.get().generation();
      end("a member has found the group ended: worker=" + worker, fx);
    }
    if (current.get().generation().number() != left.generation()) {
      return;
    }
    if (ownGroups()) {
      leavers.left(worker, left);
      answerIfKnown(fx);
    } else if (current.is(Status.REVOKED)) {
      compare(worker, left, fx);
    }
  }

  private void compare(WorkerId worker, FromWorker.Left left, Effects<AgentEvent> fx) {
    crew.find(worker)
        .filter(w -> w.heldStep() >= 0 && w.heldStep() != left.appliedStep())
        .ifPresent(w ->
            fx.note(
                "group.state-differs",
                "worker holds another step than was committed: worker="
                    + worker
                    + " generation="
                    + left.generation()
                    + " expected="
                    + w.heldStep()
                    + " actual="
                    + left.appliedStep()));
  }

  /** Whether members left this generation before the agent ended it, so the cause is unknown. */
  boolean endedByMembers(long generation) {
    return endedByMembers.number() == generation;
  }

  // ---- the answer

  /** A master, perhaps a new one, has just welcomed this agent, and may have missed the answer. */
  void resynchronise(Effects<AgentEvent> fx) {
    var group = current.get();
    answerDue = answerDue || (!group.active() && !group.members().isEmpty());
    answerIfKnown(fx);
    lastStep.resynchronise(fx);
  }

  /**
   * Answers the master's revoke at once. A revoke that this agent began is answered only after the
   * exit of each lost member has been reported.
   */
  void answerIfKnown(Effects<AgentEvent> fx) {
    considerLeft(fx);
    if (current.is(Status.REVOKING)) {
      return;
    }
    if (!orderedUpTo.equals(Generation.NONE)) {
      answer(orderedUpTo, fx);
      orderedUpTo = Generation.NONE;
      answerDue = false;
    } else if (answerDue && current.get().members().stream().noneMatch(this::dying)) {
      answer(current.get().generation(), fx);
      answerDue = false;
    }
    saveWhenEnded(fx);
  }

  private boolean dying(Member member) {
    return !hasStandIns() && crew.find(member.worker()).filter(LocalWorker::lost).isPresent();
  }

  private void answer(Generation generation, Effects<AgentEvent> fx) {
    var group = current.get();
    // The master learns of a lost member only at its exit, and must not plan with its state.
    var survivors =
        group.members().stream()
            .flatMap(member -> crew.find(member.worker()).stream())
            .filter(w -> w.usable() || w.lost() && ownGroups())
            .map(w -> new ToMaster.Survivor(w.id(), w.usable() ? w.heldStep() : -1))
            .toList();
    boolean inDoubt = group.inDoubt() && group.generation().equals(generation);
    link.tell(new ToMaster.Revoked(node, generation, survivors, group.snapshots(), inDoubt), fx);
  }

  private static Generation max(Generation a, Generation b) {
    return a.isBefore(b) ? b : a;
  }
}
