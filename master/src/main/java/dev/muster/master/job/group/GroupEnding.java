package dev.muster.master.job.group;

import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.state.GroupEndCause;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobState;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToMaster;
import java.util.function.Consumer;

/** Takes a group to its end, with a halt first where that saves work. */
public final class GroupEnding {
  private final JobState state;
  private final JobEndDecision ending;
  private final QuorumWait gathering;
  private final DrainHandover drain;
  private final SnapshotHalt halt;
  private final Reloads reloads;
  private final CommandStore store;
  private final GroupRevocation revoking;
  private final GroupCheckpoints checkpoints;
  private final StandInExits standIns;
  private final transient Consumer<Effects<JobEvent>> gather;

  GroupEnding(
      JobState state,
      JobEndDecision ending,
      QuorumWait gathering,
      DrainHandover drain,
      SnapshotHalt halt,
      Reloads reloads,
      CommandStore store,
      GroupRevocation revoking,
      GroupCheckpoints checkpoints,
      StandInExits standIns,
      Consumer<Effects<JobEvent>> gather) {
    this.state = state;
    this.ending = ending;
    this.gathering = gathering;
    this.drain = drain;
    this.halt = halt;
    this.reloads = reloads;
    this.store = store;
    this.revoking = revoking;
    this.checkpoints = checkpoints;
    this.standIns = standIns;
    this.gather = gather;
  }

  /** See {@link TrainingGroup#gather}. */
  void gather(Effects<JobEvent> fx) {
    gather.accept(fx);
  }

  /** A worker has gone, and its node may have been the last that a group of stand-ins waits for. */
  void lookAgain(Effects<JobEvent> fx) {
    if (state.hasStandIns() && state.phase() == Phase.REVOKING) {
      considerRevoked(fx);
    } else {
      gather(fx);
    }
  }

  void end(String cause, Effects<JobEvent> fx) {
    end(GroupEndCause.of(cause), fx);
  }

  void end(GroupEndCause cause, Effects<JobEvent> fx) {
    stop(cause.sign(), fx);
    revoking.begin(cause, fx);
    replaceMembers(fx);
  }

  /** A member has left a living group, on command or because of a failure that is not known yet. */
  void endAfterExit(String sign, Effects<JobEvent> fx) {
    if (drain.halts()) {
      endForDrain(fx);
    } else if (halt.halts()) {
      endAsWished(halt.cause(), fx);
    } else if (state.grouped() || state.phase() == Phase.ORDERED) {
      end(GroupEndCause.sign(sign), fx);
    }
  }

  /**
   * An operator wants another group: the current group ends after its step, and nothing has failed.
   */
  public void regroup(String cause, Effects<JobEvent> fx) {
    if (!halt.begin(cause, fx)) {
      endAsWished(cause, fx);
    }
  }

  /** Ranks that exit with their group take a snapshot first, as for any other change of size. */
  void grow(String cause, Effects<JobEvent> fx) {
    if (state.hasStandIns() && state.haltsAtSnapshot()) {
      regroup(cause, fx);
      return;
    }
    stop(false, fx);
    revoking.grow(cause, fx);
    replaceMembers(fx);
  }

  void endAsWished(String cause, Effects<JobEvent> fx) {
    stop(false, fx);
    revoking.wish(cause, fx);
    replaceMembers(fx);
  }

  void endForDrain(Effects<JobEvent> fx) {
    stop(false, fx);
    revoking.drain(drain.cause(), fx);
    considerRevoked(fx);
  }

  private void stop(boolean awaitsCause, Effects<JobEvent> fx) {
    if (!awaitsCause) {
      standIns.explained();
    }
    gathering.ends(fx);
    state.enter(Phase.REVOKING);
    ending.groupEnded();
    checkpoints.stop(fx);
  }

  private void replaceMembers(Effects<JobEvent> fx) {
    gathering.launch(fx);
    considerRevoked(fx);
  }

  /** The members ended with the job that now resumes, so no node has to confirm their end. */
  public void membersGone(Effects<JobEvent> fx) {
    if (state.phase() == Phase.REVOKING) {
      over(fx);
    }
  }

  void considerRevoked(Effects<JobEvent> fx) {
    if (revoking.done()) {
      over(fx);
    }
  }

  void overdue(JobEvent.Wait awaited, Effects<JobEvent> fx) {
    if (revoking.overdue(awaited, fx)) {
      over(fx);
    }
  }

  private void over(Effects<JobEvent> fx) {
    var bystander = standIns.over().orElse(null);
    if (bystander != null
        && !reloads.failsBy(bystander.failure(), bystander.text(), fx)
        && !ending.charge(bystander.failure(), bystander.text(), fx)) {
      return;
    }
    store.close(fx);
    revoking.end(fx);
    gather(fx);
  }

  /** A node has ended its part of a group, and lists the state that it still holds. */
  public void revoked(ToMaster.Revoked report, Effects<JobEvent> fx) {
    checkpoints.files().prefetch(fx); // a late list may complete a state that the next ranks need
    if (revoking.told(report)) {
      gather(fx);
    } else if (state.isNewest(report.generation())
        && !state.ended(report.generation())
        && !standIns.isThrough(report.node())) {
      // The node's earlier reports may have been lost with its link.
      endAfterExit("node %s left it".formatted(report.node()), fx);
      revoking.acknowledged(report);
      if (state.phase() == Phase.REVOKING) {
        considerRevoked(fx);
      }
    }
  }

  /**
   * A halt that this master has not ordered stems from a former master that could not journal it.
   */
  public void halted(ToMaster.Halted halted, Effects<JobEvent> fx) {
    if (drain.halts()) {
      if (drain.halted(halted, fx)) {
        gather(fx);
      }
    } else if (reloads.halts()) {
      reloads.halted(halted, fx);
      gather(fx);
    } else if (!halt.halts()
        && state.grouped()
        && state.nodesReturn()
        && state.isNewest(halted.generation())) {
      end("a previous master had halted it", fx);
    }
  }
}
