package dev.muster.worker.process;

import dev.muster.protocol.Exit;

/**
 * Starts what runs one rank, normally a process ({@link ProcessLauncher}), and ends it. Any thread;
 * nothing blocks but close.
 */
public interface WorkerLauncher extends AutoCloseable {
  int SIGTERM = 15;

  /** Called from the launcher's threads; must not block. */
  interface Listener {
    void started(long pid);

    /** Nothing runs (definite). */
    void startFailed(String reason);

    /**
     * @param noticedNs System.nanoTime of the notice
     */
    void ended(Exit exit, long noticedNs);
  }

  /** Returns at once; the listener hears what came of it. */
  void start(LaunchSpec spec, Listener listener);

  /**
   * A process like this one is likely to be started soon: prepares what makes that quicker.
   *
   * @param imports from {@link #imports} on another node; empty: none
   */
  default void expect(LaunchSpec spec, String imports) {}

  /** Returns what the processes are known to import, for other nodes; empty: nothing. */
  default String imports() {
    return "";
  }

  /**
   * Reports whether the ranks are past their group's first step. Until then nothing is prepared for
   * later starts, and from then on no start is urgent.
   */
  default void training(boolean steps) {}

  /** Whoever waits for something that would make its start quicker is started without it, now. */
  default void hurry() {}

  /**
   * Asks a process to end, and once it has, what it has left behind; its end is told when all of
   * that has ended or was killed.
   *
   * @param signal such as SIGTERM
   */
  void ask(long pid, int signal);

  /**
   * Has what this process leaves behind ended even if it exits with 0. Otherwise such processes
   * outlive it, as an upload of its result must.
   */
  default void leavesNothing(long pid) {}

  /** Ends it with all that it has started. */
  void kill(long pid);

  /**
   * All that was started ends when this long passes without another call, whatever happens to this
   * process.
   */
  void lease(long leftMs);

  /** Ends all that still runs and waits for it. */
  @Override
  void close();
}
