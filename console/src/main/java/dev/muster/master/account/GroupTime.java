package dev.muster.master.account;

import dev.muster.protocol.run.Event;
import java.math.BigInteger;
import java.util.OptionalLong;

/**
 * Divides the time of a run's groups into steps that count, the step that a failure has cut short,
 * and time without a step. The ledger books a group's time as productive until it is corrected
 * here. Not thread-safe.
 */
final class GroupTime {
  private static final long MS = 1_000_000L;

  /** The master learns of a step with the next heartbeat, and reports it at its next poll. */
  private static final long LATE_NS_MAX = 2000 * MS;

  private final Ledger ledger;
  private final History history;
  private long generation;
  private OptionalLong startStep = OptionalLong.empty(); // empty: the script chooses it
  private long formedNs;
  private long largest;
  private boolean reportsSteps; // some group of the run has reported a step
  private Training training = new Training(); // of the current or the last group
  private Training former = training; // of the last earlier group that has counted its steps

  private static final class Training {
    boolean countsSteps;
    boolean hasStepped; // by its master's event, which earlier releases do not write
    boolean waits; // the next step is overdue
    boolean hasExited; // with exit code 0, so that its last step is known
    long members;
    long startNs; // the time booked as START, which includes the first step
    long bookedStep; // the step booked at the job's end; 0 before that end
    long sinceNs; // the start of training, moved later by the time without a step
    long startStep;
    long step; // the newest known step
    long steppedNs; // when that step was committed
    long earlierStep; // the step that was known before the newest
    long earlierNs;
    long stoppedNs;
    long inFlightNs; // the time spent on the step that did not commit

    void begin(long after, long nowNs) {
      startStep = step = earlierStep = after;
      sinceNs = steppedNs = earlierNs = nowNs;
    }

    /**
     * Records that a newer step was committed by {@code byNs}, at an unknown time. Assumes the pace
     * of the earlier steps, but a commit at least half a step ago.
     */
    void committed(long newer, long byNs) {
      if (newer <= step) {
        return;
      }
      long latestNs = byNs - (byNs - sinceNs) / (2 * (newer - startStep) + 1);
      double paceNs = step > startStep ? paceNs() : Double.MAX_VALUE;
      steppedNs = (long) Math.clamp(steppedNs + paceNs * (newer - step), sinceNs, latestNs);
      step = newer;
    }

    double paceNs() {
      return step > startStep ? (double) (steppedNs - sinceNs) / (step - startStep) : 0;
    }

    /** The last step before a wait is reported late, so its time is corrected by the pace. */
    void beginsToWait() {
      if (!waits && earlierStep > startStep) {
        double paceNs = (double) (earlierNs - sinceNs) / (earlierStep - startStep);
        long dueNs = earlierNs + (long) (paceNs * (step - earlierStep));
        steppedNs = Math.clamp(dueNs, steppedNs - LATE_NS_MAX, steppedNs);
      }
      waits = true;
    }
  }

  GroupTime(Ledger ledger, History history) {
    this.ledger = ledger;
    this.history = history;
  }

  /** Returns the most members that a group has had. */
  long largest() {
    return largest;
  }

  /** Takes the next group; its start is empty if the script chooses where it resumes. */
  void formed(long next, OptionalLong start, long nowNs) {
    generation = next;
    startStep = start;
    formedNs = nowNs;
    training.bookedStep = 0;
    former = training.countsSteps ? training : former;
    start.ifPresent(this::continuesAfter);
  }

  /** The former group has committed this step, which may be more than was known at its end. */
  private void continuesAfter(long step) {
    if (former.inFlightNs > 0 && step > former.step) {
      former.committed(step, former.stoppedNs);
      long lessNs = Math.max(0, former.inFlightNs - (former.stoppedNs - former.steppedNs));
      ledger.reclassify(TimeClass.REDONE, TimeClass.PRODUCTIVE, former.members, lessNs);
      former.inFlightNs -= lessNs;
    }
  }

  /** The newest group has begun to train with this number of members. */
  void trains(int members, long nowNs) {
    // No member has ended since the group was formed, or another group would have replaced it.
    ledger.opened(nowNs, generation, members);
    ledger.trains(nowNs, generation, startStep.orElse(Long.MAX_VALUE));
    history.trains(nowNs, generation, startStep.orElse(0));
    training = new Training();
    training.members = ledger.members();
    largest = Math.max(largest, training.members);
    training.countsSteps = startStep.isPresent();
    training.begin(startStep.orElse(0), nowNs);
  }

  /** The newest group has made its first step, which ends a restarted script's start. */
  void stepped(long step, long nowNs) {
    reportsSteps = true;
    if (ledger.members() > 0 && !training.hasStepped) {
      training.hasStepped = true;
      training.steppedNs = training.sinceNs;
      training.startNs = nowNs - training.sinceNs;
      withoutStep(TimeClass.START, nowNs, nowNs);
      continuesAfter(step - 1);
      ledger.trains(nowNs, generation, step - 1);
      training.countsSteps = true;
      training.begin(step, nowNs);
    }
  }

