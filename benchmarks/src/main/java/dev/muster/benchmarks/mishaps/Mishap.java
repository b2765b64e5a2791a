package dev.muster.benchmarks.mishaps;

import java.util.EnumSet;
import java.util.Locale;
import java.util.Set;

/**
 * An ordinary event, and its moment in a run.
 *
 * @param step the earliest step, for a mishap in a step or a save
 * @param rank the rank whose progress sets the moment, and which an exception or a kill hits
 */
record Mishap(Kind kind, Phase phase, long step, int rank) {
  /** What happens. */
  enum Kind {
    EXCEPTION,
    KILL_RANK,
    KILL_ALL,
    /** SIGTERM to the launcher, as Kubernetes sends it. */
    SIGTERM,
    /** SIGTERM to every process, as Slurm sends it. */
    SIGTERM_ALL,
    /** SIGINT to the launcher's process group, as a terminal sends it. */
    SIGINT,
    SUSPENSION,
    DISK_FULL,
    DISK_ABSENT,
    SHM_FULL,
    SHM_ABSENT,
    /** All files in shared memory are deleted, as systemd does at a logout. */
    SHM_EMPTIED,
    /** A comment in the script, and new time stamps on all files. */
    HARMLESS_EDIT,
    MISFITTING_EDIT,
    /** An edit after which every load raises an error, as a new release of a library may. */
    FAILING_LOADS,
    CHANGED_CONFIG,
    CHANGED_DATA,
    NEW_HOST;

    static final Set<Kind> ENDING = EnumSet.of(KILL_ALL, SIGTERM, SIGTERM_ALL, SIGINT);
    static final Set<Kind> OF_A_RANK = EnumSet.of(EXCEPTION, KILL_RANK);
    static final Set<Kind> OF_DISK = EnumSet.of(DISK_FULL, DISK_ABSENT);
    static final Set<Kind> OF_SHM = EnumSet.of(SHM_FULL, SHM_ABSENT, SHM_EMPTIED);

    /** Each of these edits holds for one start, and is then undone. */
    static final Set<Kind> CHANGES =
        EnumSet.of(MISFITTING_EDIT, FAILING_LOADS, CHANGED_CONFIG, CHANGED_DATA);
  }

  /** Where the run is. The scripts report every phase but the last through {@code probe.py}. */
  enum Phase {
    SETUP,
    RESUME,
    STEP,
    SAVE,
    AFTER_LOOP,
    BETWEEN_STARTS
  }

  /** More steps than lie between two saves. */
  private static final int STEPS_OVERDUE = 12;

  /**
   * Returns whether the mishap is due. Not every script shows every phase, so a mishap whose phase
   * has not come takes a later step, or the end of the loop.
   */
  boolean isDue(Phase now, int nowRank, long nowStep) {
    if (phase == Phase.BETWEEN_STARTS || nowRank != rank) {
      return false;
    }
    if (now == phase) {
      return nowStep >= step || now != Phase.STEP && now != Phase.SAVE;
    }
    boolean isOverdue = now == Phase.STEP && nowStep >= step + STEPS_OVERDUE;
    return now == Phase.AFTER_LOOP || isOverdue && phase != Phase.AFTER_LOOP;
  }

  @Override
  public String toString() {
    var moment = phase == Phase.STEP || phase == Phase.SAVE ? phase + " " + step : phase;
    var victim = Kind.OF_A_RANK.contains(kind) ? " " + rank : "";
    return (kind + victim + " (" + moment + ")").toLowerCase(Locale.ROOT).replace('_', ' ');
  }
}
