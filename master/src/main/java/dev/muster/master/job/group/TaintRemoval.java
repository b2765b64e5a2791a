package dev.muster.master.job.group;

import dev.muster.master.checkpoint.CheckpointLedger;
import dev.muster.master.job.fleet.AgentCommands;
import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.state.AnomalyLog;
import dev.muster.master.job.state.AnomalyPolicy;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.TaintedWorkers;
import dev.muster.protocol.Member;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.message.ToAgent;
import dev.muster.protocol.message.ToMaster;
import dev.muster.protocol.run.Anomaly;
import java.util.ArrayList;
import java.util.List;
import java.util.Optional;

/**
 * Keeps states that may be wrong out of all later groups. It only marks them, in the workers and
 * among the saved ones; {@link StartChoice} then takes the newest that is left, as after a crash.
 */
public final class TaintRemoval {
  /**
   * A finding whose remedy waits for the next group.
   *
   * @param number in the log
   * @param others the tainted workers that are not blamed
   * @param isPrecaution no step is known to have followed the sound one
   */
  private record Pending(
      long number,
      long step,
      long soundStep,
      boolean blames,
      List<WorkerId> others,
      boolean isPrecaution) {}

  private final JobView job;
  private final Fleet fleet;
  private final AgentCommands orders;
  private final CheckpointLedger ledger;
  private final TaintedWorkers tainted;
  private final AnomalyLog log;
  private final List<Pending> pending = new ArrayList<>();
  private long origin; // above 0 if the script began at a checkpoint of its own

  /** Creates it for a job whose states are all sound. */
  public TaintRemoval(
      JobView job,
      Fleet fleet,
      AgentCommands orders,
      CheckpointLedger ledger,
      TaintedWorkers tainted,
      AnomalyLog log) {
    this.job = job;
    this.fleet = fleet;
    this.orders = orders;
    this.ledger = ledger;
    this.tainted = tainted;
    this.log = log;
  }

  /** Returns the newest step whose saved states are untouched by a finding that is rolled back. */
  static long soundStep(ToMaster.Anomaly found) {
    return Math.max(0, Math.min(found.soundStep(), found.step() - 1));
  }

  /** Returns whether the steps of a finding in an earlier group have been rolled back since. */
  boolean isUndone(ToMaster.Anomaly found) {
    return !job.isNewest(found.generation())
        && ledger.rolledBack(found.generation(), soundStep(found));
  }

  /** Only the blamed workers are wrong, and what they may save of this step. */
  void repair(ToMaster.Anomaly found, List<WorkerId> blamed, Effects<JobEvent> fx) {
    blamed.forEach(worker -> tainted.taint(worker, TaintedWorkers.NO_STEP));
    discardAfter(Math.max(job.startStep(), found.step() - 1), found, fx);
  }

  /**
   * All that came after the sound step is wrong.
   *
   * @param number the finding's number in the log
   */
  void rollBack(ToMaster.Anomaly found, List<WorkerId> blamed, long number, Effects<JobEvent> fx) {
    long soundStep = soundStep(found);
    var others = taintAfter(soundStep, found, blamed, fx);
    pending.add(new Pending(number, found.step(), soundStep, !blamed.isEmpty(), others, false));
  }

  /**
   * The step of the finding is sound, but the ranks train on until the blamed ones are killed.
   * Their replicas are lost with them, so no comparison could show that they went wrong again.
   */
  void distrustLaterSteps(
      ToMaster.Anomaly found, List<WorkerId> blamed, long number, Effects<JobEvent> fx) {
    var others = taintAfter(found.step(), found, blamed, fx);
    pending.add(new Pending(number, found.step(), found.step(), true, others, true));
  }

