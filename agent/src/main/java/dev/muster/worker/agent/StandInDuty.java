package dev.muster.worker.agent;

import dev.muster.protocol.Generation;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.job.StopBudget;
import dev.muster.protocol.local.ToWorker;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import java.util.List;

/**
 * Makes workers of processes that need their rank at their start, as those of torchrun do. The
 * master sees a worker like any other, and this agent answers for it.
 *
 * <pre>
 *   the master      the stand-in               the process
 *   launches it     is ready at once           does not exist yet
 *   forms a group   has joined it, at step 0   starts with its rank, and asks for its state
 *                   has finished, and stays    exits with 0
 *   halts it                                   may agree on a last step, and gets its signal
 *   revokes it      retires                    gets its signal
 * </pre>
 *
 * <p>Once all ranks of this node have reported a step, hangs are detected. Ranks that report no
 * step are not watched.
 */
final class StandInDuty {
  private final MasterLink link;
  private final Crew crew;
  private final CurrentGroup current;
  private final Devices devices;
  private final HangWatch hangs;
  private final FaultDuty faults;
  private final CheckpointDuty checkpoints;
  private int saveEvery; // in the current group; 0: never
  private Generation halted = Generation.NONE;
  private Generation signalled = Generation.NONE; // whose ranks got their signal after a halt

  StandInDuty(
      MasterLink link,
      Crew crew,
      CurrentGroup current,
      Devices devices,
      HangWatch hangs,
      FaultDuty faults,
      CheckpointDuty checkpoints) {
    this.link = link;
    this.crew = crew;
    this.current = current;
    this.devices = devices;
    this.hangs = hangs;
    this.faults = faults;
    this.checkpoints = checkpoints;
  }

  /** Starts the processes of the current group, or returns false if a member is gone. */
  boolean start(ToAgent.Meeting meeting, Effects<AgentEvent> fx) {
    var group = current.get();
    if (!group.members().stream().allMatch(member -> crew.awaitsRank(member.worker()))) {
      return false;
    }
    saveEvery = group.start().saveEvery();
    for (int local = 0; local < group.members().size(); local++) {
      var member = group.members().get(local);
      var place =
          new ToAgent.Place(
              group.generation(),
              member.rank(),
              group.worldSize(),
              local,
              group.members().size(),
              group.position(),
              group.nodes(),
              meeting.restarts(),
              meeting.store());
      crew.start(member.worker(), place, fx);
    }
    return true;
  }

  /** Returns the members of the current group that are still there. */
  private List<LocalWorker> members() {
    return current.get().members().stream()
        .flatMap(member -> crew.find(member.worker()).stream())
        .toList();
  }

  void saveEvery(ToAgent.SaveEvery order, Effects<AgentEvent> fx) {
    if (current.active(order.generation().number())) {
      saveEvery = order.steps();
      members().forEach(rank -> tellInterval(rank, fx));
    }
  }

  /** A rank connects long after its start, if at all. */
  void tellInterval(LocalWorker rank, Effects<AgentEvent> fx) {
    long generation = Crew.generationOf(rank).number();
    if (saveEvery > 0 && rank.connected() && current.activeMember(rank.id(), generation)) {
      fx.perform(new AgentAction.Tell(rank.id(), new ToWorker.SaveEvery(generation, saveEvery)));
    }
  }

  /** The rank has made its first step. */
  void ready(LocalWorker rank, Effects<AgentEvent> fx) {
    crew.update(rank.id(), w -> w.withReady(""));
    boolean trains =
        current.activeMember(rank.id(), Crew.generationOf(rank).number()) && !isHalted();
    if (trains && members().stream().allMatch(w -> w.ready() && w.finished() == null)) {
      hangs.begin(link.terms().job(), fx);
      faults.arm(current.get(), fx);
    }
  }

  /** Returns whether the process has done its work by this exit, so that its stand-in stays. */
  boolean finishes(AgentEvent.WorkerEnded end, Effects<AgentEvent> fx) {
    var generation = current.get().generation();
    boolean finishes =
        end.exit().success()
            && current.activeMember(end.worker(), generation.number())
            && !isHalted()
            && crew.hasProcess(end.worker())
            && !crew.wasAsked(end.worker());
    if (finishes) {
      hangs.end(fx); // its peers may wait for it
      crew.finished(
          new ToMaster.WorkerFinished(
              end.worker(), generation, end.appliedStep(), Double.NaN, "", List.of()),
          fx);
    }
    return finishes;
  }

  /**
   * Lets the ranks agree on a last step. When the job ends, their signal comes later, with the
   * order to shut down, which names the signal.
   */
  void halt(ToAgent.Halt order, Effects<AgentEvent> fx) {
    var generation = order.generation();
    if (!isHalted()) {
      halted = generation;
      hangs.end(fx);
      checkpoints.halts(fx);
      checkpoints.ended(); // the ranks bring their last step to storage themselves
      var halt = new ToWorker.Halt(generation.number());
      members().stream()
          .filter(LocalWorker::connected)
          .forEach(rank -> fx.perform(new AgentAction.Tell(rank.id(), halt)));
    }
    if (order.regroups() && !signalled.equals(generation)) {
      signalled = generation;
      long graceNs = StopBudget.regroupNs(link.terms().job());
      // A stand-in without a process would retire at once, and so end the group before its last
      // step.
      members().stream()
          .filter(rank -> !rank.lost() && crew.hasProcess(rank.id()))
          .forEach(rank -> crew.kill(rank.id(), graceNs, "its group halts", fx));
    }
  }

  /** Returns whether the ranks of the current group have been told to halt. */
  boolean isHalted() {
    return !current.get().members().isEmpty() && halted.equals(current.get().generation());
  }

  /** Ends the members of a group that is over. A grace period that has begun is not shortened. */
  void end(String reason, Effects<AgentEvent> fx) {
    long graceNs = StopBudget.restartNs(link.terms().job());
    members().stream()
        .filter(rank -> !rank.lost() && !crew.wasAsked(rank.id()))
        .forEach(rank -> crew.killAfterWrites(rank.id(), graceNs, reason, fx));
  }

  /** A process on a failed GPU may never end, and the next group does not use that GPU. */
  boolean haveEnded() {
    return members().stream()
        .allMatch(rank -> rank.lost() && devices.culprit(rank.id()).isPresent());
  }
}
