package dev.muster.master.budget;

import dev.muster.protocol.ExitEvidence;
import java.util.Optional;

/**
 * Kills in a row with no progress between them: how long the next start waits, and when restarting
 * is given up. Immutable.
 *
 * <p>Progress is a step beyond the furthest one at which a kill came. A job that was rolled back
 * and is catching up neither ends the series nor adds to it. For a script that reports no steps,
 * the counter that it printed last stands in, and a long life counts as progress too.
 *
 * @param kills in the series; the first one is restarted at once
 * @param oomKills how many of them the OOM killer caused
 * @param reportsSteps whether the positions are reported steps, not printed counters
 * @param furthest position of any kill so far; -1 if unknown
 * @param latest position of the latest kill; -1 if unknown
 * @param latestNs when it came
 */
public record CrashLoop(
    int kills, int oomKills, boolean reportsSteps, long furthest, long latest, long latestNs) {
  /** No kill so far. */
  public static final CrashLoop NONE = empty(false);

  private static final long FIRST_BACKOFF_NS = 1_000_000_000L;
  private static final int DOUBLINGS_MAX = 30; // more would overflow

  private static CrashLoop empty(boolean reportsSteps) {
    return new CrashLoop(0, 0, reportsSteps, -1, -1, Long.MIN_VALUE);
  }

  /** After a kill that the job has to recover from. */
  public CrashLoop after(Failure failure, Kill kill) {
    boolean reported = failure.step() >= 0;
    long position = reported ? failure.step() : kill.evidence().printedProgress();
    if (position > furthest || reported != reportsSteps || !reported && kill.livedLong()) {
      return empty(reported).counting(kill, position);
    }
    if (position > latest || failure.rank() < 0 && startedBefore(kill)) {
      return new CrashLoop(kills, oomKills, reportsSteps, furthest, position, latestNs);
    }
    return counting(kill, position);
  }

  /** After the kill of a worker that the training group does not need. */
  public CrashLoop afterSpare(Kill kill) {
    if (kill.ready() && (kill.livedLong() || !kill.evidence().outOfMemory())) {
      return NONE;
    }
    return startedBefore(kill) ? this : counting(kill, -1);
  }

  /** After a spare has started. The OOM killer may strike later, so its series continues. */
  public CrashLoop afterStart() {
    return oomKills > 0 ? this : NONE;
  }

  /** Processes that were started together and die together are one attempt. */
  private boolean startedBefore(Kill kill) {
    return kill.launchedNs() < latestNs;
  }

  private CrashLoop counting(Kill kill, long position) {
    int oom = oomKills + (kill.evidence().outOfMemory() ? 1 : 0);
    return new CrashLoop(
        kills + 1, oom, reportsSteps, Math.max(furthest, position), position, kill.atNs());
  }

  /** The wait from now for a new process: 1 s after the second kill, doubling up to a limit. */
  public long backoffNs(long nowNs, long longestNs) {
    if (kills < 2) {
      return 0;
    }
    long wholeNs = Math.min(longestNs, FIRST_BACKOFF_NS << Math.min(kills - 2, DOUBLINGS_MAX));
    return Math.clamp(wholeNs - (nowNs - latestNs), 0, wholeNs);
  }

  /**
   * Why the job ends with this kill, the latest of the series; empty if it is restarted.
   *
   * @param limit the number of kills that ends the job; two thirds of it are enough if the OOM
   *     killer caused them
   */
  public Optional<String> end(Failure failure, Kill kill, int limit) {
    if (kills < limit && 3 * oomKills < 2 * limit) {
      return Optional.empty();
    }
    return Optional.of(
        "%d starts in a row were killed with no progress between them%s, last %s on node %s by %s"
                .formatted(
                    kills,
                    failure.step() < 0 ? "" : " (after step " + failure.step() + ")",
                    failure.rank() < 0 ? "worker " + failure.worker() : "rank " + failure.rank(),
                    failure.worker().node(),
                    failure.exit())
            + "; Muster does not restart the job again. "
            + advice(kill.evidence())
            + (failure.step() < 0
                ? ". If the script does make progress, report it with muster.step(), or set"
                    + " muster.job.max-kills-without-progress=0"
                : ""));
  }

  private String advice(ExitEvidence evidence) {
    if (oomKills > 0) {
      return "The kernel's OOM killer caused %d of the kills: %s. Raise the memory limit (of the"
              .formatted(oomKills, evidence.memory())
          + " pod, or Slurm's --mem), or use less: fewer ranks, spares or data loader workers per"
          + " node, or a smaller batch";
    }
    String memory = evidence.memory();
    return (memory.isEmpty() ? "No OOM kill was seen" : "No OOM kill was seen: " + memory)
        + ". Look for the cause in the rank's log, dmesg and the scheduler's log";
  }
}
