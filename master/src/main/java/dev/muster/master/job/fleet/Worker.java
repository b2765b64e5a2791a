package dev.muster.master.job.fleet;

import dev.muster.protocol.WorkerId;

/** A worker process as the master sees it. */
public final class Worker {
  public final WorkerId id;
  final Node node;
  private long launchedNs;
  private long pid;
  private String endpoint = "";
  boolean ready;
  long readyNs;
  long warmNs; // since when the worker has lacked only a rank and the state
  private boolean loading; // ready, but its script has not come to its training
  boolean finished;
  boolean condemned;
  boolean leftOut;
  long ownStep; // the step that the worker holds, unless its Seats track that step
  int rank = -1; // in the current group
  Seats seats; // null if the worker has no rank, or is gone

  Worker(WorkerId id, Node node, long launchedNs) {
    this.id = id;
    this.node = node;
    this.launchedNs = launchedNs;
  }

  /** Returns when its process was ordered. */
  public long launchedNs() {
    return launchedNs;
  }

  /** The process of a stand-in is ordered with its group. */
  public void launched(long nowNs) {
    launchedNs = nowNs;
  }

  /** Records the process id and the endpoint that the worker's agent reports. */
  public void reached(long process, String at) {
    pid = process;
    endpoint = at;
  }

  /** Returns the process id; 0 until the agent has reported it. */
  public long pid() {
    return pid;
  }

  /** HOST:PORT for ranks of other machines; empty: none. */
  String endpoint() {
    return endpoint;
  }

  /** Whether the worker could join a group. */
  public boolean ready() {
    return ready;
  }

  /** Returns when the worker became ready. */
  public long readyNs() {
    return readyNs;
  }

  /** Notes whether the worker's script has yet to come to its training. */
  public void loading(boolean still, long nowNs) {
    if (loading && !still) {
      warmNs = nowNs;
    }
    loading = still;
  }

  /** Returns whether the worker was a warm spare at that time: started, connected and loaded. */
  public boolean wasWarm(long atNs) {
    return launchedNs < atNs && !loading && warmNs <= atNs;
  }

  /** Whether the worker has finished the last step. */
  public boolean finished() {
    return finished;
  }

  /** Whether the worker is to be killed, so that its exit is no failure. */
  public boolean condemned() {
    return condemned || leftOut;
  }

  /** Whether the worker's node has not reported at which step the worker left an ended group. */
  boolean leftOut() {
    return leftOut;
  }

  /** Whether the worker is left out, but not yet ordered to be killed. */
  public boolean pardonable() {
    return leftOut && !condemned;
  }

  /** Whether the worker is in the newest group. */
  public boolean member() {
    return rank >= 0;
  }

  /** Returns the last step whose state the worker holds; 0: a fresh state; -1: no valid state. */
  public long appliedStep() {
    return seats == null ? ownStep : seats.step(rank);
  }

  void sit(int at, Seats on) {
    on.put(at, this, ownStep);
    rank = at;
    seats = on;
  }

  /** Takes the worker out of {@code seats}. The worker keeps its rank and its step. */
  void rise() {
    if (seats != null) {
      ownStep = appliedStep();
      seats.leave(rank);
      seats = null;
    }
  }

  /** Whether the worker is neither condemned nor finished, and its node takes part. */
  public boolean eligible() {
    return !condemned() && !finished && node.takesPart();
  }
}
