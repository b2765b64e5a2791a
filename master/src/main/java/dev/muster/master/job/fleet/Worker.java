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
  long warmNs; // since when it needs nothing but a rank and the state
  private boolean loading; // ready, but its script has not come to its training
  boolean finished;
  boolean condemned;
  boolean leftOut;
  long ownStep; // what it holds, unless it has a seat: that knows it then
  int rank = -1; // in the current group
  Seats seats; // null when it has none, or is gone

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

  /** As its agent tells. */
  public void reached(long process, String at) {
    pid = process;
    endpoint = at;
  }

  /** 0 before its agent has told it. */
  public long pid() {
    return pid;
  }

  /** HOST:PORT for ranks of other machines; empty: none. */
  String endpoint() {
    return endpoint;
  }

  /** Whether it could join a group. */
  public boolean ready() {
    return ready;
  }

  /** Since when it is. */
  public long readyNs() {
    return readyNs;
  }

  /** Notes whether its script has yet to come to its training. */
  public void loading(boolean still, long nowNs) {
    if (loading && !still) {
      warmNs = nowNs;
    }
    loading = still;
  }

  /** Returns whether it was a warm spare at that time: started, connected and loaded. */
  public boolean wasWarm(long atNs) {
    return launchedNs < atNs && !loading && warmNs <= atNs;
  }

  /** Whether it is through with the last step. */
  public boolean finished() {
    return finished;
  }

  /** On its way out: its end will be no surprise. */
  public boolean condemned() {
    return condemned || leftOut;
  }

  /** Its node did not say with which step it left a group that ended; until it is gone. */
  boolean leftOut() {
    return leftOut;
  }

  /** Left out, and the order to kill it is not given yet. */
  public boolean pardonable() {
    return leftOut && !condemned;
  }

  /** Whether it is in the newest group. */
  public boolean member() {
    return rank >= 0;
  }

  /** Last step whose state it holds: 0 a fresh one, -1 none that is valid. */
  public long appliedStep() {
    return seats == null ? ownStep : seats.step(rank);
  }

  void sit(int at, Seats on) {
    on.put(at, this, ownStep);
    rank = at;
    seats = on;
  }

  /** It stays what it was otherwise. */
  void rise() {
    if (seats != null) {
      ownStep = appliedStep();
      seats.leave(rank);
      seats = null;
    }
  }

  /** Alive, on a node that takes part and not on its way out. */
  public boolean eligible() {
    return !condemned() && !finished && node.takesPart();
  }
}
