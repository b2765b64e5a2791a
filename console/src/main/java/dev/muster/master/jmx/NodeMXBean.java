package dev.muster.master.jmx;

import java.util.List;

/** {@code dev.muster:type=Node,node=<name>}. */
@Description("A host, or a part of one, that runs workers")
public interface NodeMXBean {
  @Description("As its agent calls it")
  String getNode();

  @Description("Host that its agent has registered")
  String getAddress();

  @Description("Two letters: U or D, up or down, then N for normal")
  String getState();

  @Description("What is known of it besides, in words")
  String getNote();

  @Description("Places for workers, a number")
  int getSlots();

  @Description("Workers on it, spares included, a number")
  int getWorkers();

  @Description("Since it was heard of, in seconds; NaN before the first word")
  double getBeatAgeSeconds();

  @Description("For which its ranks may go on without word from the master, in seconds")
  double getLeaseLeftSeconds();

  @Description("By which its clock is ahead of the master's, in seconds; NaN when unknown")
  double getClockOffsetSeconds();

  @Description("Memory of its host, in bytes; -1 when unknown")
  long getMemoryBytes();

  @Description("Memory that programs could still take, in bytes; -1 when unknown")
  long getFreeMemoryBytes();

  @Description("Its GPUs: busy share 0 to 1, degrees Celsius, bytes, errors; none without a driver")
  List<HostRow.GpuRow> getGpus();

  @Description("Lets the node leave once what it holds is saved")
  OperationResult drain(
      @Description("Why, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);

  @Description("Lets the node stay in the run without ranks, until it is woken or needed")
  OperationResult rest(
      @Description("Why, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);

  @Description("Lets a node that rests have ranks again")
  OperationResult wake(
      @Description("Why, for the log") String reason,
      @Description("The node's name, to confirm") String confirm);
}
