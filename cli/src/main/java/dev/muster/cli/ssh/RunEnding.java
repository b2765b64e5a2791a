package dev.muster.cli.ssh;

import dev.muster.cli.ExitCodes;
import java.util.concurrent.TimeUnit;

/** Decides when the launcher ends the hosts that still run, and with which code it exits. Pure. */
final class RunEnding {
  /** At the end of a run its nodes exit one after another, which is no reason to act. */
  static final long GRACE_NS = TimeUnit.SECONDS.toNanos(5);

  /** What the launcher does next. */
  enum Step {
    WAIT,
    /** Asks the run to save and stop. */
    STOP,
    /** Repeats the signal, which kills the run. */
    KILL,
    /** Closes all connections, because no master is left. */
    HANG_UP,
    /** Exits without waiting for the hosts. */
    LEAVE
  }

  private final int fewest;
  private final boolean named;
  private int running;
  private int signals;
  private int firstSignal;
  private boolean stopped;
  private Step planned = Step.WAIT;
  private long plannedNs;
  private int cause;
  private int outcome = ExitCodes.REQUEUE;

  /**
   * Follows hosts that have all been started.
   *
   * @param fewest the number of hosts without which the run cannot train
   * @param named false if the first host has the only master
   */
  RunEnding(int hosts, int fewest, boolean named) {
    this.running = hosts;
    this.fewest = fewest;
    this.named = named;
  }

  Step interrupted(int signal) {
    firstSignal = ++signals == 1 ? signal : firstSignal;
    if (signals == 1) {
      return stopped ? Step.WAIT : Step.STOP;
    }
    return signals == 2 ? Step.KILL : Step.LEAVE;
  }

  void lost(int host, long nowNs) {
    gone(host, ExitCodes.REQUEUE, nowNs);
  }

  void exited(int host, int code, long nowNs) {
    if (named || host == 0) { // the nodes of a named run that stay to the end exit last
      outcome = code;
    }
    gone(host, code, nowNs + GRACE_NS);
  }

  private void gone(int host, int code, long actNs) {
    running--;
    if (host == 0 && !named) {
      planned = Step.HANG_UP;
      plannedNs = actNs;
    } else if (!ExitCodes.isComplete(code)
        && running < fewest
        && planned == Step.WAIT
        && !stopped) {
      planned = Step.STOP;
      plannedNs = actNs;
      cause = code > 128 ? ExitCodes.REQUEUE : code;
    }
  }

  /** Returns each planned step once, when its time has come. */
  Step due(long nowNs) {
    if (running == 0 || nowNs - plannedNs < 0 || planned == Step.STOP && signals > 0) {
      return Step.WAIT;
    }
    var step = planned;
    planned = Step.WAIT;
    stopped |= step == Step.STOP;
    return step;
  }

  int exitCode() {
    if (signals > 0) {
      return ExitCodes.signal(firstSignal);
    }
    return stopped && outcome > 128 ? cause : outcome;
  }
}
