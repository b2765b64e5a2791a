package dev.muster.master.report;

import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Event;
import dev.muster.protocol.run.GroupStepped;
import dev.muster.protocol.run.JobDetail.Doing;
import dev.muster.protocol.run.Progress;
import dev.muster.protocol.run.RunState;
import dev.muster.protocol.run.Standing;

/** Decides what a run is doing now, and which step and loss are its newest. Not thread-safe. */
final class Presence {
  /** A step is overdue after this time, and after this many usual steps. */
  private static final double OVERDUE_SECONDS = 5;

  private static final double OVERDUE_STEPS = 4;

  /** Without a pace, only a wait this long stands out. */
  private static final double FIRST_OVERDUE_SECONDS = 60;

  /** A loss from a GPU arrives late, so a finite loss may be up to this many steps old. */
  private static final long LATE_STEPS = 8;

  private final Pace pace = new Pace();
  private Condition condition = Condition.STARTING;
  private long sinceEpochMillis;
  private long step;
  private long steppedEpochMillis; // 0: no step is known
  private long reportedStep; // by the newest group, also before its first step
  private boolean awaitsFirstStep;
  private boolean hasFinishedSteps;
  private double loss = Double.NaN;
  private long notFiniteSince; // 0: the loss is finite, or unknown
  private long notFiniteAt;

  void event(Event event) {
    switch (event.topic()) {
      case "generation.formed", Event.RESUMED -> {
        awaitsFirstStep = true;
        hasFinishedSteps = false;
        reportedStep = 0;
      }
      case GroupStepped.TOPIC -> {
        awaitsFirstStep = false;
        stepped(event.number("step", 0), event.atEpochMillis());
        reportedStep = step;
        notFiniteSince = step <= notFiniteSince ? 0 : notFiniteSince;
        pace.beginsAgain();
      }
      case "loss.not-finite" -> {
        long since = event.number("since", 0);
        notFiniteSince = since > 0 && notFiniteSince > 0 ? Math.min(since, notFiniteSince) : since;
        notFiniteAt = event.number("step", 0);
      }
      default -> hasFinishedSteps |= Doing.FINISHING.in(event);
    }
  }

  /** Takes the step and the loss of a report or a sample. */
  void reported(long newest, double newestLoss, long atEpochMillis) {
    // Before its first step, a group reports 0 or the step of its state.
    awaitsFirstStep &= reportedStep == 0 || newest <= reportedStep;
    boolean isNew = newest != reportedStep && newest > 0;
    reportedStep = awaitsFirstStep || isNew ? newest : reportedStep;
    if (awaitsFirstStep) {
      return;
    }
    if (isNew) {
      stepped(newest, atEpochMillis);
    }
    if (Double.isFinite(newestLoss) && newestLoss != 0) { // 0: restored, and not yet trained
      loss = newestLoss;
      notFiniteSince = newest > notFiniteAt + LATE_STEPS ? 0 : notFiniteSince;
    }
  }

  private void stepped(long newest, long atEpochMillis) {
    step = newest;
    steppedEpochMillis = atEpochMillis;
  }

  /** Returns the newest step that a group has made. */
  long step() {
    return step;
  }

  long steppedEpochMillis() {
    return steppedEpochMillis;
  }

  Pace pace() {
    return pace;
  }

  /** Takes the newest report of the master. */
  Standing standing(Progress report, long nowMillis, RedoneSteps redone, double goodput) {
    reported(report.step(), report.loss(), nowMillis - report.outlook().stepLagMillis());
    if (!awaitsFirstStep) {
      pace.stepped(step, steppedEpochMillis);
    }
    double ageSeconds =
        steppedEpochMillis == 0 ? Double.NaN : (nowMillis - steppedEpochMillis) / 1e3;
    double stepSeconds = pace.usual();
    var now = conditionOf(report, ageSeconds > overdueSeconds(stepSeconds));
    if (now != condition || sinceEpochMillis == 0) {
      condition = now;
      sinceEpochMillis = now == Condition.WAITING_FOR_STEP ? steppedEpochMillis : nowMillis;
    }
    boolean hasEnd = condition == Condition.TRAINING && report.steps() >= step;
    return new Standing(
        condition,
        (nowMillis - sinceEpochMillis) / 1e3,
        step,
        ageSeconds,
        stepSeconds,
        hasEnd ? (report.steps() - step) * stepSeconds : Double.NaN,
        notFiniteSince > 0 ? Double.NaN : loss,
        notFiniteSince,
        redone.counted(),
        redone.uncounted(),
        goodput);
  }

  private static double overdueSeconds(double stepSeconds) {
    return Double.isNaN(stepSeconds)
        ? FIRST_OVERDUE_SECONDS
        : Math.max(OVERDUE_SECONDS, OVERDUE_STEPS * stepSeconds);
  }

  private Condition conditionOf(Progress report, boolean isOverdue) {
    var state = report.state();
    if (state.terminal() || state == RunState.DRAINING) {
      return Condition.of(state);
    }
    if (state != RunState.RUNNING && report.outlook().paused()) {
      return Condition.PAUSED;
    }
    if (state != RunState.RUNNING || awaitsFirstStep && step > 0) {
      return report.outlook().recovers() ? Condition.RECOVERING : Condition.STARTING;
    }
    if (hasFinishedSteps) {
      return Condition.ENDING;
    }
    if (step == 0) {
      return Condition.RUNNING;
    }
    return isOverdue ? Condition.WAITING_FOR_STEP : Condition.TRAINING;
  }
}