  /** Returns the tainted workers that are not blamed. */
  private List<WorkerId> taintAfter(
      long soundStep, ToMaster.Anomaly found, List<WorkerId> blamed, Effects<JobEvent> fx) {
    // Replicas differ whatever step they hold, but a wrong gradient harms nothing before its
    // update.
    long heldUpTo =
        found.kind().equals(Anomaly.REPLICAS_DIFFER) ? TaintedWorkers.NO_STEP : soundStep;
    var others = new ArrayList<>(job.group().members().stream().map(Member::worker).toList());
    fleet.workers(w -> !w.member() && w.appliedStep() > soundStep).forEach(w -> others.add(w.id));
    others.forEach(worker -> tainted.taint(worker, heldUpTo));
    others.removeAll(blamed);
    discardAfter(soundStep, found, fx);
    return others;
  }

  private void discardAfter(long soundStep, ToMaster.Anomaly found, Effects<JobEvent> fx) {
    ledger.discardAfter(job.highest(), soundStep);
    orders.send(found.worker().node(), new ToAgent.DiscardStates(job.highest(), soundStep), fx);
  }

  /**
   * Looks whether a sound state is left. That is known only now: nodes report their snapshots when
   * their group has ended.
   *
   * @param workers that are about to form a group
   * @return why the job has to fail instead
   */
  Optional<String> obstacle(List<WorkerId> workers, Effects<JobEvent> fx) {
    pending.removeIf(each -> each.isPrecaution() && newestHeld(workers) <= each.soundStep());
    if (pending.isEmpty() || hasSoundState(workers)) {
      return Optional.empty();
    }
    var first = pending.getFirst();
    var unsaved = "no state of step %d or earlier is saved".formatted(first.soundStep());
    switch (AnomalyPolicy.fallback(first.step() - origin, first.blames())) {
      case START_OVER -> {}
      case REPAIR_IN_DOUBT -> {
        first.others().stream()
            .filter(worker -> pending.stream().allMatch(each -> each.others().contains(worker)))
            .forEach(tainted::clear);
        if (hasSoundState(workers)) {
          settle("the other ranks' state is taken, since " + unsaved);
          long last = first.isPrecaution() ? newestHeld(workers) : first.step();
          log.doubt(
              "wrong numbers may have reached all ranks in steps %d to %d, and %s"
                  .formatted(first.soundStep() + 1, last, unsaved),
              fx);
        }
      }
      case FAIL -> {
        settle("the run fails, since " + unsaved);
        return Optional.of(
            ("the replicas differ at step %d, no majority tells which is right, and %s; keep"
                    + " snapshots on (muster.checkpoint.memory-every) so that training can"
                    + " roll back")
                .formatted(first.step(), unsaved));
      }
      default -> throw new IllegalStateException("unknown fallback");
    }
    return Optional.empty();
  }

  private long newestHeld(List<WorkerId> workers) {
    return workers.stream()
        .flatMap(id -> fleet.worker(id).stream())
        .mapToLong(worker -> worker.appliedStep())
        .max()
        .orElse(TaintedWorkers.NO_STEP);
  }

  private boolean hasSoundState(List<WorkerId> workers) {
    return ledger.savedUpTo(Long.MAX_VALUE).isPresent()
        || workers.stream()
            .flatMap(id -> fleet.worker(id).stream())
            .anyMatch(worker -> tainted.usable(worker.id, worker.appliedStep()) > 0);
  }

  /** The next group is formed. */
  void formed() {
    settle("rolled back to step " + job.startStep());
  }

  private void settle(String remedy) {
    pending.forEach(each -> log.amend(each.number(), remedy));
    pending.clear();
  }

  /** The members on a node of the newest group have reached a milestone. */
  void reached(ToMaster.Reached reached) {
    if (reached.milestone() == ToMaster.Milestone.STEPPED && job.startStep() == 0) {
      origin = Math.max(origin, reached.step() - 1);
    }
    if (reached.milestone() != ToMaster.Milestone.JOINED && !tainted.isEmpty()) {
      job.group().on(reached.node()).forEach(member -> tainted.clear(member.worker()));
    }
  }
}
