package dev.muster.master.job.group;

import dev.muster.master.budget.PeerLoss;
import dev.muster.master.job.group.WorkerFailures.Casualty;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.Member;
import dev.muster.protocol.NodeId;
import dev.muster.protocol.WorkerId;
import java.util.Optional;
import java.util.Set;
import java.util.TreeSet;

/**
 * Judges the exits of stand-ins. Their processes all end with their group, in any order and in any
 * way, so only one exit is the cause of a group's end. A rank that has lost a peer is a bystander:
 * it is charged only if the group is over and no other rank has been the cause.
 */
final class StandInExits {

  private final JobView job;
  private final Set<WorkerId> finished = new TreeSet<>(); // members of the newest group
  private boolean awaitsCause = true; // the newest group's end has no cause yet
  private Casualty bystander; // the first bystander; null: none, or a cause is known

  StandInExits(JobView job) {
    this.job = job;
  }

  /** Another group is the newest. */
  void formed() {
    finished.clear();
    awaitsCause = true;
    bystander = null;
  }

  /** Returns whether the processes of all members have now exited with 0. */
  boolean finishes(WorkerId member) {
    return finished.add(member) && finished.size() == job.group().worldSize();
  }

  boolean hasFinished(WorkerId worker) {
    return job.grouped() && finished.contains(worker);
  }

  boolean anyHasFinished() {
    return !finished.isEmpty();
  }

  /** Returns whether the node has ranks, none of which is needed any more. */
  boolean isThrough(NodeId node) {
    var members = job.group().on(node);
    return !members.isEmpty() && members.stream().map(Member::worker).allMatch(this::hasFinished);
  }

  /** The group halts or ends for a reason that is known. */
  void explained() {
    awaitsCause = false;
  }

  /** Returns whether the exit is the cause, and remembers the first bystander. */
  boolean isCause(Casualty casualty) {
    var failure = casualty.failure();
    if (failure.rank() < 0 || !awaitsCause || job.phase() == Phase.ORDERED) {
      return false; // no process ran, or the exit follows from the end of the group
    }
    boolean hasLostPeer = PeerLoss.in(failure.error());
    if (hasLostPeer && bystander == null) {
      bystander = casualty;
    }
    return !hasLostPeer;
  }

  /** Returns the cause as it is charged. */
  Casualty blame(Casualty cause) {
    var remark =
        bystander == null
            ? ""
            : "; rank %d, which ended before, only lost its peer"
                .formatted(bystander.failure().rank());
    awaitsCause = false;
    bystander = null;
    return new Casualty(cause.failure(), cause.text() + remark, cause.detectNs());
  }

  /** The group is over. Returns the bystander that is charged for lack of a cause. */
  Optional<Casualty> over() {
    var unexplained = Optional.ofNullable(bystander);
    awaitsCause = false;
    bystander = null;
    return unexplained;
  }
}
