package dev.muster.master.job.state;

import java.util.EnumSet;
import java.util.Set;

/** The phase of a job. The table in {@code Job} lists the transitions. */
public enum Phase {
  GATHERING,
  ORDERED,
  JOINING,
  TRAINING,
  REVOKING,
  SAVING,
  ENDING,
  OVER;

  /** Whether the table has this transition. */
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
