package dev.muster.protocol.run;

import dev.muster.protocol.TrainingTime;

/**
 * Muster's own cost since the master started, as fractions of the training time.
 *
 * @param trainingSeconds the training time that was measured
 * @param total the sum of bookkeeping, checks and snapshots
 * @param budget the setting {@code muster.overhead-budget}
 */
public record Overhead(
    double trainingSeconds,
    double total,
    double bookkeeping,
    double checks,
    double snapshots,
    double budget) {
  /** Returns null if no time was measured. */
  public static Overhead of(TrainingTime time, double budget) {
    double ns = time.elapsedNs();
    var own = time.overhead();
    return ns <= 0
        ? null
        : new Overhead(
            ns / 1e9,
            own.totalNs() / ns,
            own.bookkeepingNs() / ns,
            own.checksNs() / ns,
            own.snapshotsNs() / ns,
            budget);
  }
}
