package dev.muster.master.job.group;

import dev.muster.master.budget.PeerLoss;
import dev.muster.master.job.end.JobEndDecision;
import dev.muster.master.job.fleet.Worker;
import dev.muster.master.job.group.WorkerFailures.Casualty;
import dev.muster.master.job.state.JobEvent;
import dev.muster.master.job.state.JobView;
import dev.muster.master.job.state.Phase;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.core.Observation;
import dev.muster.protocol.message.Retirement;
import dev.muster.protocol.message.ToMaster;
import java.util.Map;
import java.util.Optional;

/**
 * Decides what follows when a worker exits, is lost or hangs: a charge, and the end of its group.
 */
public final class MemberExits {
  private final JobView job;
  private final JobEndDecision ending;
  private final GroupEnding group;
  private final GroupRevocation revoking;
  private final QuorumWait gathering;
  private final DrainHandover drain;
  private final SnapshotHalt halt;
  private final Reloads reloads;
  private final HealthCheckScheduler fitness;
  private final WorkerFailures casualties;
  private final StandInExits standIns;

  MemberExits(
      JobView job,
      JobEndDecision ending,
      GroupEnding group,
      GroupRevocation revoking,
      QuorumWait gathering,
      DrainHandover drain,
      SnapshotHalt halt,
      Reloads reloads,
      HealthCheckScheduler fitness,
      WorkerFailures casualties,
      StandInExits standIns) {
    this.job = job;
    this.ending = ending;
    this.group = group;
    this.revoking = revoking;
    this.gathering = gathering;
    this.drain = drain;
    this.halt = halt;
    this.reloads = reloads;
    this.fitness = fitness;
    this.casualties = casualties;
    this.standIns = standIns;
  }

  /** A worker has made the last step, or the process of a stand-in has exited with 0. */
  public void finished(ToMaster.WorkerFinished report, Effects<JobEvent> fx) {
    boolean isNewest = job.isNewest(report.generation());
    if (isNewest && reloads.failsByEarlyEnd(fx)) {
      group.gather(fx);
    } else if (!job.hasStandIns()) {
      ending.finished(report, fx);
    } else if (isNewest && job.grouped() && !standIns.hasFinished(report.worker())) {
      casualties.finished(report, fx);
      if (standIns.finishes(report.worker())) {
        ending.allExited("all %d ranks exited with 0".formatted(job.group().worldSize()), fx);
      }
    }
  }

  /** A worker has ended; it is already out of the fleet. */
  public void exited(ToMaster.WorkerExited exited, Worker worker, Effects<JobEvent> fx) {
    if (reloads.explainsExit(worker.id, fx) || standIns.hasFinished(worker.id)) {
      group.lookAgain(fx);
      return;
    }
    boolean endsWithLeaver = endsWithLeaver(exited, worker);
    if (endsWithLeaver) {
      drain.haltNow(fx);
    }
    var retirement =
        Retirement.reason(exited)
            .or(() ->
                Optional.of(drain.cause())
                    .filter(_ -> endsWithLeaver || drain.explains(exited.exit(), worker)))
            .or(() -> Optional.of(halt.cause()).filter(_ -> halt.explains(exited.exit(), worker)))
            .filter(_ -> !worker.condemned());
    if (retirement.isPresent()) {
      casualties.retired(exited);
      String text =
          "worker %s is replaced by a new process: %s".formatted(worker.id, retirement.get());
      fx.note(new Observation("worker.retired", text, Map.of("worker", worker.id.toString())));
      replace(worker.id, text, fx);
      return;
    }
    casualties
        .exited(exited, worker, fx)
        .ifPresentOrElse(casualty -> failed(casualty, fx), () -> group.lookAgain(fx));
  }

  /** The signal that gave a node notice may have reached the processes of its stand-ins as well. */
  private boolean endsWithLeaver(ToMaster.WorkerExited exited, Worker worker) {
    return job.hasStandIns()
        && job.phase() == Phase.TRAINING
        && worker.member()
        && drain.pending()
        && (exited.exit().terminated() || PeerLoss.in(exited.error()));
  }

  /**
   * The worker has not failed. Its exit is mostly the consequence of a failure, which may be
   * reported later.
   */
  private void replace(WorkerId worker, String text, Effects<JobEvent> fx) {
    boolean member = job.group().contains(worker);
    if (member || !job.hasStandIns()) {
      gathering.replace(worker.node(), fx);
    }
    if (member && job.phase() == Phase.REVOKING) {
      group.considerRevoked(fx);
    } else if (member && (job.grouped() || job.phase() == Phase.ORDERED)) {
      group.endAfterExit(text, fx);
    } else {
      group.lookAgain(fx);
    }
  }

  /**
   * A worker is gone without a reported exit status; it is already out of the fleet.
   *
   * @param detectNs the time since the worker's node was last seen
   */
  public void lost(Worker worker, String text, long detectNs, Effects<JobEvent> fx) {
    gathering.lost(worker, fx);
    if (!worker.condemned() && !standIns.hasFinished(worker.id)) {
      failed(casualties.lost(worker, text, detectNs), fx);
    } else if (job.hasStandIns()) {
      group.lookAgain(fx);
    }
  }

  /** An agent has found that a rank makes no progress. */
  public void hung(ToMaster.WorkerHung hung, Effects<JobEvent> fx) {
    casualties.hung(hung, fx).ifPresent(casualty -> failed(casualty, fx));
  }

  private void failed(Casualty casualty, Effects<JobEvent> fx) {
    if (!job.hasStandIns()) {
      charge(casualty, fx);
      return;
    }
    if (drain.halts() || halt.halts()) {
      standIns.explained();
    }
    if (standIns.isCause(casualty)) {
      charge(standIns.blame(casualty), fx);
    } else {
      replace(casualty.failure().worker(), casualty.text(), fx);
    }
  }

  private void charge(Casualty casualty, Effects<JobEvent> fx) {
    if (reloads.failsBy(casualty.failure(), casualty.text(), fx)) {
      group.lookAgain(fx);
      return;
    }
    fitness.lost(casualty.failure(), fx.nowNs());
    if (!ending.charge(casualty.failure(), casualty.text(), fx)) {
      return;
    }
    boolean lives = job.grouped() || job.phase() == Phase.ORDERED;
    if (casualty.failure().rank() >= 0 && job.phase() == Phase.REVOKING) {
      revoking.another(casualty.cause(), fx);
      gathering.launch(fx);
      group.considerRevoked(fx);
    } else if (casualty.failure().rank() >= 0 && lives) {
      group.end(casualty.cause(), fx);
    } else {
      if (casualty.failure().rank() >= 0) {
        revoking.explained(casualty.cause(), fx);
      }
      group.gather(fx);
    }
  }
}
