package dev.muster.master.jmx;

import java.util.function.ToLongFunction;

/** {@link WorkerMXBean} over the newest snapshot. */
final class PublishedWorker implements WorkerMXBean {
  private final ToLongFunction<String> memory;
  private final JobOperations operations;
  private volatile JobSnapshot.WorkerSnapshot snapshot;

  PublishedWorker(
      JobSnapshot.WorkerSnapshot snapshot,
      ToLongFunction<String> memory,
      JobOperations operations) {
    this.snapshot = snapshot;
    this.memory = memory;
    this.operations = operations;
  }

  private String id() {
    return snapshot.node() + "/" + snapshot.number();
  }

  @Override
  public long getMemoryBytes() {
    return memory.applyAsLong(id());
  }

  @Override
  public OperationResult replace(String reason, String confirm) {
    return operations.replace(id(), reason, confirm);
  }

  @Override
  public String stack() {
    return operations.stack(id());
  }

  void publish(JobSnapshot.WorkerSnapshot newer) {
    snapshot = newer;
  }

  @Override
  public String getNode() {
    return snapshot.node();
  }

  @Override
  public int getNumber() {
    return snapshot.number();
  }

  @Override
  public long getPid() {
    return snapshot.pid();
  }

  @Override
  public int getRank() {
    return snapshot.rank();
  }

  @Override
  public String getState() {
    return snapshot.state();
  }

  @Override
  public long getStep() {
    return snapshot.step();
  }

  @Override
  public double getProgressAgeSeconds() {
    long progressed = snapshot.progressEpochMillis();
    return progressed == 0 ? Double.NaN : (System.currentTimeMillis() - progressed) / 1e3;
  }
}
