package dev.muster.master.job.state;

import dev.muster.master.job.fleet.Fleet;
import dev.muster.master.job.fleet.Worker;
import dev.muster.protocol.Member;
import dev.muster.protocol.core.Effects;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Overhead;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import java.util.List;
import java.util.Map;
import java.util.function.BooleanSupplier;

/** Builds the progress report that operators read while a job runs. */
public final class ProgressPublisher {
  private final JobView job;
  private final Fleet fleet;
  private final TrainingFigures figures;
  private final StatusLine status;
  private final Recoveries recoveries;
  private final Stragglers stragglers;
  private final AnomalyLog anomalies;
  private final SavePacing saves;
  private final transient BooleanSupplier canSave;
  private transient long publishedStep;
  private transient long snapshotStep;
  private transient long stepLagMillis;

  /** Creates the publisher for one job. */
  public ProgressPublisher(
      JobView job,
      Fleet fleet,
      TrainingFigures figures,
      StatusLine status,
      Recoveries recoveries,
      Stragglers stragglers,
      AnomalyLog anomalies,
      SavePacing saves,
      BooleanSupplier canSave) {
    this.job = job;
    this.fleet = fleet;
    this.figures = figures;
    this.status = status;
    this.recoveries = recoveries;
    this.stragglers = stragglers;
    this.anomalies = anomalies;
    this.saves = saves;
    this.canSave = canSave;
  }

  /** Publishes the progress of a running job. */
  public void publish(Effects<JobEvent> fx) {
    publish(runState(), fx);
  }

  /** Publishes the progress with this run state, such as the job's outcome. */
  public void publish(RunState outcome, Effects<JobEvent> fx) {
    if (job.committedStep() != publishedStep) {
      publishedStep = job.committedStep();
      stepLagMillis = figures.heardAgoNs(publishedStep, fx.nowNs()) / 1_000_000;
    }
    followSnapshots();
    fx.perform(new JobAction.Publish(outcome, () -> progress(outcome)));
  }

  /** A longer interval has no multiple yet, but the snapshots of the shorter interval stay. */
  private void followSnapshots() {
    long step = job.committedStep();
    long due = saves.every() > 0 ? step / saves.common() * saves.common() : 0;
    due = job.paused() && job.phase() == Phase.GATHERING ? step : due; // a halt saves that step
    snapshotStep = Math.max(due, snapshotStep <= step ? snapshotStep : 0);
  }

  /** Returns Muster's own cost so far; null if no rank has reported any. */
  public Overhead overhead() {
    return Overhead.of(figures.trainingTime(), job.spec().checks().budget());
  }

  private Progress progress(RunState runState) {
    var spec = job.spec();
    // A stand-in that waits has no process, so its slot is empty.
    var spares = job.hasStandIns() ? List.<Worker>of() : fleet.spares();
    return new Progress(
        runState,
        status.text(),
        job.highest().number(),
        job.committedStep(),
        spec.openEnded() || !spec.worker().managed() ? figures.plannedSteps() : spec.steps(),
        figures.loss(),
        figures.unitsPerSecond(),
        figures.unit(),
        fleet.count().survivors(),
        spec.workers(),
        job.hasStandIns() ? 0 : fleet.count().spares(),
        recoveries.count(),
        0,
        job.group().members().stream().map(this::rank).toList(),
        spares.stream().map(ProgressPublisher::spare).toList(),
        fleet.places(),
        anomalies.anomalies(),
        anomalies.counts(),
        anomalies.doubts(),
        overhead(),
        runState == RunState.RUNNING ? figures.utilization() : null,
        outlook(),
        null);
  }

  private Outlook outlook() {
    boolean hasSnapshots = saves.every() > 0 && (!job.restartsAsWhole() || job.files().durable());
    return new Outlook(
        job.paused(),
        recoveries.followsFailure(),
        job.phase() == Phase.TRAINING && job.keepsStateAtHalt(),
        canSave.getAsBoolean(),
        !job.restartsAsWhole() && job.group().worldSize() > 1 && !saves.lacksReplicas(),
        hasSnapshots ? Math.max(job.startStep(), snapshotStep) : Outlook.NO_SNAPSHOTS,
        stepLagMillis);
  }

  private static Progress.Rank spare(Worker worker) {
    return new Progress.Rank(
        -1,
        worker.id.toString(),
        worker.id.node().name(),
        worker.pid(),
        worker.appliedStep(),
        Map.of());
  }

  private Progress.Rank rank(Member member) {
    var worker = fleet.worker(member.worker());
    return new Progress.Rank(
        member.rank(),
        member.worker().toString(),
        member.worker().node().name(),
        worker.map(Worker::pid).orElse(0L),
        worker.isPresent() ? job.committedStep() : -1,
        stragglers.stepMs(member.rank()));
  }

  private RunState runState() {
    return switch (job.phase()) {
      case GATHERING, ORDERED, JOINING ->
          recoveries.underWay()
              ? RunState.RECOVERING
              : fleet.nodes().isEmpty() ? RunState.PENDING : RunState.FORMING;
      case TRAINING -> RunState.RUNNING;
      case REVOKING -> RunState.RECOVERING;
      case SAVING -> job.continuesAfterSave() ? RunState.RECOVERING : RunState.DRAINING;
      case ENDING, OVER -> RunState.DRAINING;
    };
  }
}