  /** Takes the newest step of a sample, and whether the next one is overdue. */
  void sampled(long step, long steppedNs, boolean waits, long nowNs) {
    if (training.bookedStep > 0 && step > training.bookedStep) { // the ranks' final report
      ledger.hadReached(step);
      training.bookedStep = step;
    }
    if (ledger.members() == 0 || !training.countsSteps) {
      return;
    }
    if (step > training.step) {
      if (training.waits) {
        long stepsNs = (long) (training.paceNs() * (step - training.step));
        withoutStep(TimeClass.SCRIPT, Math.min(nowNs, steppedNs) - stepsNs, nowNs);
      }
      training.earlierStep = training.step;
      training.earlierNs = training.steppedNs;
      training.step = step;
      training.steppedNs = Math.clamp(steppedNs, training.steppedNs, nowNs);
    }
    if (waits) {
      training.beginsToWait();
    }
  }

  /** A member has exited after this step. */
  void exited(long step, boolean isThrough, long nowNs) {
    if (ledger.members() > 0 && training.countsSteps) {
      if (isThrough && step == training.step) {
        training.beginsToWait();
      }
      training.committed(step, nowNs);
      training.hasExited = isThrough;
    }
  }

  /** Books the time from the newest step on as another class. */
  private void withoutStep(TimeClass what, long untilNs, long nowNs) {
    long ns = Math.max(0, untilNs - training.steppedNs);
    ledger.advance(nowNs);
    ledger.reclassify(TimeClass.PRODUCTIVE, what, training.members, ns);
    history.interrupt(new History.Band(training.steppedNs, training.steppedNs + ns, what));
    training.sinceNs += ns;
    training.earlierNs += ns;
    training.steppedNs += ns;
    training.waits = false;
  }

  /** Returns the time since the newest step if no step is being made; otherwise an empty band. */
  History.Band gap(long nowNs) {
    boolean starts = reportsSteps && !training.countsSteps;
    boolean isOpen = ledger.members() > 0 && (starts || training.waits);
    return new History.Band(
        isOpen ? training.steppedNs : nowNs, nowNs, starts ? TimeClass.START : TimeClass.SCRIPT);
  }

  /** Returns the account with the {@link #gap}, which the ledger has not booked yet. */
  Account withGap(Account booked, long nowNs) {
    var gap = gap(nowNs);
    var ns = BigInteger.valueOf(gap.toNs() - gap.fromNs());
    return booked.withProductiveAs(gap.what(), ns.multiply(BigInteger.valueOf(training.members)));
  }

  /** Ends the training of the newest group, if it trains. */
  void stop(boolean jobEnds, long nowNs) {
    if (ledger.members() == 0) {
      return;
    }
    var gap = gap(nowNs);
    if (training.hasExited && jobEnds) {
      withoutStep(TimeClass.SCRIPT, nowNs, nowNs);
    } else if (gap.fromNs() < nowNs && (jobEnds || !training.countsSteps)) {
      withoutStep(gap.what(), nowNs, nowNs);
    }
    keepFirstStep();
    long trainedNs = training.countsSteps ? nowNs - training.sinceNs : 0;
    long steps = Math.max(jobEnds && trainedNs > 0 ? 1 : 0, training.step - training.startStep);
    training.stoppedNs = nowNs;
    training.inFlightNs = jobEnds ? 0 : Math.clamp(nowNs - training.steppedNs, 0, trainedNs);
    long stepNs = steps == 0 ? 0 : (trainedNs - training.inFlightNs) / steps;
    long start = training.startStep;
    var trained = new FleetListener.Trained(start, start + steps, stepNs, trainedNs, trainedNs, 0);
    ledger.stopped(nowNs, generation, trained);
    training.bookedStep = jobEnds && steps > 0 && training.countsSteps ? start + steps : 0;
    history.stopped(nowNs, generation, trained);
    ledger.revoked(nowNs, 0, generation); // the master that reports the end knows of it
    history.revoked(nowNs, 0, generation);
  }

  /** Takes the time of a usual step from the start, whose own length hides the first step. */
  private void keepFirstStep() {
    long ns = (long) training.paceNs();
    if (ns > 0 && training.startNs >= ns) {
      ledger.reclassify(TimeClass.START, TimeClass.PRODUCTIVE, training.members, ns);
      training.sinceNs -= ns;
      training.startStep--;
      training.startNs = 0;
    }
  }

  /** The newest group trains, and its master reports the phases of the preceding recovery. */
  void recovered(Event recovery) {
    long detectNs = Math.min(ns(recovery, "detectMs"), former.inFlightNs);
    ledger.reclassify(TimeClass.REDONE, TimeClass.DETECT, former.members, detectNs);
    former.inFlightNs = 0;
    long members = ledger.members();
    boolean isOfRestart = recovery.fields().containsKey("scriptStep");
    if (members == 0 || startStep.isEmpty() || isOfRestart || training.sinceNs < formedNs) {
      return;
    }
    long joinsNs = training.sinceNs - formedNs;
    long firstStepNs = Math.min(ns(recovery, "firstStepMs"), joinsNs);
    long stateNs = Math.min(ns(recovery, "stateMs"), joinsNs - firstStepNs);
    ledger.reclassify(TimeClass.REGROUP, TimeClass.RESTORE, members, stateNs);
    ledger.reclassify(TimeClass.REGROUP, TimeClass.PRODUCTIVE, members, firstStepNs);
    training.sinceNs -= firstStepNs;
    training.startStep = startStep.getAsLong();
    training.startNs = 0;
    history.began(training.sinceNs - stateNs, training.sinceNs);
  }

  private static long ns(Event event, String name) {
    return Math.max(0, (long) (event.decimal(name) * MS));
  }
}
