package dev.muster.master.job.group;

import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Revocation;
import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.Heartbeats;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.master.job.state.Recoveries;
import dev.muster.master.job.state.StatusLine;
import dev.muster.master.job.state.StepProgress;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.core.Buggify;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.JobDetail.Doing;

/**
 * Ends a group: its nodes are notified, and the group is over once nothing can commit in it,
 * wherever its members are.
 *
 * <p>One acknowledgement fences the group: nothing commits without that member, or without the vote
 * of its machine. Without an acknowledgement, the leases of all nodes have to expire.
 */
public final class GroupRevocation {
  private final JobState state;
  private final StepProgress steps;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final Heartbeats heartbeats;
  private final Recoveries recoveries;
  private final StatusLine status;
  private final LeftOut leftOut;
  private final AbsentStateHolders holders;
  private Revocation revocation;
  private boolean fenced; // every member is certainly stopped by the end of its lease

  /**
   * Creates the revocation stage for the groups of one job.
   *
   * @param leftOut notified of members that do not answer in time
   * @param holders notified of nodes that answer late
   */
  public GroupRevocation(
      JobState state,
      StepProgress steps,
      Fleet fleet,
      AgentCommands orders,
      Heartbeats heartbeats,
      Recoveries recoveries,
      StatusLine status,
      LeftOut leftOut,
      AbsentStateHolders holders) {
    this.state = state;
    this.steps = steps;
    this.fleet = fleet;
    this.orders = orders;
    this.heartbeats = heartbeats;
    this.recoveries = recoveries;
    this.status = status;
    this.leftOut = leftOut;
    this.holders = holders;
    this.revocation = new Revocation(state.group(), fleet);
  }

  /** Revokes the group for a failure or another cause that begins a recovery. */
  void begin(GroupEndCause cause, Effects<JobEvent> fx) {
    recoveries.begin(cause, state.group().generation(), fx.nowNs());
    tellNodes(cause.text(), fx);
  }

  /** Revokes the group without a failure, so that more workers can join. */
  void grow(String cause, Effects<JobEvent> fx) {
    recoveries.grow(GroupEndCause.of(cause), state.group().generation(), fx.nowNs());
    tellNodes(cause, fx);
  }

  /** Revokes the group without a failure: an operator wants another group, or a pause. */
  void wish(String cause, Effects<JobEvent> fx) {
    recoveries.wish(GroupEndCause.of(cause), state.group().generation(), fx.nowNs());
    tellNodes(cause, fx);
  }

  /** Revokes the group without a failure, so that draining nodes can leave. */
  void drain(String cause, Effects<JobEvent> fx) {
    recoveries.drain(GroupEndCause.of(cause), state.group().generation(), fx.nowNs());
    tellNodes(cause, fx);
  }

  /** Records another failure while the group ends. */
  void another(GroupEndCause cause, Effects<JobEvent> fx) {
    recoveries.another(cause, state.group().generation(), fx.nowNs());
  }

  /** A member turns out to have failed before the group was over. */
  void explained(GroupEndCause cause, Effects<JobEvent> fx) {
    recoveries.explained(cause, fx.nowNs());
  }

  private void tellNodes(String cause, Effects<JobEvent> fx) {
    var generation = state.group().generation();
    revocation = new Revocation(state.group(), fleet);
    String restart = state.hasStandIns() ? "; all its ranks are restarted" : "";
    fx.note("generation.revoked", "generation %s ends: %s%s".formatted(generation, cause, restart));
    status.says(Doing.REGROUPING, "generation %s ends".formatted(generation), fx);
    var order = new ToAgent.Revoke(generation, cause);
    for (var id : state.group().nodes()) {
      var node = fleet.node(id);
      if (node.usable()) {
        orders.send(node, order, fx);
      }
    }
    recoveries.decided(fx.nowNs());
    fenced = false;
    heartbeats.renewAll();
    awaitAcknowledgements(fx);
  }

  private void awaitAcknowledgements(Effects<JobEvent> fx) {
    limit(
        Buggify.ACKNOWLEDGEMENTS_OVERDUE_EARLY,
        state.config().nodeTimeoutNs(),
        JobEvent.Wait.ACKNOWLEDGEMENTS,
        fx);
  }

  private void limit(Buggify sooner, long ns, JobEvent.Wait awaited, Effects<JobEvent> fx) {
    fx.timer(
        TrainingGroup.OVERDUE,
        GroupBuggify.waitNs(sooner, ns, state.group(), fx),
        new JobEvent.Overdue(state.group().generation(), awaited));
  }

