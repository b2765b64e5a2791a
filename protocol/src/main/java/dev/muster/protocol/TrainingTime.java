package dev.muster.protocol;

import java.util.Collection;
import java.util.Comparator;

/** How long a rank has trained, and how much of that Muster has taken. */
public record TrainingTime(long elapsedNs, OverheadTime overhead) {
  /** The value for a rank that has measured no time. */
  public static final TrainingTime NONE = new TrainingTime(0, OverheadTime.NONE);

  /** Returns this time followed by another. */
  public TrainingTime plus(TrainingTime later) {
    return new TrainingTime(elapsedNs + later.elapsedNs, overhead.plus(later.overhead));
  }

  /** Returns the time of the rank with the most overhead, for which the others have to wait. */
  public static TrainingTime costliest(Collection<TrainingTime> ranks) {
    return ranks.stream()
        .filter(time -> time.overhead.totalNs() > 0)
        .max(Comparator.comparingLong(time -> time.overhead.totalNs()))
        .orElse(NONE);
  }
}
