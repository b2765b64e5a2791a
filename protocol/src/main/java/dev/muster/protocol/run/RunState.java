package dev.muster.protocol.run;

import java.util.Locale;

/** State of a job as users see it. */
public enum RunState {
  PENDING,
  FORMING,
  RUNNING,
  RECOVERING,
  DRAINING,
  SUCCEEDED,
  FAILED,
  CANCELLED;

  /** Returns the state for a person to read. Files and beans have its {@link #name}. */
  public String word() {
    return this == CANCELLED ? "stopped" : name().toLowerCase(Locale.ROOT);
  }

  /** Nothing follows. */
  public boolean terminal() {
    return this == SUCCEEDED || this == FAILED || this == CANCELLED;
  }
}
