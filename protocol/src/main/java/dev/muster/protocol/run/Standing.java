package dev.muster.protocol.run;

/**
 * A run's current figures, from its whole record. All views show these figures. A time or a loss
 * that is unknown is NaN.
 *
 * @param seconds the time since the condition began
 * @param step the newest known step, also while a restarted script has reported none
 * @param stepAgeSeconds the time since that step
 * @param stepSeconds the median duration of recent steps
 * @param remainingSeconds the time until the last step at that pace
 * @param loss the newest training loss; NaN also while it is not finite
 * @param notFiniteSince the step since which the loss is not finite; 0 if it is finite or unknown
 * @param stepsRedone committed steps that were rolled back, as far as they could be counted
 * @param uncountedRestarts restarts whose redone steps could not be counted
 * @param goodput the productive share of the allocated time
 */
public record Standing(
    Condition condition,
    double seconds,
    long step,
    double stepAgeSeconds,
    double stepSeconds,
    double remainingSeconds,
    double loss,
    long notFiniteSince,
    long stepsRedone,
    int uncountedRestarts,
    double goodput) {

  /** Returns what a report says without a record, as in the files of earlier releases. */
  public static Standing unrecorded(RunState state, long step, double loss, int recoveries) {
    double unknown = Double.NaN;
    return new Standing(
        Condition.of(state),
        unknown,
        step,
        unknown,
        unknown,
        unknown,
        loss,
        0,
        0,
        recoveries,
        unknown);
  }

  /** Returns the standing after the master has been silent for so long. */
  Standing after(double silentSeconds) {
    return new Standing(
        Condition.NOT_ANSWERING,
        silentSeconds,
        step,
        stepAgeSeconds + silentSeconds,
        stepSeconds,
        Double.NaN,
        loss,
        notFiniteSince,
        stepsRedone,
        uncountedRestarts,
        goodput);
  }
}
