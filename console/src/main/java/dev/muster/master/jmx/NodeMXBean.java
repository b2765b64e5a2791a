package dev.muster.master.jmx;

import java.util.List;

/** {@code dev.muster:type=Node,node=<name>}. */
@Description("A host, or a part of one, that runs workers")
public interface NodeMXBean {
  @Description("Node name, as set by its agent")
  String getNode();

  @Description("Host that its agent has registered")
  String getAddress();

  @Description("Two letters: U or D, up or down, then N for normal")
  String getState();

  @Description("Further details on its state")
  String getNote();

  @Description("Number of worker slots")
  int getSlots();

  @Description("Number of workers, spares included")
  int getWorkers();

  @Description("Time since its last heartbeat, in seconds; NaN before the first")
  double getBeatAgeSeconds();

  @Description("How long its ranks may keep training without the master, in seconds")
  double getLeaseLeftSeconds();

  @Description("How far its clock is ahead of the master's, in seconds; NaN when unknown")
  double getClockOffsetSeconds();

  @Description("Memory of its host, in bytes; -1 when unknown")
  long getMemoryBytes();

  @Description("Available memory of its host, in bytes; -1 when unknown")
  long getFreeMemoryBytes();

  @Description(
      "Its GPUs: utilization 0 to 1, degrees Celsius, bytes, errors; none without" + " a driver")
  List<HostRow.GpuRow> getGpus();

  @Description("Drains the node: it leaves once its state is saved")
  OperationResult drain(
      @Description("Reason, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);

  @Description("Cordons the node: it stays in the run without ranks until it is woken or needed")
  OperationResult rest(
      @Description("Reason, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);

  @Description("Uncordons the node, so that it can have ranks again")
  OperationResult wake(
      @Description("Reason, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);
}