  /** The node's agent waits for its ranks to leave, and kills ranks that make no progress. */
  void stillLeaving(NodeId node, Effects<JobEvent> fx) {
    if (!revocation.acknowledged().has(node)) {
      awaitAcknowledgements(fx);
    }
  }

  /** Workers of a node that comes back may still train in a group that has ended. */
  void nodeBack(NodeId node, ToMaster.Register register, Effects<JobEvent> fx) {
    state
        .unaware(register)
        .ifPresent(ended -> orders.send(node, new ToAgent.Revoke(ended, "it has ended"), fx));
  }

  /** Repeats the revocation, which may have been lost with the node's link. */
  void repeat(NodeId node, Effects<JobEvent> fx) {
    orders.send(node, new ToAgent.Revoke(state.group().generation(), recoveries.cause()), fx);
  }

  /** The group is over for this node, whose members report their steps. */
  void acknowledged(ToMaster.Revoked revoked) {
    long newest = -1; // members that make their own groups may hold different steps
    for (var survivor : revoked.survivors()) {
      fleet.holds(survivor.worker(), survivor.appliedStep());
      newest = Math.max(newest, survivor.appliedStep());
    }
    revocation.acknowledged().add(revoked.node());
    if (revoked.survivors().isEmpty()) {
      return;
    }
    if (revoked.inDoubt()) {
      steps.stoppedAt(newest);
    } else {
      steps.last(newest);
    }
  }

  /** Whether the group is over, which needs the answer of every living node. */
  boolean done() {
    // The processes of stand-ins commit nothing that the next group would have to wait for.
    return revocation.answered()
        && (!revocation.acknowledged().isEmpty() || fenced || state.hasStandIns());
  }

  /**
   * Nodes that do not answer are left out as soon as another has acknowledged; if none has, or none
   * that holds the last committed step, only the end of the lease fences them.
   *
   * <p>Ranks that make their own groups may need a whole step to leave, and their agent kills ranks
   * that take longer. The agent's lease is renewed while it sends heartbeats: the end of the lease
   * would also kill the ranks that have left and hold the state.
   *
   * @return whether the group is over
   */
  boolean overdue(JobEvent.Wait awaited, Effects<JobEvent> fx) {
    fenced |=
        awaited == JobEvent.Wait.LEASE
            && leaseLeftNs(fx.nowNs()) == 0; // a node that came back meanwhile has a new lease
    if (fenced || revocation.holds(steps.committed())) {
      fx.note(
          "generation.fenced",
          "generation %s is over: acknowledged=%s; the others are excluded"
              .formatted(state.group().generation(), revocation.acknowledged()));
      leftOut.add(revocation.acknowledged());
      return true;
    }
    boolean isScript = state.spec().worker().script();
    if (!isScript) {
      heartbeats.outlast(revocation);
    }
    long leftNs = leaseLeftNs(fx.nowNs());
    fx.note(
        "generation.waiting",
        ("no worker that holds step %d acknowledged the end of generation %s:"
                + " waiting %.1f s for its lease to expire"
                + (isScript ? " or the ranks to leave" : ""))
            .formatted(steps.committed(), state.group().generation(), leftNs / 1e9));
    limit(Buggify.WAIT_EARLY, leftNs, JobEvent.Wait.LEASE, fx);
    return false;
  }

  /** Returns the time until the leases of all nodes that have not acknowledged have expired. */
  private long leaseLeftNs(long nowNs) {
    return state.group().nodes().stream()
        .filter(node -> !revocation.acknowledged().has(node))
        .mapToLong(node -> heartbeats.leaseLeftNs(node, nowNs))
        .max()
        .orElse(0);
  }

  /**
   * A node reports the steps that its members hold of a group that is over, or will never train.
   *
   * @return whether the next group can form sooner, or with more workers
   */
  boolean told(ToMaster.Revoked revoked) {
    boolean awaited = holders.answered(revoked);
    boolean late = state.ended(revoked.generation()) && leftOut.answered(revoked);
    return state.ended(revoked.generation()) && (late || awaited);
  }

  /** Kills the workers whose nodes have not acknowledged the revoke, once the next group trains. */
  void settle(Effects<JobEvent> fx) {
    holders.forgetFenced(fx.nowNs());
    leftOut.kill(fx);
  }

  /** The group is over, and workers are gathered for the next group. */
  void end(Effects<JobEvent> fx) {
    fx.cancel(TrainingGroup.OVERDUE);
    heartbeats.renewAll();
    state.enter(Phase.GATHERING);
    state.gathersSince(fx.nowNs());
    recoveries.revoked(fx.nowNs());
  }
}
