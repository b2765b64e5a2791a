package dev.muster.master.page;

import dev.muster.protocol.run.Condition;
import dev.muster.protocol.run.Outlook;
import dev.muster.protocol.run.Standing;
import java.util.Locale;

/** A run's status, in the words that all views use. Pure. */
public final class StandingText {
  private StandingText() {}

  /** Returns the condition, and for how long it has lasted where that matters. */
  public static String condition(Standing now) {
    var lasted = Double.isNaN(now.seconds()) ? "" : " for " + seconds(now.seconds());
    return switch (now.condition()) {
      case WAITING_FOR_STEP -> "no step" + lasted;
      case RECOVERING, PAUSED, NOT_ANSWERING -> word(now.condition()) + lasted;
      default -> word(now.condition());
    };
  }

  /** Returns the condition without its duration. */
  public static String word(Condition condition) {
    return condition.name().toLowerCase(Locale.ROOT).replace('_', ' ');
  }

  /** Returns a duration that is known to about a second. */
  public static String seconds(double seconds) {
    return seconds < 0.5 ? "0 s" : Words.duration(1e9 * Math.rint(seconds));
  }

  /** Returns the newest loss, with its age if training is interrupted. */
  public static String loss(Standing now) {
    if (now.notFiniteSince() > 0) {
      return "not finite since step " + now.notFiniteSince();
    }
    if (Double.isNaN(now.loss())) {
      return "unknown";
    }
    var value = Words.loss(now.loss());
    return isStale(now) ? "%s (%s ago)".formatted(value, seconds(now.stepAgeSeconds())) : value;
  }

  /** Returns whether the newest step is from before a wait or an interruption. */
  public static boolean isStale(Standing now) {
    return switch (now.condition()) {
      case STARTING, WAITING_FOR_STEP, RECOVERING, PAUSED, NOT_ANSWERING ->
          Double.isFinite(now.stepAgeSeconds());
      case RUNNING, TRAINING, ENDING, STOPPED, FAILED, SUCCEEDED -> false;
    };
  }

  /** Returns the speed, in steps if the script counts nothing else; empty unless it trains. */
  public static String speed(Standing now, double unitsPerSecond, String unit) {
    if (unitsPerSecond > 0) {
      return Words.rate(unitsPerSecond) + " " + unit + "/s";
    }
    if (now.condition() != Condition.TRAINING || !(now.stepSeconds() > 0)) {
      return "";
    }
    return now.stepSeconds() > 1
        ? Words.digits(now.stepSeconds()) + " s/step"
        : Words.rate(1 / now.stepSeconds()) + " steps/s";
  }

  /** Returns the number of redone steps, as far as it is known. */
  public static String redone(Standing now) {
    if (now.uncountedRestarts() == 0) {
      return Words.count(now.stepsRedone());
    }
    return now.stepsRedone() == 0 ? "unknown" : "at least " + Words.count(now.stepsRedone());
  }

  /** Returns which steps the loss of one rank would cost now. */
  public static String costOfRank(Standing now, Outlook outlook) {
    if (outlook.snapshotStep() == Outlook.NO_SNAPSHOTS) {
      return outlook.inPlace()
          ? "the current step"
          : "the steps since the script's own last checkpoint";
    }
    long steps = Math.max(0, now.step() - outlook.snapshotStep());
    var rollback =
        outlook.snapshotStep() == 0
            ? "all " + Words.plural(steps, "step")
            : "about %s, back to the snapshot of step %s"
                .formatted(Words.plural(steps, "step"), Words.count(outlook.snapshotStep()));
    return outlook.inPlace() ? "the current step or, in a rollback, " + rollback : rollback;
  }

  /** Returns which steps the loss of all hosts would cost now. */
  public static String costOfHosts(Standing now, Outlook outlook, long checkpointStep) {
    long steps = Math.max(0, now.step() - checkpointStep);
    if (checkpointStep > 0) {
      return "%s, back to the checkpoint of step %s"
          .formatted(Words.plural(steps, "step"), Words.count(checkpointStep));
    }
    return outlook.snapshotStep() == Outlook.NO_SNAPSHOTS
        ? "the steps since the script's own last checkpoint"
        : "all %s, as Muster has no checkpoint yet".formatted(Words.plural(steps, "step"));
  }
}
