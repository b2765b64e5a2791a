package dev.muster.worker.agent;

import dev.muster.protocol.OverheadTime;
import dev.muster.protocol.WorkerId;
import dev.muster.protocol.local.ControlPage;
import java.util.List;

/**
 * What one look at a worker's control page, and for {@link Purpose#HANG} at its process, showed.
 *
 * @param generation it is in by its own account, 0 for none
 * @param starvedNs how long its threads have waited for a CPU since the process started, summed;
 *     only for HANG
 * @param stopped whether the process is stopped (SIGSTOP, debugger); only for HANG
 * @param spentNs on steps since the process started, by {@link
 *     dev.muster.protocol.local.Activity#ordinal}; empty or all 0: it does not tell
 * @param overhead since the process started
 */
public record Reading(
    WorkerId worker,
    long generation,
    long appliedStep,
    long stepInFlight,
    ControlPage.Phase phase,
    long progress,
    double loss,
    double unitsPerSecond,
    long stepDurationNs,
    long starvedNs,
    boolean stopped,
    List<Long> spentNs,
    OverheadTime overhead) {

  public Reading withProcess(long starvedNs, boolean stopped) {
    return new Reading(
        worker,
        generation,
        appliedStep,
        stepInFlight,
        phase,
        progress,
        loss,
        unitsPerSecond,
        stepDurationNs,
        starvedNs,
        stopped,
        spentNs,
        overhead);
  }

  /** Why a look was asked for; comes back with it. */
  public enum Purpose {
    REGISTER,
    BEAT,
    HANG,
    /** What this node's memory holds, for the next group. */
    SNAPSHOTS,
    /** The same after an early fetch, of which no group tells the master. */
    FETCHED;

    /** Whether the snapshots in this node's memory are wanted, too. */
    public boolean counts() {
      return this == REGISTER || this == SNAPSHOTS || this == FETCHED;
    }
  }
}
