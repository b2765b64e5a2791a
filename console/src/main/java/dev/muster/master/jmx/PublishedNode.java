package dev.muster.master.jmx;

import java.util.List;

/** {@link NodeMXBean} over the newest rows. */
final class PublishedNode implements NodeMXBean {
  private final JobOperations operations;
  private volatile Rows rows;

  /** The node's row and its host's row, taken at the same moment. */
  record Rows(MasterSnapshot.NodeRow node, HostRow host) {}

  PublishedNode(Rows rows, JobOperations operations) {
    this.rows = rows;
    this.operations = operations;
  }

  void publish(Rows newer) {
    rows = newer;
  }

  @Override
  public String getNode() {
    return rows.node().node();
  }

  @Override
  public String getAddress() {
    return rows.node().address();
  }

  @Override
  public String getState() {
    return rows.node().state();
  }

  @Override
  public String getNote() {
    return rows.node().note();
  }

  @Override
  public int getSlots() {
    return rows.node().slots();
  }

  @Override
  public int getWorkers() {
    return rows.node().workers();
  }

  @Override
  public double getBeatAgeSeconds() {
    return rows.node().beatAgeSeconds();
  }

  @Override
  public double getLeaseLeftSeconds() {
    return rows.host().leaseLeftSeconds();
  }

  @Override
  public double getClockOffsetSeconds() {
    return rows.host().clockOffsetSeconds();
  }

  @Override
  public long getMemoryBytes() {
    return rows.host().memoryBytes();
  }

  @Override
  public long getFreeMemoryBytes() {
    return rows.host().freeBytes();
  }

  @Override
  public List<HostRow.GpuRow> getGpus() {
    return rows.host().gpus();
  }

  @Override
  public OperationResult drain(String reason, String confirm) {
    return operations.drain(getNode(), reason, confirm);
  }

  @Override
  public OperationResult rest(String reason, String confirm) {
    return operations.rest(getNode(), true, reason, confirm);
  }

  @Override
  public OperationResult wake(String reason, String confirm) {
    return operations.rest(getNode(), false, reason, confirm);
  }
}
