package dev.muster.master.account;

import java.util.Locale;

/** What a GPU was doing, or waiting for. Every GPU-nanosecond has exactly one. */
public enum TimeClass {
  PRODUCTIVE("committed steps"),
  REDONE("steps that were rolled back or interrupted"),
  SLOW("waiting for a straggler"),
  CHECKPOINT("stalled by a checkpoint (modelled)"),
  DETECT("detecting a failure"),
  DECIDE("the master decides how to recover"),
  REVOKE("fencing the old group"),
  WAIT("waiting for enough workers"),
  REGROUP("connecting the new group"),
  RESTORE("restoring the state"),
  START("starting a process"),
  STRANDED("worker left out of the new group"),
  SPARE("warm spare on standby"),
  IDLE("empty slot"),
  DOWN("node down or under repair"),
  UNFINISHED("last step, still unfinished"),
  OVER("after the job ended"),
  OVERHEAD("bookkeeping, checks and snapshots"),
  PAUSED("paused by an operator"),
  SCRIPT("the script makes no step");

  private final String meaning;

  TimeClass(String meaning) {
    this.meaning = meaning;
  }

  /** The label that pages show. */
  public String meaning() {
    return meaning;
  }

  /** As it is written: {@code productive}. */
  public String text() {
    return name().toLowerCase(Locale.ROOT);
  }
}
