package dev.muster.master.job.state;

import java.util.EnumSet;
import java.util.Set;

/** Where a job is; the table of {@code Job} says what leads from one to the next. */
public enum Phase {
  GATHERING,
  ORDERED,
  JOINING,
  TRAINING,
  REVOKING,
  SAVING,
  ENDING,
  OVER;

  /** Whether the table has this way. */
  boolean leadsTo(Phase next) {
    return after().contains(next);
  }

  private Set<Phase> after() {
    return switch (this) {
      case GATHERING -> EnumSet.of(ORDERED, REVOKING, SAVING, ENDING);
      case ORDERED -> EnumSet.of(JOINING, REVOKING, SAVING, ENDING);
      case JOINING -> EnumSet.of(TRAINING, REVOKING, SAVING, ENDING);
      case TRAINING -> EnumSet.of(REVOKING, SAVING, ENDING);
      case REVOKING -> EnumSet.of(GATHERING, REVOKING, SAVING, ENDING);
      case SAVING -> EnumSet.of(ENDING, TRAINING, REVOKING, GATHERING);
      case ENDING -> EnumSet.of(OVER, ENDING, GATHERING);
      case OVER -> EnumSet.of(OVER, GATHERING);
    };
  }
}
